// Lets begins wait while transactions of their application and name fight for one row. Otherwise they queue up in the database, the undo of a rollback
// queues up behind them, and each of them fails in turn. Nothing here is replicated, and no safety rule depends on it.
import { Writer } from '../base/bytes.ts'
import type { Logger } from '../base/logger.ts'
import { type Clock, every } from '../base/runtime.ts'
import type { AnyMessage, MessageOf } from '../base/schema.ts'
import { nameMatcher } from '../base/transaction-names.ts'
import type { BeginWait, LinkRequest } from '../link/contract.ts'
import type { BeginLimit, RowName } from '../link/operator.ts'
import { shownResource } from '../link/shown-resource.ts'
import { failedResult } from '../wire/failed-result.ts'
import { exceptionName, ResultCode } from '../wire/messages/codes.ts'
import {
  BranchRegister,
  GlobalBegin,
  GlobalCommit,
  GlobalLockQuery,
  GlobalRollback,
  writeBody
} from '../wire/messages/index.ts'
import { Baseline, MAX_BASELINE_MS } from './baseline.ts'
import { Limit, type Waiter } from './limit.ts'
import type { LoadControlMetrics } from './metrics.ts'
import { type Branch, type Outcome, Run } from './run.ts'

/** Clients wait 20 s or more for an answer, and a gateway tries for 5 s to find a leader (ms). */
export const MAX_WAIT_MS = 3_000
/** Java's client also checks the transaction's timeout itself, from before the begin. So a wait takes at most this share of it. */
const MAX_TIMEOUT_SHARE = 0.25
/** Well below the default of `maxWaiting`, so that other transactions can begin. */
export const MAX_WAITERS = 1_024
/** Transactions are only watched after so many conflicts, and until there has been none for this time (ms). */
const WATCH_CONFLICTS = 8
const WATCH_MS = 2_000
/** What is watched at most. */
const MAX_KINDS = 256
const MAX_RUNS = 16_384
const MAX_NAME_LENGTH = 1_024
const TICK_MS = 25

export interface LoadControlOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: LoadControlMetrics | undefined
  /** Executes a begin that has waited. */
  execute(begin: LinkRequest): void
  /** For traces: a wait has just ended. */
  waited(begin: LinkRequest, wait: BeginWait): void
}

/** Any result, as far as it matters here. */
interface Result extends AnyMessage {
  readonly resultCode?: number
  readonly transactionExceptionCode?: number
  readonly lockable?: boolean
  readonly xid?: string
}

interface Names {
  readonly application: string
  readonly name: string
}

/** The transactions of one application and name, after one of them was refused a row. */
interface Kind extends Names {
  baseline: Baseline
  limit: Limit | null
  /** Its last limit, during the pause that follows it. */
  lifted: Limit | null
  endedAt: number
}

interface Watched extends Names {
  /** Of its kind. */
  readonly key: string
  readonly run: Run
}

export class LoadControl {
  readonly #options: LoadControlOptions
  readonly #isListed: (name: string) => boolean
  readonly #kinds = new Map<string, Kind>()
  /** By row: kinds with the same hot row share a limit. */
  readonly #limits = new Map<string, Limit>()
  readonly #beginning = new WeakMap<LinkRequest, Watched>()
  /** By XID, the oldest first. */
  readonly #watched = new Map<string, Watched>()
  #conflicts = 0
  #conflictAt = 0
  #stopTicks: (() => void) | null = null
  #isStopped = false

  /** For a list of transaction names. Null if it is empty. */
  static of(names: string, options: LoadControlOptions): LoadControl | null {
    return names === '' ? null : new LoadControl(names, options)
  }

  constructor(names: string, options: LoadControlOptions) {
    this.#isListed = nameMatcher(names)
    this.#options = options
    options.metrics?.sources.add(this)
  }

  /** While this is false, only conflicts need to be reported. */
  get isWatching(): boolean {
    return this.#conflicts >= WATCH_CONFLICTS
  }

