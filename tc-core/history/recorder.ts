// The history of a fragment while this node leads it: collects what ends, has it written now and then, and answers
// operators.

import type { Logger } from '../base/logger.ts'
import { Retention } from '../base/retention.ts'
import type { Clock } from '../base/runtime.ts'
import type { LeaderView } from '../core/inspect/leader-view.ts'
import type { End } from '../core/inspect/summary.ts'
import type { Cursor, FragmentRequest, Searched, TransactionDetail } from '../operator/operator.ts'
import { cursorAt, MAX_ITEMS, summaryIn, timelineIn } from '../operator/operator-lists.ts'
import { TextSearch } from '../operator/text-search.ts'
import type { LogContext } from '../replication/context.ts'
import { Abandoned, type SlotOptions } from '../replication/slot.ts'
import type { Lane, StorageError } from '../storage/common/port.ts'
import { namesXid } from '../wire/xid.ts'
import type { Catalog, Row } from './catalog.ts'
import type { EndedList } from './ended.ts'
import { type Filter, fits } from './fits.ts'
import { coverageOf } from './omissions.ts'
import { sample } from './sample.ts'
import { type Found, search } from './search.ts'
import { chunksIn, linesIn } from './segment.ts'
import { Segments } from './segments.ts'
import type { HistorySettings } from './settings.ts'
import { Writer } from './writer.ts'

/**
 * Ended transactions are collected for this long before they are written (ms), unless they reach COLLECT_BYTES. A crash
 * loses none, because they are in the log.
 */
const COLLECT_MS = 10_000
const COLLECT_BYTES = 4 * 1024 * 1024
const SOON_MS = 100
/** How long a snapshot waits for the history, because it removes the log (ms). */
const SNAPSHOT_MS = 5_000
/** The longest search (ms). The gateway waits a little longer. */
const SEARCH_MS = 1_500
/** A search for a text often takes all of its time, and must then still finish its segment on a busy machine (ms). */
const TEXT_MARGIN_MS = 500
/** A search that cannot read the store gives up this long after its deadline (ms). */
const LATE_MS = 500
/** The Traces page repeats its searches, so each ends after reading about this many bytes from the store. */
const TIMELINE_BYTES = 1024 * 1024
const MAX_SEARCHES = 20
const BUSY = 'too many searches at the same time: try again'
const SLOW = 'the search in the history ran out of time: try again'
const AWAY = 'the store does not answer'
/** Transactions that are looked at without a pause. */
const SLICE = 32
/** The history is in no hurry: it waits this many times longer than the log before it tries again. */
const RETRY_SLOWDOWN = 20

/**
 * Whether an end may fall into the filter's period. The time of an end that was recovered from the log is a guess,
 * which the transaction's details may still correct, so such an end always passes.
 */
const mayCount = ({ counted }: Filter, { at, isRecalled }: End) => !counted || isRecalled || at >= counted.from

/** What the history needs of the log. */
export type Log = Pick<LogContext, 'keys' | 'sleep' | 'abandoned'> & {
  readonly position: Pick<LogContext['position'], 'index'>
}

export interface RecorderOptions {
  readonly log: Log
  /** Separate lanes, so that the log does not wait for the history, nor a search for a write. */
  readonly lanes: { readonly write: Lane; readonly read: Lane }
  readonly fragment: number
  readonly ended: EndedList
  readonly led: LeaderView
  readonly settings: HistorySettings
  readonly clock: Clock
  readonly logger: Logger
}

export class Recorder {
  readonly #options: RecorderOptions
  readonly #slot: SlotOptions
  readonly #segments: Segments
  readonly #writer: Writer
  #found: Promise<void> | null = null
  /** The catalog has been read. */
  #isKnown = false
  #inherited = 0
  #writing: Promise<void> | null = null
  /** The delay of the next write (ms). `#timerNumber` numbers the timers, because a sooner one replaces a later one. */
  #wait = Number.POSITIVE_INFINITY
  #timerNumber = 0
  /**
   * The index of the last record that this leader has sent to the store. `#sentBefore` is its value when the last
   * segment was written.
   */
  #sent = 0
  #sentBefore = Number.POSITIVE_INFINITY
  #searching: Promise<void> = Promise.resolve()
  #searches = 0
  /** The history cannot be read, so it is left as it is. */
  #isOff = false
  #isFailing = false
  /** The segments that the last search for a text could not read. */
  readonly #unread = new WeakSet<Row>()

