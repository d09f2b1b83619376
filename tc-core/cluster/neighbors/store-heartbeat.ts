// Heartbeats through the store, for nodes whose links are silent. A node that does not hear another one increments a
// counter in the store, because the other may not hear it either. Other nodes judge by their own clock whether the
// counter moves. This only influences which node tries to lead and when: the log keeps two leaders safe.

import type { Clock } from '../../base/runtime.ts'
import { COUNTER_BEAT_MS, COUNTER_LOOK_MS, COUNTER_STILL_MS, SLOW_WRITE_MS } from '../../link/failover-times.ts'
import type { Lane } from '../../storage/common/port.ts'
import { isTransient } from '../metadata/transient.ts'
import { WriteTimes } from './write-times.ts'

/**
 * The interval at which a transient node still beats after it has stepped aside (ms). If it were removed, it would join
 * again and again.
 */
const MUTED_BEAT_MS = 4_000
/** How long the counter is incremented after the last reason for it (ms). */
const KEEP_MS = 5_000
/** A slow store answers less often than in COUNTER_STILL_MS. There, a counter is still after five equal answers. */
const SLOW_STILL_MS = 5 * COUNTER_STILL_MS
/** If the times of a store vary, a single write may be quick by chance. */
const TIMED_WRITES = 8

/** `unknown`: the counter was not watched for long enough, or the store does not answer. */
export type HeartbeatState = 'moving' | 'still' | 'unknown'

interface WatchedCounter {
  /** Null: not read yet. */
  value: string | null
  /** The counter was seen to change. The first value alone proves nothing, because it may be old. */
  moved: boolean
  /** When the last change was seen, on this node's clock. */
  movedAt: number
  /** When the store last confirmed the current value. */
  stillAt: number
  /** See `unchangedFor`. */
  unchangedMs: number
  /** When `watch` was last called for this counter. */
  wantedAt: number
}

/** A value that the store has returned again and again. */
interface Standing {
  readonly value: string
  at: number
  ms: number
  /** The highest value of this node's own counter that was read together with it. */
  own: number
}

export class StoreHeartbeat {
  /** Keeps this node's counter still, so that the others take over from it. */
  isMuted = false
  /** This node's rank, which is published with the counter: see reachability.ts. */
  rank: readonly number[] = []
  readonly times: WriteTimes
  readonly #lane: Lane
  readonly #clock: Clock
  readonly #cluster: string
  readonly #name: string
  readonly #writer: bigint
  readonly #watched = new Map<string, WatchedCounter>()
  readonly #standing = new Map<string, Standing>()
  #beats = 0
  #beatAt = 0
  #measured: (() => void) | null = null
  #lookedAt = 0
  #isLooking = false
  #until = 0
  #isStopped = false
  #timer: (() => void) | null = null

  constructor(options: { lane: Lane; clock: Clock; cluster: string; name: string; writer: bigint }) {
    this.times = new WriteTimes(options.clock)
    this.#lane = options.lane
    this.#clock = options.clock
    this.#cluster = options.cluster
    this.#name = options.name
    this.#writer = options.writer
  }

