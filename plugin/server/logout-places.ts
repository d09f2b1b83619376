// Where a gateway passes its logouts on to.
import type { OtherGateway } from '../../gateway/operations/clients.ts'
import type { Secret } from '../../tc-core/base/secrets.ts'
import { type Backend, reachableNodes } from '../backend/backend-port.ts'
import type { LogoutPlaces } from '../security/access/shared-logouts.ts'
import type { WorkerContext } from './worker-context.ts'

export function logoutPlacesOf(
  backend: Backend,
  others: () => readonly OtherGateway[],
  worker: WorkerContext,
  key: Secret
): LogoutPlaces {
  // With only Java servers there is no cluster, but the workers of one command know each other.
  const workers = () => worker.others.flatMap(({ urls }) => urls.map((url) => ({ name: new URL(url).host, url, key })))
  return {
    store: backend.logoutStore,
    gateways: backend.httpOf ? others : workers,
    nodes: () => reachableNodes(backend).map(({ name, http }) => ({ name, url: `http://${http}`, key })),
    unreachable: () => backend.nodes().flatMap(({ node, up }) => (up ? [] : node))
  }
}
