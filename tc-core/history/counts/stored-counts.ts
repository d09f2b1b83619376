// Writes the counts of a leader to the store every few seconds, beside the log. It writes only transactions whose end
// is in the log, because the next leader ends and counts all others.

import type { Logger } from '../../base/logger.ts'
import { Retention } from '../../base/retention.ts'
import type { Clock } from '../../base/runtime.ts'
import { Batch } from '../../counts/batch.ts'
import { type CountQuery, type CountReport, reportOf } from '../../counts/report.ts'
import { HOUR_MS, KEPT_MS, type Key, MINUTE_MS, type Tally, timeIn } from '../../counts/tally.ts'
import { Abandoned, type SlotOptions } from '../../replication/slot.ts'
import type { Lane } from '../../storage/common/port.ts'
import type { EarlierEnds } from '../ended.ts'
import type { Log } from '../recorder.ts'
import { Segments } from '../segments.ts'
import type { HistorySettings } from '../settings.ts'
import { type Recovered, recover } from './earlier-ends.ts'
import { Pages } from './pages.ts'

/** A killed process loses the durations of about this time (ms). */
const WRITE_MS = 3_000
/** The pause before another attempt, and before a look at whether the log has confirmed a batch (ms). */
const PAUSE_MS = 100
/** How long a leader that has handed over tries to write its last counts (ms). */
export const LAST_WRITE_MS = 3_000
/** The most batches that wait for the store. While a write hangs, each batch covers a minute. */
const MAX_WAITING = 60
const MAX_QUERIES = 20
const UNSENT = Number.POSITIVE_INFINITY

export interface StoredCountsOptions {
  readonly log: Log
  readonly lane: Lane
  readonly fragment: number
  readonly settings: HistorySettings
  readonly clock: Clock
  readonly logger: Logger
  readonly earlier?: EarlierEnds | undefined
}

interface Waiting {
  readonly batch: Batch
  /** The batch's transactions ended in this record of the log, or before it. */
  index: number
}

export class StoredCounts {
  readonly #options: StoredCountsOptions
  readonly #slot: SlotOptions
  readonly #segments: Segments
  readonly #pages: Pages
  #waiting: Waiting[] = []
  /** The last waiting batch, as long as it takes further transactions. */
  #open: Waiting | null = null
  /** The open batch is due, and closes with its record, so that no record is counted only in part. */
  #isClosing = false
  /** Until the store has their counts. */
  #earlier: EarlierEnds | undefined
  /** The record and the time with which this leader began. */
  readonly #lead: { readonly index: number; readonly at: number }
  #work: Promise<unknown> = Promise.resolve()
  #queries = 0
  #finding: Promise<void> | undefined
  #isFound = false
  #isWriting = false
  #hasFailed = false
  /**
   * The index of the last record that was sent to the store. `#sentBefore` is its value when the last segment was
   * written.
   */
  #sent = 0
  #sentBefore = UNSENT
  /** Until then, the last counts are written although the lead has ended (steady ms). */
  #lastUntil = Number.NEGATIVE_INFINITY

  constructor(options: StoredCountsOptions) {
    const { log, lane, settings, clock } = (this.#options = options)
    this.#slot = {
      lane,
      sleep: () => (log.abandoned() ? clock.sleep(PAUSE_MS) : log.sleep(5 * PAUSE_MS)),
      // The log and the history report a store that fails.
      onTrouble: () => {},
      abandoned: () => log.abandoned() && clock.steady() >= this.#lastUntil
    }
    this.#segments = new Segments(this.#slot, log.keys, settings.packer, 'counts')
    this.#pages = new Pages(this.#segments, settings, clock)
    this.#lead = { index: log.position.index, at: clock.now() }
    this.#earlier = options.earlier
    if (options.earlier?.list.length) void this.#keepWriting()
  }

