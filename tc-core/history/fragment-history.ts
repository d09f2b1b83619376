// The history of a fragment on one replica. It learns of every transaction that ends, whoever leads; only the leader
// writes.

import type { Logger } from '../base/logger.ts'
import { Retention } from '../base/retention.ts'
import type { Clock } from '../base/runtime.ts'
import { TokenBucket } from '../base/token-bucket.ts'
import type { LeaderView } from '../core/inspect/leader-view.ts'
import type { Session } from '../core/model/global-session.ts'
import { COMMITTED_WITHOUT } from '../core/model/notes.ts'
import { causeOf } from '../core/step/causes.ts'
import { recall } from '../core/step/logged-notes.ts'
import type { Storage } from '../storage/common/port.ts'
import { GlobalStatus } from '../wire/messages/codes.ts'
import { type Kind, NOTABLE, ORDINARY } from './catalog.ts'
import { copyOf, type EarlierEnds, EndedList, type Held, weightOf } from './ended.ts'
import { type Log, Recorder } from './recorder.ts'
import type { HistorySettings } from './settings.ts'

/**
 * Unless the leader says what it has recorded, a follower keeps what has ended within this time (ms), which is far
 * longer than a leader waits before it writes. A pause between two ends counts at most as MAX_PAUSE_MS, because it may
 * have been an outage of the store.
 */
const KEEP_MS = 60_000
const MAX_PAUSE_MS = 10_000
/** Ordinary commits may fill this share of the memory for waiting transactions. */
const ORDINARY_MEMORY = 7 / 8

/** Whether the counts name a slow transaction as an example, and of which period. The history then has to keep it. */
export type ExampleOf = 'minute' | 'hour' | null

export interface FragmentHistoryOptions {
  readonly settings: HistorySettings
  readonly fragment: number
  readonly storage: Pick<Storage, 'lane'>
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics?: { historyLeftOut(): void } | undefined
}

export class FragmentHistory {
  readonly #options: FragmentHistoryOptions
  #ended: EndedList
  #recorder: Recorder | null = null
  /**
   * While the log is read from its beginning: the latest time that it has told so far (Unix ms).
   */
  #replayed = 0
  #isReplaying = true
  /** The first record in which this replica has seen a transaction end. A snapshot may hide earlier ones. */
  #firstEnd = Number.POSITIVE_INFINITY
  /** When the last transaction ended (Unix ms). `#busy` is the time that has passed until then, without long pauses. */
  #lastAt = 0
  #busy = 0
  #rates: readonly [TokenBucket, TokenBucket]

  constructor(options: FragmentHistoryOptions) {
    this.#options = options
    // The clock is watched from now on, and not only from the first write.
    Retention.of(options.clock)
    this.#ended = new EndedList(this.#followed())
    this.#rates = this.#newRates()
  }

  /** The memory budget of the list while another node leads. */
  #followed(): Held {
    return { bytes: 0, max: this.#options.settings.followedBytes }
  }