  constructor(options: RecorderOptions) {
    this.#options = options
    const { log, lanes, settings } = options
    this.#slot = {
      lane: lanes.write,
      sleep: (ms) => log.sleep(ms * RETRY_SLOWDOWN),
      onTrouble: (error) => this.#onTrouble(error),
      abandoned: log.abandoned
    }
    this.#segments = new Segments(this.#slot, log.keys, settings.packer)
    this.#writer = new Writer({ ...options, segments: this.#segments, lost: (...why) => this.#lost(...why) })
    if (this.#hasNews) this.collected()
  }

  get #hasNews(): boolean {
    const { ended } = this.#options
    return ended.size > 0 || !ended.omissions.isEmpty
  }

  /** To be called when a transaction was added to the list, or left out. */
  collected(): void {
    const { ended, log } = this.#options
    if (this.#isOff) return ended.clear()
    const ms = ended.weight >= COLLECT_BYTES ? SOON_MS : COLLECT_MS
    if (this.#writing || this.#wait <= ms) return
    this.#wait = ms
    const number = ++this.#timerNumber
    // This sleep ends with the leader, so that no timer keeps a closed process alive.
    void log.sleep(ms).then(() => {
      if (number === this.#timerNumber) void this.#write()
    })
  }

  /** All transactions that ended up to this record are in the store. */
  get recorded(): number {
    return this.#segments.catalog.upTo
  }

  /**
   * To be called when a record is sent to the store.
   * @param isAll everything that has ended so far is in the log up to this record
   */
  appended(index: number, isAll: boolean): void {
    this.#sent = index
    if (isAll) this.#options.ended.seal(index)
  }

  /**
   * Resolves when all transactions that ended up to this record are in the history, or with false after some seconds.
   */
  async saved(index: number, ms = SNAPSHOT_MS): Promise<boolean> {
    const { ended, clock, log } = this.#options
    const until = clock.steady() + ms
    while (ended.oldest && ended.oldest.index <= index) {
      if (log.abandoned() || clock.steady() >= until) return false
      await Promise.race([this.#write(), log.sleep(until - clock.steady())])
      await log.sleep(1)
    }
    if (ended.size === 0 && this.#hasNews)
      await Promise.race([this.#write(), log.sleep(Math.max(0, until - clock.steady()))])
    return true
  }

  #write(): Promise<void> {
    this.#writing ??= this.#writeAll().finally(() => {
      this.#writing = null
      this.#wait = Number.POSITIVE_INFINITY
      this.#timerNumber++
      if (this.#hasNews && !this.#options.log.abandoned()) this.collected()
    })
    return this.#writing
  }

  async #writeAll(): Promise<void> {
    const { log } = this.#options
    try {
      await this.#find()
      if (this.#isOff || log.abandoned()) return
      // A record that was sent later is in the log: so no other node had taken the lead when the last segment was
      // written.
      if (log.position.index > this.#sentBefore) await this.#segments.sweep()
      await this.#writer.write(log.position.index)
      this.#sentBefore = this.#sent
    } catch (error) {
      if (!(error instanceof Abandoned)) this.#turnOff(error)
    }
  }

  /** Finds the history, and forgets what is in it already. */
  #find(): Promise<void> {
    const { ended } = this.#options
    this.#found ??= this.#segments.find().then(
      () => {
        this.#isKnown = true
        this.#inherited = this.#segments.catalog.upTo
        ended.written(this.#inherited)
      },
      (error) => {
        if (!(error instanceof Abandoned)) this.#turnOff(error)
      }
    )
    return this.#found
  }

  #turnOff(error: unknown): void {
    const { fragment, logger, ended } = this.#options
    this.#isOff = true
    ended.clear()
    logger.error({ fragment, err: error }, 'the history of ended transactions is off until another node leads')
  }

  #lost(count: number, reason: string): void {
    const { fragment, logger } = this.#options
    logger.warn({ fragment, count, reason }, 'ended transactions are missing in the history')
  }

  #onTrouble(error: StorageError | null): void {
    // A stop closes the store under a slow write. The next leader repeats it from the log.
    if ((error !== null) === this.#isFailing || this.#options.log.abandoned()) return
    this.#isFailing = error !== null
    const { fragment, logger, ended } = this.#options
    if (error) logger.warn({ fragment, err: error }, 'the store does not take the history of ended transactions')
    else logger.info({ fragment, dropped: ended.dropped }, 'the store takes the history of ended transactions again')
  }

  /** The history has no transaction left that could be found. False while that is not known. */
  get isEmpty(): boolean {
    const { ended, clock, settings } = this.#options
    void this.#find()
    const since = Retention.of(clock).since(settings.ms)
    return (
      this.#isKnown && !this.#isOff && ended.size === 0 && this.#segments.catalog.rows.every(({ to }) => to < since)
    )
  }

  /** For a list of ended transactions, the newest first. */
  async list({
    filter,
    limit,
    after,
    timelines,
    withTimeouts,
    cause,
    counted,
    named,
    sampledSegments
  }: Omit<Extract<FragmentRequest, { ask: 'history' }>, 'ask'>): Promise<
    Found<ReturnType<typeof summaryIn>> & { searched?: Searched; triedPlain?: true }
  > {
    const most = Math.max(1, Math.min(limit, MAX_ITEMS))
    const period = counted && { from: 0, counted: { ...counted, begunFrom: filter.from ?? 0 } }
    const wanted = { ...filter, withTimeouts, cause, ...period }
    if (sampledSegments) return this.#sample(wanted, most, sampledSegments)
    if (timelines) return this.#search(wanted, most, after, timelineIn, { maxBytes: TIMELINE_BYTES })
    const textSearch = filter.search === undefined ? undefined : new TextSearch(filter.search, named)
    const found = await this.#search(wanted, most, after, summaryIn, { textSearch })
    if (!textSearch || this.#isOff) return found
    const { ended } = this.#options
    const unwritten = {
      periods: ended.omissions.periods,
      begins: [...ended].map(({ session }) => session.beginTime),
      hasShortened: textSearch.hasShortened
    }
    const searched = coverageOf(this.#segments.catalog, unwritten, (row) => this.#unread.has(row))
    return { ...found, searched, triedPlain: true }
  }

  async catalog(): Promise<Catalog> {
    await this.#find()
    return this.#segments.catalog
  }

  /** The last record whose transactions earlier leaders have written. */
  async inherited(): Promise<number> {
    await this.#find()
    return this.#inherited
  }

  async transaction(xid: string): Promise<TransactionDetail | null> {
    const { items, more } = await this.#search({ xid }, 1, undefined, (detail) => detail)
    // Only a complete search shows that the transaction is not there.
    if (items.length === 0 && more) throw new Error(SLOW)
    return items[0] ?? null
  }

  #search<T extends Cursor>(
    filter: Filter,
    limit: number,
    after: Cursor | undefined,
    view: (detail: TransactionDetail) => T,
    { textSearch, maxBytes = Number.POSITIVE_INFINITY }: { textSearch?: TextSearch | undefined; maxBytes?: number } = {}
  ): Promise<Found<T>> {
    const { clock } = this.#options
    return this.#serially(async (deadline) => {
      const until = deadline - (textSearch ? TEXT_MARGIN_MS : 0)
      const { recent, rest } = await this.#recent(filter, textSearch, limit, after, until)
      const reached = rest ? { ...filter, from: rest.begun + 1 } : filter
      // Without the catalog, an empty result would prove nothing.
      if ((recent.length === 0 || textSearch) && !this.#isKnown && !this.#isOff) throw new Error(SLOW)
      for (let isAgain = false; ; isAgain = true) {
        const { rows } = this.#segments.catalog
        let isGone = false
        const read = async (some: readonly Row[]) => {
          const lines = await this.#read(some, until)
          isGone ||= lines.includes(null)
          return lines
        }
        const text = textSearch && {
          search: textSearch,
          chunks: (row: Row) => this.#chunks(row, deadline, () => (isGone = true))
        }
        const result = await search({
          filter: reached,
          text,
          limit,
          after,
          until,
          clock,
          rows,
          recent,
          view,
          read,
          maxBytes
        })
        // Segments may have been merged and deleted meanwhile. Then a newer one has their transactions.
        // One merge can lead to the next, and a search for a text must not skip a segment in silence.
        if ((isAgain && !textSearch) || !isGone || rows === this.#segments.catalog.rows)
          return rest && !result.more ? { ...result, more: true, next: rest } : result
      }
    })
  }

  #sample(filter: Filter, limit: number, segments: number): Promise<Found<ReturnType<typeof timelineIn>>> {
    const { clock, ended, fragment } = this.#options
    const { from = 0, to = Number.POSITIVE_INFINITY } = filter
    return this.#serially(async (until) => {
      const unwritten = [...ended]
        .filter((one) => one.session.beginTime >= from && one.session.beginTime < to && mayCount(filter, one.end))
        .map((one) => async () => this.#writer.describe(one))
      const read = (some: readonly Row[]) => this.#read(some, until)
      const source = { rows: this.#segments.catalog.rows, read, unwritten, fragment }
      const drawn = await sample({ ...source, filter, limit, segments, until, clock, view: timelineIn })
      return { ...drawn, more: false, next: null }
    })
  }

  /** Runs one search after the other, because each may need much memory. */
  async #serially<T>(work: (until: number) => Promise<T>): Promise<T> {
    const { clock, log } = this.#options
    const until = clock.steady() + SEARCH_MS
    if (this.#searches >= MAX_SEARCHES) throw new Error(BUSY)
    this.#searches++
    const before = this.#searching
    const found = before.then(async () => {
      if (clock.steady() >= until) throw new Error(BUSY)
      await Promise.race([this.#find(), log.sleep(until - clock.steady())])
      if (log.abandoned()) throw new Abandoned()
      return work(until)
    })
    this.#searching = found.then(
      () => {},
      () => {}
    )
    try {
      return await found
    } catch (error) {
      throw error instanceof Abandoned ? new Error(AWAY) : error
    } finally {
      this.#searches--
    }
  }

  /**
   * Finds the fitting transactions that are not written yet, but only as many of the newest as an answer can hold.
   * `rest`: where the time ran out.
   */
  async #recent(
    filter: Filter,
    text: TextSearch | undefined,
    limit: number,
    after: Cursor | undefined,
    until: number
  ): Promise<{ recent: TransactionDetail[]; rest?: Cursor }> {
    const { ended, clock } = this.#options
    const found: TransactionDetail[] = []
    let looked = 0
    const latest = Math.min(after?.begun ?? Number.POSITIVE_INFINITY, filter.to ?? Number.POSITIVE_INFINITY)
    const some = [...ended].filter(
      ({ session: { xid, beginTime }, end }) =>
        namesXid(filter.xid ?? xid, xid) &&
        beginTime >= (filter.from ?? 0) &&
        beginTime <= latest &&
        mayCount(filter, end)
    )
    for (const one of some.sort((a, b) => b.session.beginTime - a.session.beginTime)) {
      const { beginTime } = one.session
      if (found.length > limit && beginTime < found.at(-1)!.begun) break
      if (looked > 0 && beginTime < some[looked - 1]!.session.beginTime && clock.steady() >= until)
        return { recent: found, rest: cursorAt(beginTime) }
      const detail = await this.#writer.describe(one)
      const hit = text ? text.find(detail) : detail
      if (hit && fits(filter, after, hit)) found.push(hit)
      if (++looked % SLICE === 0) await new Promise<void>((resolve) => clock.defer(resolve))
    }
    return { recent: found }
  }

  async #read(rows: readonly Row[], until: number): Promise<(Buffer | null)[]> {
    const values = await this.#values(rows, until)
    return Promise.all(values.map((value) => linesIn(value, this.#options.settings.packer)))
  }

  async *#chunks(row: Row, until: number, onLost: () => void): AsyncGenerator<Buffer> {
    const [value = null] = await this.#values([row], until)
    this.#unread.delete(row)
    yield* chunksIn(value, this.#options.settings.packer, () => {
      this.#unread.add(row)
      onLost()
    })
  }

  #values(rows: readonly Row[], until: number): Promise<(Buffer | null)[]> {
    const { lanes, clock, log } = this.#options
    const numbers = rows.map(({ n }) => n)
    // A store that does not answer must not hold up all later searches.
    const abandoned = () => log.abandoned() || clock.steady() >= until + LATE_MS
    return this.#segments.read(numbers, { ...this.#slot, lane: lanes.read, abandoned })
  }
}
