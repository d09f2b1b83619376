// The network of a peer. The cluster log names each node by its own ports, and a connection to one of them goes through
// a tunnel. Nodes without a contact are dialled directly: those of a cluster, and those with `peerLink`.
import cluster from 'node:cluster'
import type { AddressInfo, Server, Socket } from 'node:net'
import { formatAddress, ownAddresses } from '../../tc-core/base/address.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { type OpenSocket, openTcp } from '../../tc-core/base/open-socket.ts'
import { type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import { pause } from '../../tc-core/base/timing.ts'
import type { ClusterLog } from '../../tc-core/cluster/metadata/cluster-log.ts'
import type { Member } from '../../tc-core/cluster/metadata/cluster-state.ts'
import { isTransient } from '../../tc-core/cluster/metadata/transient.ts'
import type { Lane } from '../../tc-core/storage/common/port.ts'
import type { Config } from '../config/config.ts'
import { Directory } from './directory.ts'
import { Entrance } from './entrance.ts'
import type { Contact } from './protocol.ts'

const MAINTAIN_MS = 500
const MAX_INTERFACES = 8
const LOG_MS = 10_000

type TunnelsConfig = Pick<Config, 'cluster' | 'advertise' | 'peerLink'>

export class Tunnels {
  readonly #name: string
  readonly #config: TunnelsConfig
  readonly #logger: Logger
  readonly #failedLog = new RateLimited(LOG_MS)
  readonly #entrance = new Entrance()
  readonly #stopping = new AbortController()
  #seataPort: AddressInfo | null = null
  #log: ClusterLog | null = null
  #directory: Directory | null = null

  /** @param name the name of this peer's node */
  constructor(name: string, config: TunnelsConfig, logger: Logger) {
    this.#name = name
    this.#config = config
    this.#logger = logger
  }

  readonly seataServer: Runtime['server'] = (accept, max) => {
    const server = systemRuntime.server((stream) => this.#entrance.offer(stream as Socket, accept), max)
    return {
      listen: async (...where) => (this.#seataPort = await server.listen(...where)),
      close: () => {
        server.close()
        this.#entrance.close()
      }
    }
  }

  readonly linkServer: Runtime['server'] = (accept, max) => {
    const server = systemRuntime.server(accept, max)
    this.#entrance.targets.set('link', accept)
    return {
      listen: server.listen,
      close: () => {
        server.close()
        this.#entrance.targets.clear()
      }
    }
  }

  /** Publishes this peer's contact. Call this when the Seata port and the store are open, and before the node joins. */
  async start(log: ClusterLog, lane: Lane, http: Server): Promise<void> {
    this.#log = log
    this.#entrance.targets.set('http', (socket) => http.emit('connection', socket))
    this.#directory = new Directory({
      lane,
      cluster: this.#config.cluster,
      name: this.#name,
      contact: this.#contact(),
      peers: () => [...log.state.members.keys()].filter(isTransient),
      version: () => log.version
    })
    await this.#directory.maintain()
    void this.#maintain(this.#directory)
  }

  #contact(): Contact | null {
    const { advertise, peerLink } = this.#config
    // Workers of node:cluster share their Seata port, so it does not lead to a particular worker.
    if (peerLink !== '' || cluster.isWorker) return null
    const { address, port } = this.#seataPort!
    // In a container whose `advertise` names a load balancer, only Seata's variable names the host.
    const hosts = [ownAddresses(address).slice(0, MAX_INTERFACES), process.env.SEATA_IP || []].flat()
    const addresses = [...hosts.map((host) => formatAddress({ host, port })), advertise.replace(/:0$/, `:${port}`)]
    return { token: this.#entrance.token.toString('hex'), addresses: [...new Set(addresses)].filter(Boolean) }
  }

  async #maintain(directory: Directory): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      await pause(systemRuntime, MAINTAIN_MS, signal)
      if (!signal.aborted) await directory.maintain()
    }
  }

  /** Connects to a port of a node. */
  readonly open: OpenSocket = (address, then) => {
    const wanted = formatAddress(address)
    // A new peer may have the ports of a dead one.
    const member = [...(this.#log?.state.members.values() ?? [])].findLast(
      ({ link, http }) => link === wanted || http === wanted
    )
    if (!member || member.name === this.#name || !isTransient(member.name)) return openTcp(address, then)
    let isGivenUp = false
    let giveUp: () => void = () => (isGivenUp = true)
    void this.#directory!.find(member.name).then((route) => {
      if (isGivenUp) return
      if (route?.failure) this.#logFailure(member)
      giveUp = route ? route.open(member.link === wanted ? 'link' : 'http', then, wanted) : openTcp(address, then)
    })
    return () => giveUp()
  }

  #logFailure(member: Member): void {
    const fields = { peer: member.name, tried: this.tried(member) }
    this.#failedLog.pass(performance.now(), (held) =>
      this.#logger.warn({ ...fields, held }, 'a peer cannot be reached')
    )
  }

  /** Where a node was dialled last, in words. */
  tried({ name, link }: Member): string {
    const route = this.#directory?.known(name)
    return route?.failure || route?.address || link
  }

  /** `host:port` at which a peer has answered. */
  addressOf(name: string): string | undefined {
    return this.#directory?.known(name)?.address
  }

  /** Stops without waiting for the store. If this peer's contact is left there, the other peers delete it. */
  stop(): void {
    this.#stopping.abort()
    void this.#directory?.leave()
  }
}