  /** Sees a request before it is executed. True: it is a begin that has been taken over. */
  holds(request: LinkRequest, message: AnyMessage): boolean {
    if (!this.isWatching) return false
    // A commit frees its rows at once, so the next begin can share its record.
    if (message.type === GlobalCommit.code) this.#ended((message as MessageOf<typeof GlobalCommit>).xid, 'committed')
    if (message.type !== GlobalBegin.code) return false
    const now = this.#options.clock.steady()
    if (this.#limits.size > 0 || now - this.#conflictAt <= WATCH_MS)
      return this.#begin(request, message as MessageOf<typeof GlobalBegin>, now)
    this.#conflicts = 0
    this.#watched.clear()
    return false
  }

  /** @param version of whoever has numbered the result's exception */
  answered(request: LinkRequest, message: AnyMessage, result: Result, version: number): void {
    const isRefused = isConflict(result, version)
    if (isRefused && !this.#isStopped) {
      const now = this.#options.clock.steady()
      this.#conflicts = this.isWatching || now - this.#conflictAt <= WATCH_MS ? this.#conflicts + 1 : 1
      this.#conflictAt = now
    }
    if (!this.isWatching) return
    const { type, xid } = message as AnyMessage & { xid: string }
    if (type === GlobalBegin.code) this.#begun(request, result.xid)
    else if (type === GlobalRollback.code)
      this.#ended(xid, this.#watched.get(xid)?.run.isBlocked ? 'failed' : 'rolled-back')
    else if (type === BranchRegister.code || type === GlobalLockQuery.code)
      this.#asked(xid, message as AnyMessage & Branch, isRefused)
  }

  #asked(xid: string, branch: AnyMessage & Branch, isRefused: boolean): void {
    const watched = this.#watched.get(xid)
    watched?.run.asked(branch, isRefused)
    if (watched && !isRefused && branch.type === BranchRegister.code)
      this.#kinds.get(watched.key)?.limit?.granted(watched.run, this.#options.clock.steady())
  }

