// The backend of a peer: a node in the process of the gateway, as in a worker. The node finds the other peers in the
// cluster log, and tells its gateway.

import type { FastifyBaseLogger } from 'fastify'
import { type Connect, connectSomePeersWith } from '../../gateway/http/peer-fetch.ts'
import { formatAddress, parseAddress, reachable } from '../../tc-core/base/address.ts'
import { DialledStream } from '../../tc-core/base/dialled-stream.ts'
import type { Opened } from '../../tc-core/base/open-socket.ts'
import { type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import type { StoreFailure } from '../../tc-core/base/store-failure.ts'
import { bootstrap } from '../../tc-core/cluster/metadata/bootstrap.ts'
import { storedKey } from '../../tc-core/cluster/metadata/stored-key.ts'
import { transientName } from '../../tc-core/cluster/metadata/transient.ts'
import type { GatewayAddress } from '../../tc-core/link/contract.ts'
import { whenStoreAnswers } from '../../tc-core/node/open-store.ts'
import { untilNodeMayJoin } from '../../tc-core/node/vacancy.ts'
import type { Storage } from '../../tc-core/storage/common/port.ts'
import type { BackendOptions, NodesBackend } from '../backend/backend-port.ts'
import { type ClusterOptions, clusterBackend, linksOptionsOf, randomName } from '../backend/cluster-nodes.ts'
import { buildPeer } from '../backend/peer-parts.ts'
import type { Config } from '../config/config.ts'
import { warnOfIgnored } from '../config/ignored-options.ts'
import { nodeConfig, PLAIN } from '../config/node-config.ts'
import { outageText } from '../problems/kinds.ts'
import { randomKey } from '../security/access/key-file.ts'
import { Tunnels } from '../tunnels/tunnels.ts'
import { createServer } from './http.ts'
import { openNode } from './node-command.ts'
import { PrivateTls } from './private-tls.ts'
import type { Tls } from './security.ts'
import { wiringOf } from './wiring.ts'

/** Opens the ports of the node. Rejects if one is in use. */
export async function peerBackend(options: BackendOptions & { readonly tls: Tls | null }): Promise<NodesBackend> {
  const { config, logger, tls } = options
  const name = randomName(config.name)
  const stopping = new AbortController()
  // Without a cluster key, a random one keeps all links out until the shared key has been read from the store.
  const firstKey = config.clusterKey || randomKey()
  let key = firstKey
  const linkKey = () => key
  options.keys.useStored(linkKey, () => key !== firstKey)
  // Without a cluster key, nothing else would protect the node's routes.
  const privateTls = config.clusterKey === '' ? new PrivateTls(linkKey) : null
  const tunnels = new Tunnels(transientName(name), config, logger)
  const wiring = wiringOf(transientName(name), linkKey, linksOver(tunnels, tls), privateTls)
  const { links } = wiring
  const app = createServer({ loggerInstance: logger as FastifyBaseLogger })
  const own = { ...nodeConfig(config), ...(privateTls && PLAIN), ...portsOf(config), name: links.ownNode.name }
  const opened = await openNode(own, app, { wiring }).catch(async (error: unknown) => {
    await app.close()
    throw error
  })
  const { node, storage } = opened
  const isNode = (address: string) => [...node.log.state.members.values()].some(({ http }) => http === address)
  const disconnect = connectSomePeersWith(httpOver(tunnels, tls, privateTls), isNode)
  const clusterOptions: ClusterOptions = {
    ...options,
    config: { ...config, name, nodes: opened.link },
    transport: links,
    shown: (all) => all
  }
  const peer = buildPeer(node, { ...linksOptionsOf(clusterOptions), ownNode: links.ownNode })
  const cluster = clusterBackend(clusterOptions, peer.links)
  const failedLinks = () =>
    node.health.members.flatMap((one) => (one.up ? [] : `no link to ${one.name} at ${tunnels.tried(one)}`))
  const troubles = () => {
    const all = peer.troubles()
    // Until it has joined, the node does not say that it waits for its store, so that is added here. Anybody may read
    // these troubles. So they have only the kind of the failure, whose message names the database, and perhaps its
    // user.
    const waits = storage.failure ? [outageText(storage.failure.kind)] : []
    return all.length > 0 ? [...waits, ...all, ...failedLinks()] : []
  }

  let opening: Promise<void> | undefined
  const open = async () => {
    await opened.openStores()
    const { signal } = stopping
    await untilNodeMayJoin(storage, own.name, { cluster: config.cluster, logger, signal })
    if (signal.aborted) return
    const onRetry = (failure: StoreFailure) => void (storage.failure = failure)
    const prepare = () => bootstrap(storage, config.cluster, own.name, { ...config, isPeer: true })
    await whenStoreAnswers(prepare, { logger, signal, onRetry })
    storage.failure = null
    if (privateTls) key = await keyIn(storage, config.cluster, signal)
  }
  return {
    ...cluster,
    store: storage.url,
    logoutStore: storage.lane('notes'),
    atGateway: wiring.atGateway,
    families: [...cluster.families, ...opened.families],
    seataServer: tunnels.seataServer,
    gateways: () => cluster.gateways().map((gateway) => atHostOfTunnel(gateway, tunnels)),
    open: () => (opening ??= open()),
    async start() {
      await opening
      if (stopping.signal.aborted) return
      await tunnels.start(node.log, storage.lane('meta'), app.server)
      if (stopping.signal.aborted) return
      await opened.join()
      warnOfIgnored({ maxTransactions: config.maxTransactions }, node.status, logger)
      await peer.start(stopping.signal)
    },
    async stop(ms) {
      stopping.abort()
      tunnels.stop()
      await cluster.stop(ms)
      await app.close()
      disconnect()
    },
    troubles,
    whyNoClients: peer.whyNoClients,
    whyNotDurable: () => node.whyNotDurable,
    leavesClientsToOthers: () => node.waitsBesideOthers,
    servesAnyway: peer.servesAnyway,
    createGateway: peer.createGateway,
    health: () => {
      const { store, stores, trouble, troubleKind, members, fragments: replicas } = node.health
      return {
        ...cluster.health(),
        ok: troubles().length === 0,
        store,
        stores,
        trouble,
        troubleKind,
        members,
        replicas
      }
    }
  }
}

function linksOver({ linkServer: server, open }: Tunnels, tls: Tls | null): Runtime {
  return tls?.linksOver(server, open) ?? { ...systemRuntime, server, connect: (to) => new DialledStream(open, to) }
}

function httpOver({ open }: Tunnels, tls: Tls | null, privateTls: PrivateTls | null): Connect {
  const plain: Connect = ({ hostname: host, port }, then) => void open({ host, port: Number(port) }, then as Opened)
  return privateTls?.connectOver(open) ?? tls?.diallerOver(open).connect ?? plain
}

/** The host at which a peer has answered is a better guess for its HTTP port than its first interface. */
function atHostOfTunnel(gateway: GatewayAddress, tunnels: Tunnels): GatewayAddress {
  const host = parseAddress(tunnels.addressOf(transientName(gateway.name)) ?? '')?.host
  const listens = parseAddress(gateway.direct ?? gateway.control)
  return host && listens ? { ...gateway, direct: formatAddress({ host, port: listens.port }) } : gateway
}

/** The node's own ports. Peers reach them through tunnels, unless `peerLink` is set. */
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
