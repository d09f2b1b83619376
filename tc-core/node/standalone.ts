// A fragment of a coordinator without a cluster: this process leads it. When another process on the same store takes
// the lead, this one follows, and takes the lead back as soon as the other process shows no sign of life.

import { every } from '../base/runtime.ts'
import type { FragmentHealth } from '../replica/common/fragment-health.ts'
import type { ReplicaOptions, TransferTarget } from '../replica/common/replica-options.ts'
import { Replica } from '../replica/replica.ts'
import { Keys } from '../replication/keys.ts'
import { DEAD_AFTER_MS, probe } from '../replication/liveness-probe.ts'
import type { Lane } from '../storage/common/port.ts'

/** How often a leader checks that it still leads, and a deposed process checks the new leader (ms). */
const CHECK_INTERVAL_MS = 1_000
/**
 * If the store has not answered for longer than this (ms), it was down. A single failed call does not reach this time.
 */
const AWAY_MS = 2.5 * CHECK_INTERVAL_MS
/**
 * A process that takes the lead again this soon after it was replaced was wrongly considered dead (ms). From then on it
 * gets twice the time.
 */
const MISJUDGED_MS = 60_000
const MAX_DEAD_AFTER_MS = 4 * DEAD_AFTER_MS
/** How long a leader that transfers its lead waits for appends in flight (ms). */
const YIELD_MS = 1_000

const DEPOSED =
  'another process uses this store and leads the fragment: stop one of the two. This process leads again when the other one has ended'

/** What is known about the process that took the lead. */
interface Successor {
  /**
   * The end of the log and the number of the unanswered probe at the last check. A change of either is a sign of life.
   */
  index: number
  question: number | null
  /** Time of the last sign of life (ms). */
  signAt: number
  /** When the store answered last (ms). */
  lookedAt: number
}

export class Standalone {
  readonly replica: Replica
  readonly #options: ReplicaOptions
  readonly #rival: () => TransferTarget | null
  readonly #lane: Lane
  readonly #key: string
  /** The term in which this process led last; 0: it has never led. */
  #ledIn = 0
  #successor: Successor | null = null
  #deadAfterMs = DEAD_AFTER_MS
  /** The process from which the lead was taken back last, and when (ms). */
  #replaced = { writer: 0n, at: Number.NEGATIVE_INFINITY }
  #checking: Promise<void> | null = null
  #cancel = () => {}

  /** @param rival returns the process that shall lead the fragment; null for this one */
  constructor(options: ReplicaOptions, rival: () => TransferTarget | null = () => null) {
    const { storage, cluster, fragment } = options
    this.#options = options
    this.#rival = rival
    this.#lane = storage.lane(String(fragment))
    this.#key = new Keys(cluster, fragment).alive
    this.replica = new Replica({
      ...options,
      changed: () => {
        if (this.replica.role === 'leader') {
          this.#ledIn = this.replica.term
          // Whichever process takes the lead next is watched from the beginning, even if it is the same one.
          this.#successor = null
        }
        options.changed()
      }
    })
  }

  /**
   * Reads the log and takes the lead, even if another process has it. Resolves when this process leads, or cannot: see
   * `health`.
   */
  async start(): Promise<void> {
    this.#checking = this.replica.start()
    this.#cancel = every(this.#options.clock, CHECK_INTERVAL_MS, () => this.#check())
    await this.#checking
    this.#checking = null
  }

  async stop(ms: number): Promise<void> {
    this.#cancel()
    await this.replica.stop(ms)
  }

  #check(): void {
    const { replica } = this
    const rival = this.#rival()
    if (replica.role === 'leader') return rival ? void replica.transferLead(YIELD_MS, rival) : replica.verify()
    if (replica.role !== 'follower' || this.#checking || (!this.isDeposed && rival)) return
    // A replica that was not deposed follows only because it read the log again after a failure. No other process has
    // led since: lead again.
    const looking = this.isDeposed ? this.#watch() : replica.lead()
    this.#checking = looking.then(() => {
      this.#checking = null
    })
  }

  /** Another process took the lead from this one, and has not transferred it back. */
  get isDeposed(): boolean {
    const { term, lastLead } = this.replica
    return this.#ledIn > 0 && term > this.#ledIn && lastLead.writer !== this.#options.writer
  }

  /** The process that took the lead from this one. */
  get successor(): TransferTarget | null {
    return this.isDeposed ? this.replica.lastLead : null
  }

  async #watch(): Promise<void> {
    const { replica } = this
    const { clock, fragment, logger } = this.#options
    const successor = (this.#successor ??= this.#leadLost())
    await replica.readOn()
    const question = await this.#ask()
    const now = clock.steady()
    if (question === null) {
      // The probe has failed, but other calls may have worked. So only one interval is deducted from the silence.
      successor.signAt += CHECK_INTERVAL_MS
      return
    }
    // While the store is down, no process can show a sign of life.
    const wasAway = now - successor.lookedAt > AWAY_MS
    const isNew = question !== successor.question || replica.index > successor.index
    Object.assign(successor, { question, index: replica.index, lookedAt: now })
    if (wasAway || isNew) successor.signAt = now
    if (now - successor.signAt < this.#deadAfterMs || this.#rival()) return
    logger.warn({ fragment }, 'the other process that leads this fragment does not respond: this process leads again')
    const { writer } = replica.lastLead
    if (await replica.lead()) this.#replaced = { writer, at: clock.steady() }
  }

  #leadLost(): Successor {
    const { clock, fragment, logger } = this.#options
    const now = clock.steady()
    logger.error({ fragment, term: this.replica.term, node: this.replica.lastLeader }, DEPOSED)
    const isMisjudged = this.replica.lastLead.writer === this.#replaced.writer && now - this.#replaced.at < MISJUDGED_MS
    this.#deadAfterMs = isMisjudged ? Math.min(2 * this.#deadAfterMs, MAX_DEAD_AFTER_MS) : DEAD_AFTER_MS
    return { index: this.replica.index, question: null, signAt: now, lookedAt: now }
  }

  /** Sends a liveness probe, and resolves with its number; with null if the store does not answer. */
  async #ask(): Promise<number | null> {
    try {
      return await probe(this.#lane, this.#key)
    } catch {
      return null
    }
  }

  get health(): FragmentHealth {
    const { health } = this.replica
    if (health.role === 'leader' || health.trouble !== null) return health
    if (this.#ledIn > 0) return { ...health, role: 'stopped', trouble: DEPOSED, troubleKind: 'own' }
    return { ...health, trouble: health.progress ?? 'reading the log', troubleKind: 'own' }
  }
}
