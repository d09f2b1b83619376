// What a gateway remembers of the last hour: its rates, and what has happened in its cluster.

import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import { Upstreams } from '../../../gateway/migration/upstreams.ts'
import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import type { Family } from '../../../tc-core/telemetry/metrics.ts'
import type { Backend } from '../../backend/backend-port.ts'
import { reportCluster } from '../api/cluster.ts'
import { Events } from './events.ts'
import { Rates } from './rates.ts'

export interface RecentOptions {
  readonly families: readonly Family[]
  readonly backend: Backend
  readonly others: () => readonly OtherGateway[]
  readonly clock: Clock
  /** The key of the cluster; empty if it has none. */
  readonly key: string
  readonly logRefusal: RefusalLog
}

export class Recent {
  readonly rates: Rates
  readonly events: Events

  constructor({ families, backend, others, clock, key, logRefusal }: RecentOptions) {
    this.rates = new Rates(families, clock)
    const { name, upstream } = backend
    const more = () => {
      const health = backend.health() as { protocol?: { inUse: number } }
      const groups = upstream instanceof Upstreams ? upstream.assignments.state?.places : undefined
      return { protocol: health.protocol?.inUse ?? null, groups: groups ? new Map(groups) : null }
    }
    const processes = () => [...others(), ...nodesOf(backend, key)]
    const cluster = () => reportCluster(backend, key, logRefusal)
    this.events = new Events({ name, clock, cluster, more, others: processes, logRefusal })
  }

  close(): void {
    this.rates.close()
    this.events.close()
  }
}

/** The nodes of a cluster that this gateway reaches. */
function nodesOf(backend: Pick<Backend, 'health' | 'httpOf'>, key: string): OtherGateway[] {
  const health = backend.health()
  if (!('nodes' in health)) return []
  return health.nodes.flatMap(({ node, up }) => {
    const http = up && backend.httpOf?.(node)
    return http ? { name: node, url: `http://${http}`, key } : []
  })
}