  #begin(
    request: LinkRequest,
    { transactionName: name, timeout }: MessageOf<typeof GlobalBegin>,
    now: number
  ): boolean {
    const application = request.client.applicationId
    if (application.length + name.length > MAX_NAME_LENGTH || !this.#isListed(name)) return false
    const key = `${application.length} ${application}${name}`
    const kind = this.#kinds.get(key)
    // The transaction of a repeated begin may be running already.
    const limit = request.mayWait && !request.isRetry ? kind?.limit : null
    const start = () => {
      const run = new Run(this.#options.clock.steady())
      this.#beginning.set(request, { key, application, name, run })
      limit?.running.add(run)
    }
    limit?.advance(now)
    if (!limit || limit.hasRoom) {
      start()
      return false
    }
    request.keep()
    const waiter = this.#waiter(request, kind!, Math.min(MAX_WAIT_MS, MAX_TIMEOUT_SHARE * timeout), start)
    const waiting = [...this.#limits.values()].reduce((sum, { waiters }) => sum + waiters.length, 0)
    if (waiting < MAX_WAITERS) limit.waiters.push(waiter)
    else limit.overflow(waiter)
    return true
  }

  #waiter(request: LinkRequest, { limit, baseline }: Kind, patience: number, start: () => void): Waiter {
    const { clock, metrics, execute, waited } = this.#options
    const since = clock.steady()
    const end = (outcome: 'admitted' | 'refused') => {
      const wait = { ms: clock.steady() - since, limit: limit!.size, row: nameOf(baseline.hottest) }
      metrics?.waits.add(outcome, wait.ms / 1000)
      waited(request, wait)
    }
    const giveBack = () => request.refuse('unavailable')
    return {
      since,
      until: since + patience,
      giveBack,
      admit() {
        if (request.isAbandoned) return giveBack()
        end('admitted')
        start()
        execute(request)
      },
      fail() {
        end('refused')
        const w = new Writer(256)
        const details = [nameOf(baseline.hottest)]
        writeBody(w, failedResult(GlobalBegin.code, request.client.version, 'SEATA_HOT_ROW', details), request.dialect)
        request.answer(w.written)
      }
    }
  }

  #begun(request: LinkRequest, xid: string | undefined): void {
    const watched = this.#beginning.get(request)
    if (!watched || !xid) return
    this.#beginning.delete(request)
    this.#watched.set(xid, watched)
    if (this.#watched.size > MAX_RUNS) this.#watched.delete(this.#watched.keys().next().value!)
  }

  #ended(xid: string, outcome: Outcome): void {
    const watched = this.#watched.get(xid)
    if (!watched) return
    this.#watched.delete(xid)
    const { key, run } = watched
    const now = this.#options.clock.steady()
    const kind = this.#kinds.get(key)
    if (!kind) return run.refused ? this.#addKind(watched, now) : undefined
    const isStale = now - kind.endedAt > WATCH_MS || kind.lifted !== null
    kind.lifted?.endedInPause(outcome, now)
    if (kind.lifted && now > kind.lifted.pausedUntil) kind.lifted = null
    kind.endedAt = now
    if (kind.limit) {
      kind.limit.advance(now)
      kind.limit.ended(run, outcome)
    } else if (isStale) kind.baseline = new Baseline(now)
    else {
      const verdict = kind.baseline.ended(run, outcome, now)
      if (verdict === 'calm') this.#kinds.delete(key)
      if (verdict === 'hot') this.#impose(key, kind, now)
    }
  }

  #addKind({ key, application, name }: Watched, now: number): void {
    for (const [other, { limit, endedAt, lifted }] of this.#kinds)
      if (!limit && now > Math.max(endedAt + MAX_BASELINE_MS, lifted?.pausedUntil ?? 0)) this.#kinds.delete(other)
    if (this.#kinds.size < MAX_KINDS)
      this.#kinds.set(key, {
        application,
        name,
        baseline: new Baseline(now),
        limit: null,
        lifted: null,
        endedAt: now
      })
  }

  #impose(key: string, kind: Kind, now: number): void {
    const { clock, logger } = this.#options
    const { application, name, baseline } = kind
    kind.limit = this.#limits.get(baseline.hottest) ?? new Limit(now)
    kind.limit.add(
      baseline,
      [...this.#watched.values()].flatMap((one) => (one.key === key ? one.run : []))
    )
    this.#limits.set(baseline.hottest, kind.limit)
    this.#stopTicks ??= every(clock, TICK_MS, () => this.#tick())
    logger.info(
      { application, transactionName: name, row: nameOf(baseline.hottest) },
      'a row is hot: transactions take turns'
    )
  }

  #tick(): void {
    const now = this.#options.clock.steady()
    for (const [row, limit] of this.#limits) {
      limit.advance(now)
      limit.tick()
      if (limit.whyLifted !== '') this.#lift(row, limit)
    }
    if (this.#limits.size > 0) return
    this.#stopTicks?.()
    this.#stopTicks = null
  }

  #lift(row: string, limit: Limit): void {
    this.#limits.delete(row)
    for (const kind of this.#kinds.values()) {
      if (kind.limit !== limit) continue
      kind.limit = null
      kind.lifted = limit
      const fields = { application: kind.application, transactionName: kind.name, reason: limit.whyLifted }
      this.#options.logger.info(fields, 'the limit for a hot row is lifted')
    }
    for (const waiter of limit.waiters.splice(0)) waiter.admit()
  }

  /** Who is limited, and why. */
  get limits(): BeginLimit[] {
    const figures = (rate: number, share: number) => ({
      commitsPerSecond: Math.round(1000 * rate),
      failedPercent: Math.round(100 * share)
    })
    return [...this.#kinds.values()].flatMap(({ application, name, baseline, limit }) => {
      if (!limit) return []
      const before = figures(limit.rateBefore, limit.failedShareBefore)
      const after = figures(limit.total.rate, limit.total.failedShare)
      return {
        application,
        name,
        row: rowOf(baseline.hottest),
        limit: limit.size,
        waiting: limit.waiters.length,
        before,
        after
      }
    })
  }

  /** Gives the waiting begins back to their gateways, and holds no more. */
  stop(): void {
    this.#isStopped = true
    this.#conflicts = 0
    this.#stopTicks?.()
    this.#options.metrics?.sources.delete(this)
    for (const { waiters } of this.#limits.values()) for (const waiter of waiters.splice(0)) waiter.giveBack()
  }
}

export function isConflict({ resultCode, transactionExceptionCode = 0, lockable }: Result, version: number): boolean {
  if (resultCode !== ResultCode.Failed) return lockable === false
  return exceptionName(transactionExceptionCode, version).startsWith('LockKeyConflict')
}

function rowOf(json: string): RowName {
  const [resource, table, key] = JSON.parse(json) as [string, string, string]
  return { resource: shownResource(resource), table, key }
}

function nameOf(json: string): string {
  const { table, key } = rowOf(json)
  return `${table}:${key}`
}
