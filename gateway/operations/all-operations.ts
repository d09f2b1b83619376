// What operators can see and do at a gateway, whatever stands behind it.
import { JavaConsole } from '../java/java-console.ts'
import { Upstreams } from '../migration/upstreams.ts'
import { ClusterOperations, type ClusterOperationsOptions } from './cluster-operations.ts'
import { JavaTransactions } from './java-transactions.ts'
import type { Operations } from './operations.ts'
import { withJava } from './with-java.ts'

export function operationsWith(options: ClusterOperationsOptions): Operations {
  const { upstream, runtime } = options
  if (!(upstream instanceof Upstreams)) return new ClusterOperations(options)
  const sources = upstream.java.map((servers) => {
    const console = new JavaConsole(servers)
    const sessions = async (xid?: string) =>
      upstream.places.isRetired(servers.name) ? { sessions: [], total: 0 } : console.sessions(xid)
    return { name: servers.name, sessions }
  })
  const own = new ClusterOperations({ ...options, hasNodes: upstream.hasNodes })
  return withJava(own, new JavaTransactions(sources, runtime), () => runtime.now())
}
