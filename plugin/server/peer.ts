// The backend of a peer: a node in the process of the gateway, as in a worker. The node finds the others in the cluster log, and tells its gateway.
import { randomBytes } from 'node:crypto'
import type { FastifyBaseLogger } from 'fastify'
import { connectSomePeersWith } from '../../gateway/http/peer-fetch.ts'
import { formatAddress, parseAddress, reachable } from '../../tc-core/base/address.ts'
import { connectingInProcess } from '../../tc-core/base/in-process.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { bootstrap } from '../../tc-core/cluster/metadata/bootstrap.ts'
import { storedKey } from '../../tc-core/cluster/metadata/stored-key.ts'
import { transientName } from '../../tc-core/cluster/metadata/transient.ts'
import { NodeBeside } from '../../tc-core/node/node-beside.ts'
import { whenStoreAnswers } from '../../tc-core/node/open-store.ts'
import type { Storage } from '../../tc-core/storage/common/port.ts'
import type { BackendOptions, NodesBackend } from '../backend/backend-port.ts'
import { clusterBackend, randomName } from '../backend/cluster-nodes.ts'
import type { Config } from '../config/config.ts'
import { warnOfIgnored } from '../config/ignored-options.ts'
import { nodeConfig, PLAIN } from '../config/node-config.ts'
import { createServer } from './http.ts'
import { openNode } from './node-command.ts'
import { PrivateTls } from './private-tls.ts'
import type { Tls } from './security.ts'
import { WorkerContext } from './worker-context.ts'

/** How long a start waits for leaders (ms). Afterwards the health says what is wrong. */
const LEADERS_MS = 10_000
const POLL_MS = 10

/** Opens the ports of the node. Rejects if one is in use. */
export async function peerBackend(options: BackendOptions & { readonly tls: Tls | null }): Promise<NodesBackend> {
  const { config, logger, tls } = options
  const name = randomName(config.name)
  const stopping = new AbortController()
  // Until the store has told the key, nobody can link.
  let key = config.clusterKey || randomBytes(32).toString('hex')
  const linkKey = () => key
  // Without a cluster key, nothing else would protect the node's routes.
  const privateTls = config.clusterKey === '' ? new PrivateTls(linkKey) : null
  const links = {
    ownNode: new NodeBeside(transientName(name)),
    runtime: connectingInProcess(tls?.links ?? systemRuntime)
  }
  const app = createServer({ loggerInstance: logger as FastifyBaseLogger })
  const own = { ...nodeConfig(config), ...(privateTls && PLAIN), ...portsOf(config), name: links.ownNode.name }
  const opened = await openNode(own, app, new WorkerContext(0, { linkKey, links, privateTls })).catch(
    async (error: unknown) => {
      await app.close()
      throw error
    }
  )
  const { node, storage } = opened
  links.ownNode.node = node
  const isNode = (address: string) => [...node.log.state.members.values()].some(({ http }) => http === address)
  const disconnect = privateTls && (await connectSomePeersWith(privateTls.connect, isNode))
  const transport = { key: linkKey, ...links }
  const cluster = clusterBackend({
    ...options,
    config: { ...config, name, nodes: opened.link },
    transport,
    shown: (all) => all
  })
  const troubles = () => [...new Set([...node.troubles, ...cluster.troubles()])]

  let opening: Promise<void> | undefined
  const open = async () => {
    await opened.openStores()
    const { signal } = stopping
    await whenStoreAnswers(() => bootstrap(storage, config.cluster, own.name, config), { logger, signal })
    if (privateTls) key = await keyIn(storage, config.cluster, signal)
  }
  return {
    ...cluster,
    store: storage.url,
    families: [...cluster.families, ...opened.families],
    open: () => (opening ??= open()),
    async start() {
      await opening
      if (stopping.signal.aborted) return
      await opened.join()
      warnOfIgnored({ maxTransactions: config.maxTransactions }, node.status, logger)
      if (!stopping.signal.aborted) await cluster.start()
      const until = systemRuntime.steady() + LEADERS_MS
      while (troubles().length > 0 && !stopping.signal.aborted && systemRuntime.steady() < until)
        await systemRuntime.sleep(POLL_MS)
    },
    async stop(ms) {
      stopping.abort()
      await cluster.stop(ms)
      await app.close()
      disconnect?.()
    },
    troubles,
    servesAnyway: () => node.linkTrouble === null && cluster.servesAnyway!(),
    whyNoClients: () => node.linkTrouble,
    health: () => {
      const { store, stores, trouble, members, fragments: replicas } = node.health
      return { ...cluster.health(), ok: troubles().length === 0, store, stores, trouble, members, replicas }
    }
  }
}

function portsOf(config: Config): Pick<Config, 'host' | 'link' | 'httpPort'> {
  const given = parseAddress(config.peerLink) ?? { host: config.host, port: 0 }
  const { port } = given
  const host = reachable(given.host)
  return { host, link: formatAddress({ host, port }), httpPort: port && port + 1 }
}

function keyIn(storage: Storage, cluster: string, signal: AbortSignal): Promise<string> {
  const { sleep } = systemRuntime
  return storedKey({ lane: storage.lane('meta'), sleep, onTrouble: () => {}, abandoned: () => signal.aborted }, cluster)
}