  #key(name: string): string {
    return `{${this.#cluster}:live}:${name}`
  }

  /** Increments the counter from now on, for at least `ms`. */
  beat(ms: number = KEEP_MS): void {
    this.#until = Math.max(this.#until, this.#clock.steady() + ms)
    if (!this.#timer && !this.#isStopped) this.#beat()
  }

  #beat(): void {
    this.#timer = this.#clock.steady() < this.#until ? this.#clock.timer(COUNTER_BEAT_MS, () => this.#beat()) : null
    this.write()
  }

  /** Increments the counter once, unless a write is pending. */
  write(): void {
    const now = this.#clock.steady()
    const isDue = !this.isMuted || (isTransient(this.#name) && now - this.#beatAt >= MUTED_BEAT_MS)
    if (this.times.isPending || !isDue || this.#isStopped) return
    this.#beatAt = now
    this.times.began()
    const written = () => {
      const measured = this.#measured
      this.times.ended(true)
      this.#measured = null
      measured?.()
    }
    this.#lane
      .set(this.#key(this.#name), Buffer.from([this.#writer, ++this.#beats, ...this.rank].join(':')))
      .then(written, () => this.times.ended(false))
  }

  /**
   * How long a write may take now (ms). Without enough recent writes, this returns infinity, starts a write, and calls
   * `measured` when that has ended.
   */
  writeMs(measured: () => void): number {
    const { latest, worstMs, idleMs, isPending } = this.times
    const ms = Math.max(worstMs, ...latest.slice(-TIMED_WRITES))
    const isKnown = ms >= SLOW_WRITE_MS || (latest.length >= TIMED_WRITES && !isPending)
    if (isKnown && idleMs < COUNTER_BEAT_MS) return ms
    this.#measured = measured
    this.write()
    return Number.POSITIVE_INFINITY
  }

  /** This is final, because a later beat would bring back the deleted key of a node that has left. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.()
  }

  /** Drops what was seen of a node. Returns its key in the store. */
  forget(name: string): string {
    this.#watched.delete(name)
    this.#standing.delete(name)
    return this.#key(name)
  }

  /**
   * Reads the node's counter if it is time to. Call this several times in {@link COUNTER_STILL_MS} for as long as the
   * result matters.
   */
  watch(name: string): void {
    const now = this.#clock.steady()
    const counter = this.#watched.get(name)
    // A counter that was not watched for a while may have stopped and moved again since.
    if (counter && now - counter.wantedAt <= COUNTER_STILL_MS) counter.wantedAt = now
    else
      this.#watched.set(name, { value: null, moved: false, movedAt: now, stillAt: now, unchangedMs: 0, wantedAt: now })
    if (!this.#isLooking && now - this.#lookedAt >= COUNTER_LOOK_MS) void this.#look(now)
  }

  /** The state of a watched counter. */
  state(name: string): HeartbeatState {
    const counter = this.#watched.get(name)
    // A node without access to the store sees no counter move: only answers of the store count.
    if (!counter || this.#clock.steady() - counter.stillAt >= COUNTER_STILL_MS) return 'unknown'
    if (counter.stillAt - counter.movedAt >= COUNTER_STILL_MS || counter.unchangedMs >= SLOW_STILL_MS) return 'still'
    return counter.moved ? 'moving' : 'unknown'
  }

  /** For how long the store has returned the same value (ms). Its outages and the pauses of this node count little. */
  unchangedFor(name: string): number {
    return this.#watched.get(name)?.unchangedMs ?? 0
  }

  /**
   * For how long a watched counter has certainly stood still (ms). Unlike `state`, this also grows while the store or
   * this node is slow, but more slowly: much of the time between two answers proves nothing. It needs {@link beat}: a
   * read counts only if it shows that this node's own counter has moved. Otherwise the read is stale, or the store
   * takes no increments from anybody.
   */
  stillFor(name: string): number {
    return this.#standing.get(name)?.ms ?? 0
  }

  /** The process that wrote a watched counter last. */
  writerOf(name: string): bigint | undefined {
    const [writer = ''] = this.#fieldsOf(name)
    return /^-?\d+$/.test(writer) ? BigInt(writer) : undefined
  }

  rankOf(name: string): readonly number[] | undefined {
    const [, , ...rank] = this.#fieldsOf(name)
    return rank.length > 0 ? rank.map(Number) : undefined
  }

  #fieldsOf(name: string): string[] {
    return this.#watched.get(name)?.value?.split(':') ?? []
  }

  /** The node gave another sign of life. */
  heard(name: string): void {
    this.#standing.delete(name)
  }

  #measure(name: string, value: string, own: number): void {
    const at = this.#clock.steady()
    const standing = this.#standing.get(name)
    if (standing?.value !== value) this.#standing.set(name, { value, at, ms: 0, own })
    else if (own > standing.own) {
      standing.ms += Math.min(at - standing.at, COUNTER_STILL_MS)
      standing.at = at
      standing.own = own
    }
  }

  /** One read for all counters, and one at a time: otherwise many silent nodes would jam a slow store. */
  async #look(now: number): Promise<void> {
    this.#lookedAt = now
    this.#isLooking = true
    // Yield first, because the caller is about to call `watch` for the other nodes too.
    await null
    const wanted = [...this.#watched].filter(([, { wantedAt }]) => now - wantedAt < COUNTER_LOOK_MS)
    try {
      const names = [this.#name, ...wanted.map(([name]) => name)]
      const [own, ...values] = await this.#lane.getMany(names.map((name) => this.#key(name)))
      const [writer, beats] = String(own).split(':')
      for (const [i, [name, counter]] of wanted.entries()) {
        if (!this.#watched.has(name)) continue
        this.#measure(name, String(values[i]), writer === String(this.#writer) ? Number(beats) : 0)
        this.#note(counter, String(values[i]))
      }
    } catch {
      // A failure of the store says nothing about the nodes.
      const at = this.#clock.steady()
      for (const [, counter] of wanted) Object.assign(counter, { movedAt: at, stillAt: at, unchangedMs: 0 })
    } finally {
      this.#isLooking = false
    }
  }

  #note(counter: WatchedCounter, value: string): void {
    const gap = this.#clock.steady() - counter.stillAt
    counter.stillAt += gap
    counter.unchangedMs = value === counter.value ? counter.unchangedMs + Math.min(gap, COUNTER_STILL_MS) : 0
    // While the store was down, no counter could move.
    if (value === counter.value && gap < COUNTER_STILL_MS) return
    counter.moved = counter.value !== null && value !== counter.value
    counter.value = value
    counter.movedAt = counter.stillAt
  }
}
