// Makes a logout count at every process of the coordinator. Requests look only at the list in memory. A logout is sent
// to the other processes at once, and each process merges its list with the store's every few seconds. That also
// repairs a write that a failover, or a logout at the same moment, has overwritten.
import { signedPost } from '../../../gateway/http/signed-post.ts'
import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import { backgroundClock, type Clock, every, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { parseNote } from '../../../tc-core/cluster/metadata/stored-note.ts'
import type { Lane } from '../../../tc-core/storage/common/port.ts'
import { ALL_EARLIER, EndedLogins, type Logouts } from './ended-logins.ts'
import { SESSION_MS } from './sessions.ts'

export const LOGOUTS_PATH = '/api/v1/auth/logouts'
export const SYNC_MS = 5_000
/** How long a request waits for the store (ms). Another process is given a second more. */
export const STORE_MS = 2_000

export type LogoutStore = Pick<Lane, 'get' | 'set'>

/** What a process reaches. */
export interface LogoutPlaces {
  /** The store, or `nodes` if only those have one. Null in front of Java servers alone. */
  readonly store: LogoutStore | 'nodes' | null
  readonly gateways?: () => readonly OtherGateway[]
  readonly nodes?: () => readonly OtherGateway[]
  /** The names of the nodes without a link. */
  readonly unreachable?: () => readonly string[]
}

/** A process's answer to a list of logouts. */
export interface Merged {
  readonly logouts: Logouts
  /** Whether the process has just merged its list with the store's. */
  readonly isStored: boolean
}

/** Where a logout has not arrived. */
export interface Missed {
  readonly processes: readonly string[]
  readonly store: boolean
}

/** Null if the process has not taken the list. */
type Reply = Merged | null

export class SharedLogouts {
  readonly #key: string
  readonly #clock: Pick<Clock, 'now' | 'timer'>
  readonly #ended: EndedLogins
  readonly #watchers = new Set<() => unknown>()
  readonly #startedAt: number
  #places: LogoutPlaces = { store: null }
  #hasRead = false
  #syncing: Promise<boolean> | null = null

  constructor(cluster: string, clock: Pick<Clock, 'now' | 'timer'> = systemRuntime) {
    this.#key = `{${cluster}:meta}:logouts`
    this.#clock = clock
    this.#ended = new EndedLogins(
      () => clock.now(),
      () => this.#watchers.forEach((watcher) => void watcher())
    )
    this.#startedAt = clock.now()
  }

  /** Returns a function that ends the work in the background. */
  follow(places: LogoutPlaces): () => void {
    this.#places = places
    return every(backgroundClock, SYNC_MS, () => this.sync())
  }

  /** Calls `watcher` whenever further logins have ended, until the returned function is called. */
  watch(watcher: () => unknown): () => void {
    this.#watchers.add(watcher)
    return () => void this.#watchers.delete(watcher)
  }

  has(id: string, expires: number): boolean {
    return this.#ended.has(id, expires)
  }

  /**
   * Whether `has` can be trusted for a login that was issued at this time (Unix ms). A login that is older than this
   * process may have been logged out before the process started, which only the store knows. So for such a login, this
   * waits until the store has been read once.
   */
  async knowsSince(issued: number): Promise<boolean> {
    if (issued >= this.#startedAt) return true
    if (!this.#hasRead) await withDeadline(this.#clock, STORE_MS, this.sync())
    return this.#hasRead
  }

  /** Ends logins here, and passes that on. What is missed now is made up for in the background. */
  async end(logouts: Logouts): Promise<Missed> {
    const { store, gateways, nodes, unreachable } = this.#places
    this.#ended.add(logouts)
    const others = [...(gateways?.() ?? []), ...(nodes?.() ?? [])].filter(({ lacksApi }) => !lacksApi)
    const [isStored, replies] = await Promise.all([this.#store(), this.#send(others)])
    const missed = others.flatMap(({ name }, i) => (replies[i] ? [] : name))
    return {
      processes: [...missed, ...(unreachable?.() ?? [])],
      store: store !== null && !isStored && !replies.some(hasStored)
    }
  }

  /** Takes the list of another process. */
  async take(logouts: Logouts): Promise<Merged> {
    // No login lasts that long, and such an entry could keep everybody out for ever.
    const latest = (this.#clock.now() + 2 * SESSION_MS) / 1_000
    this.#ended.add(logouts.filter(([, expires]) => expires <= latest))
    const isStored = await this.#store()
    return { logouts: this.#ended.list, isStored }
  }

  /** Merges the list with the store's, or else with those of other processes. Resolves with false if that fails. */
  sync(): Promise<boolean> {
    return (this.#syncing ??= this.#sync().finally(() => (this.#syncing = null)))
  }

  async #sync(): Promise<boolean> {
    const { store, gateways, nodes } = this.#places
    if (store !== null && store !== 'nodes') return this.#mergeWith(store).catch(() => false)
    const replies = await this.#send((store === null ? gateways : nodes)?.() ?? [])
    this.#hasRead ||= store === null || replies.some(hasStored)
    return replies.some(hasStored)
  }

  /** Resolves with true if this process has a store, and that has all of the list. */
  async #store(): Promise<boolean> {
    const { store } = this.#places
    if (store === null || store === 'nodes') return false
    // A merge that is under way may have begun before the newest logout.
    const merged = Promise.resolve(this.#syncing).then(() => this.sync())
    return withDeadline(this.#clock, STORE_MS, merged, () => false)
  }

  async #mergeWith(store: LogoutStore): Promise<true> {
    const note = await store.get(this.#key)
    const stored = note ? parseNote(note, isList) : []
    // Nobody knows which logins a damaged list has ended, so all of them end.
    this.#ended.add(stored ?? [[ALL_EARLIER, Math.floor((this.#clock.now() + SESSION_MS) / 1_000)]])
    this.#hasRead = true
    if (this.#ended.missingIn(stored ?? []).length > 0)
      await store.set(this.#key, Buffer.from(JSON.stringify(this.#ended.list)))
    return true
  }

  #send(others: readonly OtherGateway[]): Promise<Reply[]> {
    const body = { logouts: this.#ended.list }
    const send = async ({ url, key }: OtherGateway): Promise<Reply> => {
      try {
        const merged = await signedPost<Merged>(`${url}${LOGOUTS_PATH}`, body, key, STORE_MS + 1_000)
        this.#ended.add(merged.logouts)
        return merged
      } catch {
        return null
      }
    }
    return Promise.all(others.map(send))
  }
}

const hasStored = (reply: Reply): boolean => reply?.isStored === true

function isList(note: Logouts): boolean {
  return Array.isArray(note) && note.every(([id, expires]) => typeof id === 'string' && Number.isInteger(expires))
}
