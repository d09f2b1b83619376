// Compares how long the nodes need for a write to each store, so that a node with a slow path does not lead.
// The nodes measure only while one of them is slow, so a healthy cluster pays nothing.
import { COUNTER_BEAT_MS, SLOW_WRITE_MS } from '../../link/failover-times.ts'
import type { WriteLatency } from '../../link/link-frames.ts'
import type { Peers } from '../neighbors/peers.ts'
import type { Stores } from '../stores/stores.ts'

/** A leader gives way if its writes take at least `ms`, and `factor` times as long as those of another node. */
const GIVE_WAY = { ms: SLOW_WRITE_MS, factor: 4 }
/**
 * A node that exceeds these limits is given no lead. They are lower than `GIVE_WAY`, so that a lead does not move back
 * and forth.
 */
const STAY_AWAY = { ms: 30, factor: 2 }
/** A saturated process reads the store's answers late. The next leader would get its load, and do no better. */
const SATURATED = { percent: 90, ms: 250 }
/** The pause between two probes while the store is equally slow for all (ms). */
const CALM_PAUSE_MS = 1_000

export interface StorePathsOptions {
  readonly stores: Stores
  readonly peers: Peers
  /** The share of the time in which this process is busy (percent). */
  busy(): number
}

export class StorePaths {
  /** What this node tells the others. */
  report: readonly WriteLatency[] = []
  readonly #options: StorePathsOptions

  constructor(options: StorePathsOptions) {
    this.#options = options
  }

  /** To be called often. */
  tick(): void {
    const { stores, peers } = this.#options
    const report: WriteLatency[] = []
    for (let store = 0; store < stores.count; store++) {
      const { times } = stores.heartbeats(store)
      const { meanMs } = times
      const others = [...peers.all].flatMap((peer) => peer.latency(store)?.meanMs ?? [])
      if (Math.max(meanMs ?? 0, ...others) < STAY_AWAY.ms) continue
      const last = times.latest.at(-1) ?? 0
      const differs = [meanMs ?? 0, ...others].some((ms) => Math.max(ms, last) > STAY_AWAY.factor * Math.min(ms, last))
      this.measure(store, differs ? COUNTER_BEAT_MS : CALM_PAUSE_MS)
      if (meanMs === null) continue
      report.push({ store, meanMs: Math.floor(meanMs), worstMs: times.isComplete ? Math.ceil(times.worstMs) : null })
    }
    this.report = report
  }

  /** Times a write, unless one has just been timed. If it is slow, all nodes go on measuring. */
  measure(store: number, pauseMs: number = CALM_PAUSE_MS): void {
    const heartbeats = this.#options.stores.heartbeats(store)
    if (heartbeats.times.idleMs >= pauseMs) heartbeats.write()
  }

  /**
   * Whether another node writes much more quickly. Its worst time is compared with our frequent one, so that mere
   * variation moves no lead.
   */
  isMuchQuicker(node: string, store: number): boolean {
    const { stores, peers, busy } = this.#options
    const worstMs = peers.get(node)?.latency(store)?.worstMs ?? null
    if (worstMs === null) return false
    const slowMs = busy() >= SATURATED.percent ? SATURATED.ms : GIVE_WAY.ms
    const { meanMs, frequentMs } = stores.heartbeats(store).times
    // If our mean were lower than this limit, the lead would soon come back.
    return (meanMs ?? 0) >= GIVE_WAY.ms && frequentMs >= Math.max(slowMs, GIVE_WAY.factor * worstMs)
  }

  isSlower(node: string, store: number): boolean {
    const { stores, peers } = this.#options
    const meanMs = peers.get(node)?.latency(store)?.meanMs ?? 0
    return meanMs >= Math.max(STAY_AWAY.ms, STAY_AWAY.factor * stores.heartbeats(store).times.usualMs)
  }
}