  #newRates(): readonly [TokenBucket, TokenBucket] {
    const [ordinary, notable] = this.#options.settings.perSecond
    return [new TokenBucket(ordinary), new TokenBucket(notable)]
  }

  /** The state is built anew from the log. */
  replay(): void {
    this.#recorder = null
    this.#isReplaying = true
    this.#replayed = 0
    this.#firstEnd = Number.POSITIVE_INFINITY
    this.#rates = this.#newRates()
    // A former leader may still be busy with the old list.
    this.#ended.clear()
    this.#ended = new EndedList(this.#followed())
  }

  /** The state is complete, and another node leads. */
  follow(): void {
    if (this.#recorder) this.#ended = this.#ended.handOver(this.#followed())
    this.#recorder = null
    this.#isReplaying = false
  }

  /** This node leads. The recorder ends with the log's context. */
  lead(log: Log, fragment: Pick<LeaderView, 'state' | 'settings' | 'conflicts'>): Recorder {
    const { storage, clock } = this.#options
    const { state, settings, conflicts } = fragment
    const led = { state, settings, conflicts, since: clock.now(), inherited: state.lastSequence }
    const lane = () => storage.lane(String(this.#options.fragment))
    this.#isReplaying = false
    this.#ended = this.#ended.handOver(this.#options.settings.held)
    this.#recorder = new Recorder({
      ...this.#options,
      log,
      led,
      ended: this.#ended,
      lanes: { write: lane(), read: lane() }
    })
    return this.#recorder
  }

  /** What earlier leaders have ended. Read it right after `lead`, before the history forgets what it has written. */
  get earlierEnds(): EarlierEnds {
    const [recorder, firstEnd, { lacksUpTo }] = [this.#recorder, this.#firstEnd, this.#ended]
    const recorded = async () => (await recorder?.inherited()) ?? 0
    return {
      recorded,
      list: [...this.#ended].filter(({ end }) => end.isRecalled),
      lacksAnyAfter: async (index) => lacksUpTo > index || (firstEnd > index && (await recorded()) > index)
    }
  }

  /** Writes what ended up to this record, if this node leads, or gives up after `ms`. */
  async save(index: number, ms: number): Promise<void> {
    await this.#recorder?.saved(index, ms)
  }

  /** This node leads, and the history has no transaction left that could be found. */
  get isEmpty(): boolean {
    return this.#recorder?.isEmpty ?? false
  }

  /** This replica has ended. Its transactions must not take space from other fragments. */
  close(): void {
    this.#ended.clear()
  }

  #tellLimit(): void {
    const { settings, logger } = this.#options
    const [ordinary, notable] = settings.perSecond
    logger.info({ ordinary, notable }, 'more transactions end per second than the history records: see historyRate')
  }

  /** The last record whose transactions are all in the store, as far as this node knows; 0 unless it leads. */
  get recorded(): number {
    return this.#recorder?.recorded ?? 0
  }

  /** Another node says that {@link recorded} is this index. Its followers need not keep those transactions. */
  recordedElsewhere(index: number): void {
    if (!this.#recorder) this.#ended.written(index)
  }

  /** For State.wantsEnded. A transaction that is not wanted counts as left out. */
  wants(beginTime: number, status: number, ago = 0, index?: number): boolean {
    const at = this.#endOf(beginTime, ago)
    const kind = kindOf(null, status, at - beginTime > this.#options.settings.slow)
    if (this.#rateOf(kind).admits(this.#isReplaying ? at : this.#options.clock.steady())) return true
    this.#ended.leaveOut(kind, beginTime, index)
    return false
  }

  /**
   * When the transaction ended whose end is being applied (Unix ms).
   * @param known the last time that the log has of it
   */
  #endOf(known: number, ago: number): number {
    if (!this.#isReplaying) return this.#options.clock.now() - ago
    return (this.#replayed = Math.max(this.#replayed, known))
  }

  /** While a leader's writes fall behind, further commits are left out before they displace waiting rollbacks. */
  #hasRoomFor(kind: Kind): boolean {
    const { held } = this.#options.settings
    return kind === NOTABLE || !this.#recorder || held.bytes < held.max * ORDINARY_MEMORY
  }

  #rateOf(kind: Kind): TokenBucket {
    const { leading, following } = this.#options.settings
    return (this.#recorder ? leading : this.#isReplaying ? this.#rates : following)[kind]
  }

  /**
   * For State.onEnded.
   * @param index the record that is being applied; ignored on a leader
   * @param ago when that record arrived (ms)
   */
  ended(session: Session, status: number, index: number, ago = 0, example: ExampleOf = null): void {
    const { settings, clock } = this.#options
    const recorder = this.#recorder
    // Another node leads, so all that is known here is what the log says.
    if (!recorder) recall(session)
    if (!recorder) this.#firstEnd = Math.min(this.#firstEnd, index)
    const at = this.#endOf(this.#isReplaying ? Math.min(lastTimeIn(session, status), clock.now()) : 0, ago)
    const kind = kindOf(session.notes, status, example === 'hour' || at - session.beginTime > settings.slow)
    const share = example ? NOTABLE : kind
    const hasRoom = this.#hasRoomFor(share)
    if (!hasRoom || !this.#rateOf(share).pass(this.#isReplaying ? at : clock.steady())) {
      this.#ended.leaveOut(kind, session.beginTime, recorder ? undefined : index)
      if (!recorder) return
      recorder.collected()
      this.#options.metrics?.historyLeftOut()
      if (hasRoom && settings.leftOut === 1) this.#tellLimit()
      return
    }
    this.#busy += Math.min(MAX_PAUSE_MS, Math.max(0, at - this.#lastAt))
    this.#lastAt = at
    this.#ended.add({
      session: copyOf(session),
      end: { status, at, isRecalled: !recorder },
      kind,
      weight: weightOf(session),
      busy: this.#busy,
      // A leader's record has no index yet.
      index: recorder ? Number.POSITIVE_INFINITY : index
    })
    if (recorder) recorder.collected()
    else this.#ended.forgetBefore(this.#busy - KEEP_MS)
  }
}

/** The last time that the log has of an ended transaction, which is mostly just its begin (Unix ms). */
function lastTimeIn(session: Session, status: number): number {
  const { beginTime, deadline, logged } = session
  return Math.max(causeOf(session, status)?.kind === 'timeout' ? deadline : beginTime, logged.at(-1)?.at ?? 0)
}

/** Classifies a transaction. Notable are those that operators are likely to look for later. */
function kindOf(notes: Session['notes'], status: number, isSlow: boolean): Kind {
  if (isSlow || (status !== GlobalStatus.Committed && status !== GlobalStatus.Finished)) return NOTABLE
  if (!notes) return ORDINARY
  return notes.attempts > 0 ||
    notes.cause?.kind === 'operator' ||
    notes.list.some(({ kind, text }) => kind === 'action' || text === COMMITTED_WITHOUT)
    ? NOTABLE
    : ORDINARY
}
