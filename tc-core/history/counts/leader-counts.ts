// Counts every transaction that a leader ends. This is on the path of each transaction, so it usually allocates
// nothing.

import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import type { Takeover } from '../../core/inspect/events.ts'
import { measured } from '../../core/inspect/measured.ts'
import { stuckSince } from '../../core/inspect/summary.ts'
import type { Branch, Session } from '../../core/model/global-session.ts'
import { isUnconfirmed } from '../../core/step/logged-notes.ts'
import { MemoryCounts } from '../../counts/memory-counts.ts'
import { type CountQuery, type CountReport, reportOf } from '../../counts/report.ts'
import { addService, countIn, outcomeOf, type Tally } from '../../counts/tally.ts'
import { wasGivenUp } from '../../operator/given-up.ts'
import type { Storage } from '../../storage/common/port.ts'
import { type CountedNames, noteLongest } from '../../telemetry/counted-names.ts'
import { SLOW_MS } from '../../telemetry/sampling.ts'
import type { EarlierEnds } from '../ended.ts'
import type { ExampleOf } from '../fragment-history.ts'
import type { Log } from '../recorder.ts'
import type { HistorySettings } from '../settings.ts'
import { LAST_WRITE_MS, StoredCounts } from './stored-counts.ts'
import { countedAt, serviceIn, type Untimed, untimedLines } from './untimed.ts'

export interface LeaderCountsOptions {
  /** Without a history, the counts stay in memory. */
  readonly historySettings?: HistorySettings | undefined
  readonly fragment: number
  readonly storage: Pick<Storage, 'lane'>
  readonly clock: Clock
  readonly logger: Logger
  /** How many transactions had begun when this node took the lead. */
  readonly inherited: number
}

const MAX_CLIENTS = 2_000

export class LeaderCounts {
  readonly #counts: StoredCounts | MemoryCounts
  readonly #stored: StoredCounts | undefined
  readonly #clock: Clock
  readonly #takeover: Takeover
  #finished: Promise<void> | undefined
  readonly #names: CountedNames
  /** A cache of the application's name for each client id. */
  readonly #applications = new Map<string, string>()

  constructor(names: CountedNames, log: Log, options: LeaderCountsOptions, earlier?: EarlierEnds) {
    const { historySettings: settings, storage, fragment, clock } = options
    this.#names = names
    this.#clock = clock
    this.#takeover = { since: clock.now(), inherited: options.inherited }
    this.#stored =
      settings && new StoredCounts({ ...options, settings, log, earlier, lane: storage.lane(String(fragment)) })
    this.#counts = this.#stored ?? new MemoryCounts(clock)
  }

  /** @param live the transactions that have not ended. Stuck rollbacks count already */
  async report(query: CountQuery, live = (): Iterable<Session> => []): Promise<CountReport> {
    let lines: string[] = []
    const report = await this.#counts.report(query, () => {
      const stuck: Untimed[] = []
      for (const session of live())
        if (session.isRollback && stuckSince(session)) stuck.push({ session, outcome: 'rolled-back', at: 0 })
      return (lines = untimedLines(stuck))
    })
    const { names } = await reportOf(lines, query, this.#clock)
    return { ...report, stuckRollbacks: names.reduce((sum, { count }) => sum + count, 0) }
  }

  /** The store has no counts that must be kept. */
  get haveExpired(): boolean {
    return this.#stored?.haveExpired ?? true
  }

  /** See Recorder.appended. */
  appended(index: number, isAll: boolean): void {
    this.#stored?.appended(index, isAll)
  }

  /** The leader is about to end in order: begins to write its last counts. */
  finish(): void {
    this.#finished ??= this.#stored?.finish()
  }

  /** Waits for the last counts, at most `ms`. */
  async close(ms: number): Promise<void> {
    if (this.#finished) await withDeadline(this.#clock, Math.min(ms, LAST_WRITE_MS), this.#finished)
    this.#stored?.close()
  }

  ended(session: Session, status: number): ExampleOf {
    const now = this.#clock.now()
    const { applicationId, transactionName, beginTime, xid, branches, notes } = session
    const ms = measured(this.#takeover, session, status, now)
    const series = this.#names.count(applicationId, transactionName, outcomeOf(status), ms, now)
    const tally = this.#counts.tallyOf(series, now, countedAt(session, series.outcome, now))
    this.#addServices(tally, branches)
    if (notes?.done) this.#addServices(tally, notes.done)
    if (ms === null) {
      tally.count++
      return null
    }
    const givenUp = notes !== null && notes.list.length > 0 && wasGivenUp(notes.list)
    if (!countIn(tally, ms, beginTime, xid, givenUp, isUnconfirmed(session)) || ms < SLOW_MS) return null
    return noteLongest(series, ms) ? 'hour' : 'minute'
  }

  #addServices(tally: Tally, branches: readonly Branch[]): void {
    for (const { clientId } of branches) {
      let application = this.#applications.get(clientId)
      if (application === undefined) {
        if (this.#applications.size >= MAX_CLIENTS) this.#applications.clear()
        application = serviceIn(clientId)
        this.#applications.set(clientId, application)
      }
      addService(tally, application)
    }
  }
}
