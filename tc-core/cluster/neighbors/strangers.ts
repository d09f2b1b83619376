// Keeps out the peers of a copied store. A dump has the key of the links, the store id and the members' addresses, so
// knowing these proves nothing. But a peer has a new name at each start, and writes it to the store that it uses. So a
// peer is a stranger until this node finds that name in its own cluster log.
import { RecentMap } from '../../base/collections.ts'
import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import type { LinkConnection } from '../../link/link-connection.ts'
import * as f from '../../link/link-frames.ts'
import type { LinkEnd } from '../../link/link-server.ts'
import type { ClusterFollower } from '../metadata/cluster-follower.ts'
import { isTransient, transientName } from '../metadata/transient.ts'

const MAX_NAMES = 1_000
/**
 * How long the link of a stranger's gateway is held (ms), and how many of its frames are buffered. Beyond that, the
 * gateway has to dial again.
 */
export const HOLD_MS = 5_000
export const MAX_HELD_FRAMES = 10_000

export interface StrangersOptions {
  readonly name: string
  readonly cluster: Pick<ClusterFollower, 'log' | 'look' | 'trouble'>
  readonly clock: Clock
  readonly logger: Logger
  /** The key of the links is in the store, so every gateway is that of a peer. */
  readonly hasOnlyPeers: boolean
}

export class Strangers {
  readonly #options: StrangersOptions
  /** The nodes that have dialled this one. The name of a gateway does not show whether it belongs to a peer. */
  readonly #seen = new RecentMap<string, 'dialled' | 'checking' | 'reported'>(MAX_NAMES)
  readonly #held = new Set<() => void>()

  constructor(options: StrangersOptions) {
    this.#options = options
  }

  has(node: string): boolean {
    const { name, cluster } = this.#options
    return isTransient(node) && node !== name && !cluster.log.state.members.has(node)
  }

  dialledBy(node: string): void {
    if (!this.#seen.get(node)) this.#seen.set(node, 'dialled')
  }

  /** A stranger says that it has joined. Reads the log to its end, and warns if that is not so in this store. */
  async check(node: string): Promise<void> {
    const { cluster, logger } = this.#options
    if ((this.#seen.get(node) ?? 'dialled') !== 'dialled') return
    this.#seen.set(node, 'checking')
    await cluster.look(true)
    const isProven = this.has(node) && cluster.trouble === null
    this.#seen.set(node, isProven ? 'reported' : 'dialled')
    if (isProven)
      logger.warn({ peer: node }, 'a peer that is no member in this store is ignored: it may run on a copy of it')
  }

  /** Calls `open` as soon as the gateway is no stranger. Until then it learns nothing, and its RMs get no calls. */
  admit(gateway: string, connection: Pick<LinkConnection, 'close'>, open: () => LinkEnd): LinkEnd {
    const { hasOnlyPeers, clock } = this.#options
    const node = transientName(gateway)
    if (!this.has(node) || !(hasOnlyPeers || this.#seen.get(node))) return open()
    const frames: f.LinkFrame[] = []
    let end: LinkEnd | undefined
    const refuse = () => connection.close('its peer is no member in this store')
    const cancel = clock.timer(HOLD_MS, refuse)
    const release = () => {
      cancel()
      this.#held.delete(retry)
    }
    const retry = () => {
      if (this.has(node)) return
      release()
      end = open()
      for (const frame of frames.splice(0)) end.frame(frame)
    }
    this.#held.add(retry)
    void this.check(node)
    return {
      frame(frame) {
        if (end) end.frame(frame)
        // A held gateway knows of no leader here, so it has no reason to send requests.
        else if (frame.type === f.Request.code || frames.push(frame) > MAX_HELD_FRAMES) refuse()
      },
      closed: () => (end ? end.closed() : release())
    }
  }

  membersChanged(): void {
    for (const retry of this.#held) retry()
  }
}
