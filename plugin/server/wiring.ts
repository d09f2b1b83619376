// What a gateway and a node in one process share: in a peer, and in a worker.
import { connectingInProcess } from '../../tc-core/base/in-process.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import type { Secret } from '../../tc-core/base/secrets.ts'
import { NodeBeside } from '../../tc-core/node/node-beside.ts'
import type { AtGateway } from '../problems/finding.ts'
import type { PrivateTls } from './private-tls.ts'

export interface Wiring {
  readonly links: { readonly key: Secret; readonly ownNode: NodeBeside; readonly runtime: Runtime }
  /** The TLS for the HTTP ports that only peers or workers use. Null if the configured options protect these ports. */
  readonly privateTls: PrivateTls | null
  readonly atGateway: AtGateway
}

export function wiringOf(node: string, key: Secret, network: Runtime, privateTls: PrivateTls | null): Wiring {
  return {
    links: { key, ownNode: new NodeBeside(node), runtime: connectingInProcess(network) },
    privateTls,
    atGateway: { findings: () => [] }
  }
}
