// For names without a number: notices when transactions of one application and name fight for a row, and limits them
// for as long as that helps.
import { every } from '../base/runtime.ts'
import type { AnyMessage, MessageOf } from '../base/schema.ts'
import type { LinkRequest } from '../link/contract.ts'
import type { BeginLimit, RowName } from '../operator/operator.ts'
import { BranchRegister, GlobalBegin, GlobalLockQuery, GlobalRollback } from '../wire/messages/index.ts'
import { shownResource } from '../wire/shown-resource.ts'
import { Baseline, MAX_BASELINE_MS } from './baseline.ts'
import type { Host, Result } from './host.ts'
import { Limit } from './limit.ts'
import { type Branch, figuresOf, type Outcome, Run } from './run.ts'
import { MAX_WAITERS, TICK_MS, waiterFor } from './waiter.ts'

/** Clients wait 20 s or more for an answer, and a gateway tries for 5 s to find a leader (ms). */
export const MAX_WAIT_MS = 3_000
/**
 * Java's client also checks the transaction's timeout itself, from before the begin. So a wait takes at most this share
 * of it.
 */
const MAX_TIMEOUT_SHARE = 0.25
/** Transactions are watched only after this many conflicts, and until there has been none for WATCH_MS. */
const WATCH_CONFLICTS = 8
const WATCH_MS = 2_000
/** What is watched at most. */
const MAX_KINDS = 256
const MAX_RUNS = 16_384
const MAX_NAME_LENGTH = 1_024

interface Names {
  readonly application: string
  readonly name: string
}

/** The transactions of one application and name, after one of them was refused a row. */
interface Kind extends Names {
  baseline: Baseline
  limit: Limit | null
  /** The kind's last limit, during the pause that follows it. */
  lifted: Limit | null
  endedAt: number
}

interface Watched extends Names {
  /** The key of the transaction's kind. */
  readonly key: string
  readonly run: Run
}

export class HotRows {
  readonly #host: Host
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

  constructor(isListed: (name: string) => boolean, host: Host) {
    this.#isListed = isListed
    this.#host = host
  }

  /** While this is false, only conflicts need to be reported. */
  get isWatching(): boolean {
    return this.#conflicts >= WATCH_CONFLICTS
  }

  /** True: the begin is held here, and the caller must not execute it. */
  holds(request: LinkRequest, begin: MessageOf<typeof GlobalBegin>): boolean {
    if (!this.isWatching) return false
    const now = this.#host.clock.steady()
    if (this.#limits.size > 0 || now - this.#conflictAt <= WATCH_MS) return this.#begin(request, begin, now)
    this.#conflicts = 0
    this.#watched.clear()
    return false
  }

  answered(request: LinkRequest, message: AnyMessage, result: Result, isRefused: boolean): void {
    if (isRefused) {
      const now = this.#host.clock.steady()
      this.#conflicts = this.isWatching || now - this.#conflictAt <= WATCH_MS ? this.#conflicts + 1 : 1
      this.#conflictAt = now
    }
    if (!this.isWatching) return
    const { type, xid } = message as AnyMessage & { xid: string }
    if (type === GlobalBegin.code) this.#begun(request, result.xid)
    else if (type === GlobalRollback.code)
      this.ended(xid, this.#watched.get(xid)?.run.isBlocked ? 'failed' : 'rolled-back')
    else if (type === BranchRegister.code || type === GlobalLockQuery.code)
      this.#asked(xid, message as AnyMessage & Branch, isRefused)
  }

  #asked(xid: string, branch: AnyMessage & Branch, isRefused: boolean): void {
    const watched = this.#watched.get(xid)
    watched?.run.asked(branch, isRefused)
    if (watched && !isRefused && branch.type === BranchRegister.code)
      this.#kinds.get(watched.key)?.limit?.granted(watched.run, this.#host.clock.steady())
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
      const run = new Run(this.#host.clock.steady())
      this.#beginning.set(request, { key, application, name, run })
      limit?.queue.running.add(run)
    }
    limit?.advance(now)
    if (!limit || limit.queue.hasRoom) {
      start()
      return false
    }
    const row = nameOf(kind!.baseline.hottest)
    const waiter = waiterFor(request, this.#host, {
      since: now,
      until: now + Math.min(MAX_WAIT_MS, MAX_TIMEOUT_SHARE * timeout),
      cause: { limit: limit.size, row },
      refusal: ['SEATA_HOT_ROW', row],
      start
    })
    const waiting = [...this.#limits.values()].reduce((sum, { queue }) => sum + queue.waiters.length, 0)
    if (waiting < MAX_WAITERS) limit.queue.add(waiter)
    else limit.overflow(waiter)
    return true
  }

  #begun(request: LinkRequest, xid: string | undefined): void {
    const watched = this.#beginning.get(request)
    if (!watched || !xid) return
    this.#beginning.delete(request)
    this.#watched.set(xid, watched)
    if (this.#watched.size > MAX_RUNS) this.#watched.delete(this.#watched.keys().next().value!)
  }

  ended(xid: string, outcome: Outcome): void {
    const watched = this.#watched.get(xid)
    if (!watched) return
    this.#watched.delete(xid)
    const { key, run } = watched
    const now = this.#host.clock.steady()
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
    const { clock, logger } = this.#host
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
    const now = this.#host.clock.steady()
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
      this.#host.logger.info(fields, 'the limit for a hot row is lifted')
    }
    for (const waiter of limit.queue.waiters.splice(0)) waiter.admit()
  }

  /** The kinds of transactions that are limited now, and why. */
  get limits(): BeginLimit[] {
    return [...this.#kinds.values()].flatMap(({ application, name, baseline, limit }) => {
      if (!limit) return []
      const before = figuresOf(limit.rateBefore, limit.failedShareBefore)
      const after = figuresOf(limit.total.rate, limit.total.failedShare)
      return {
        application,
        name,
        row: rowOf(baseline.hottest),
        limit: limit.size,
        waiting: limit.queue.waiters.length,
        before,
        after
      }
    })
  }

  stop(): void {
    this.#stopTicks?.()
    for (const { queue } of this.#limits.values()) queue.giveBack()
  }
}

function rowOf(json: string): RowName {
  const [resource, table, key] = JSON.parse(json) as [string, string, string]
  return { resource: shownResource(resource), table, key }
}

function nameOf(json: string): string {
  const { table, key } = rowOf(json)
  return `${table}:${key}`
}