  /** Where a transaction that ends now is counted. @param at see `countedAt` */
  tallyOf(key: Key, now: number, at = now): Tally {
    if (!this.#open?.batch.covers(now)) {
      this.#open = { batch: new Batch(now), index: UNSENT }
      if (this.#waiting.push(this.#open) > MAX_WAITING) this.#waiting.shift()
      if (!this.#isWriting) void this.#keepWriting()
    }
    this.#open.index = UNSENT
    return this.#open.batch.tallyOf(key, at)
  }

  /**
   * Whether all counts have expired; false while that is not known. Counts that cannot be read are not worth keeping,
   * and count as expired.
   */
  get haveExpired(): boolean {
    if (!this.#isFound) {
      this.#finding ??= this.#serially(async () => {}).catch((error) => this.#failed(error))
      return this.#hasFailed
    }
    const since = Retention.of(this.#options.clock).since(KEPT_MS)
    return this.#waiting.length === 0 && this.#segments.catalog.rows.every(({ to }) => to < since)
  }

  /** See Recorder.appended. */
  appended(index: number, isAll: boolean): void {
    this.#sent = index
    if (!isAll) return
    for (const one of this.#waiting) if (one.index === UNSENT) one.index = index
    if (this.#isClosing) this.#open = null
    this.#isClosing = false
  }

  async #keepWriting(): Promise<void> {
    const { log } = this.#options
    this.#isWriting = true
    do {
      await log.sleep(WRITE_MS)
      const due = [...this.#waiting]
      if (this.#open?.index === UNSENT) this.#isClosing = true
      else this.#open = null
      while (!log.abandoned() && due.some(({ index }) => index > log.position.index)) await log.sleep(PAUSE_MS)
      if (log.abandoned()) return
      await this.#serially(async () => {
        // See Segments.sweep.
        if (!log.abandoned() && log.position.index > this.#sentBefore) await this.#segments.sweep()
        await this.#write(due)
        if (!log.abandoned()) await this.#pages.fold()
        this.#sentBefore = this.#sent
      }).catch((error) => this.#failed(error))
    } while (this.#waiting.length > 0)
    this.#isWriting = false
  }

  /** Writes what the log has confirmed. Call it while this node leads; the next leader need not wait for it. */
  async finish(): Promise<void> {
    const { log, clock } = this.#options
    const due = this.#waiting.filter(({ index }) => index <= log.position.index)
    if (due.length === 0 || log.abandoned()) return
    this.#open = null
    this.#lastUntil = clock.steady() + LAST_WRITE_MS
    await this.#serially(() => this.#write(due)).catch((error) => this.#failed(error))
  }

  /** To be called when the process closes its store: gives up writing the last counts. */
  close(): void {
    this.#lastUntil = Number.NEGATIVE_INFINITY
  }

  async #write(due: readonly Waiting[]): Promise<void> {
    while (!(await this.#writeRecovered())) await this.#pause()
    for (const one of due.filter((one) => this.#waiting.includes(one))) {
      const { index, batch } = one
      while (!this.#isRecovered(index) && !(await this.#pages.add(batch.lines, { index, at: batch.at })))
        await this.#pause()
      this.#waiting = this.#waiting.filter((other) => other !== one)
    }
  }

  async #pause(): Promise<void> {
    await this.#options.clock.sleep(PAUSE_MS)
    if (this.#slot.abandoned()) throw new Abandoned()
  }

  /** Whether a successor has taken this leader for dead, and has counted this record from the log. */
  #isRecovered(index: number): boolean {
    return this.#pages.writes.some((write) => write.isRecovery && write.index > index && write.at > this.#lead.at)
  }

  /** What earlier leaders have left uncounted. It shrinks if the last of them still writes its counts. */
  async #recovered(): Promise<Recovered> {
    if (!this.#earlier) return { lines: [], gaps: [] }
    const none = { index: 0, at: this.#lead.at }
    const counted = this.#pages.writes.reduce((last, one) => (one.index >= last.index ? one : last), none)
    const latest = { from: counted.at - HOUR_MS, to: Number.POSITIVE_INFINITY, step: MINUTE_MS }
    return recover(this.#earlier, counted, this.#lead.at, async () => (await this.#pages.linesOf(latest)) ?? [])
  }

  /** False: another leader has written first, so try again. */
  async #writeRecovered(): Promise<boolean> {
    const { lines, gaps } = await this.#recovered()
    const isNeeded = lines.length + gaps.length > 0
    if (isNeeded && !(await this.#pages.add(lines, { ...this.#lead, isRecovery: true }, gaps))) return false
    this.#earlier = undefined
    return true
  }

  #failed(error: unknown): void {
    if (error instanceof Abandoned || this.#hasFailed) return
    this.#hasFailed = true
    const { logger, fragment } = this.#options
    logger.error({ fragment, err: error }, 'the counts of transactions cannot be written')
  }

  /** Reads and writes take turns, so that a query sees each batch once: in memory, or in the store. */
  #serially<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#work.then(async () => {
      if (this.#slot.abandoned()) throw new Abandoned('its leader has changed: try again')
      if (!this.#isFound) await this.#segments.find()
      this.#isFound = true
      return job()
    })
    this.#work = result.catch(() => {})
    return result
  }

  /** @param unfinished gives the lines of transactions that count although they have not ended */
  async report(query: CountQuery, unfinished = (): string[] => []): Promise<CountReport> {
    if (this.#queries >= MAX_QUERIES) throw new Error('too many questions at the same time: try again')
    this.#queries++
    try {
      const { stored, lines, gaps } = await this.#serially(() => this.#read(query, unfinished))
      const { since, minutesSince } = this.#pages.reach
      // A stored line has only the start of its minute or hour, whereas the catalog knows the first count.
      const first = lines.reduce((min, line) => Math.min(min, timeIn(line)), since ?? Number.POSITIVE_INFINITY)
      const sums = await reportOf([...stored, ...lines], query, this.#options.clock)
      return { ...sums, since: Number.isFinite(first) ? first : null, minutesSince, inMemory: false, gaps }
    } finally {
      this.#queries--
    }
  }

  async #read(query: CountQuery, unfinished: () => string[]): Promise<Recovered & { stored: string[] }> {
    const segments = this.#segments
    // The previous leader writes its last counts after it has handed over.
    if ((await segments.read([segments.newest + 1]))[0]) await segments.find()
    const stored = await this.#pages.linesOf(query)
    if (!stored) throw new Error('the store does not have the newest counts yet: try again')
    const { lines, gaps } = await this.#recovered()
    return {
      stored,
      lines: [...lines, ...this.#waiting.flatMap(({ batch }) => batch.lines), ...unfinished()],
      gaps: [...(segments.catalog.omissions ?? []), ...gaps]
    }
  }
}
