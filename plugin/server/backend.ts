// Chooses what the gateway sends requests to, and loads only that: a node in this process, the nodes of a cluster, Java servers.
import type { Backend, NodesBackend } from '../backend/backend-port.ts'
import type { LocalOptions } from '../backend/local-node.ts'
import type { Tls } from './security.ts'
import type { WorkerContext } from './worker-context.ts'

type Options = LocalOptions & { readonly tls: Tls | null; readonly worker: WorkerContext }

export async function backendOf(options: Options): Promise<Backend> {
  const own = await ownNodesOf(options)
  if (own && options.config.upstream === '') return own
  const { withJavaServers } = await import('../backend/java-servers.ts')
  return withJavaServers(own, options)
}

async function ownNodesOf(options: Options): Promise<NodesBackend | null> {
  const { config, tls, worker } = options
  if (config.peers) return (await import('./peer.ts')).peerBackend(options)
  if (config.nodes === '')
    return config.kv === '' ? null : (await import('../backend/local-node.ts')).localBackend(options)
  const { clusterBackend } = await import('../backend/cluster-nodes.ts')
  const local = worker.localCluster
  const transport = local ? { key: local.linkKey, ...local.links } : { ...(tls && { runtime: tls.links }) }
  return clusterBackend({ ...options, transport, shown: (gateways) => worker.shown(gateways) })
}
