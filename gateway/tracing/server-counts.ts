// Counts the transactions that begin at Java servers through this gateway. Their outcome is what their TM is told.
import type { Clock } from '../../tc-core/base/runtime.ts'
import { MemoryCounts } from '../../tc-core/counts/memory-counts.ts'
import type { CountQuery, CountReport } from '../../tc-core/counts/report.ts'
import { addService, countIn, type Outcome, outcomeOf } from '../../tc-core/counts/tally.ts'
import type { CountedNames } from '../../tc-core/telemetry/counted-names.ts'
import { EndedAttempts } from '../../tc-core/telemetry/ended-attempts.ts'
import type { LabelTexts } from '../../tc-core/wire/labels.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { keyOf } from './unsampled.ts'

/** Most transactions end before their slot is needed. Only the others go to a map, which is far slower. */
const SLOTS = 2_048
export const MAX_SLOW = 50_000
/** After its timeout, a server needs a moment to roll a transaction back (ms). */
const GRACE_MS = 10_000
const MAX_LISTED = 200

export interface Begun {
  readonly xid: string
  readonly application: string
  readonly group: string
  readonly name: string
  readonly since: number
  readonly timeout: number
  readonly services: string[]
  /**
   * The outcome that the server has asked of the RMs, and when it last did. This is the only source if the TM has gone.
   */
  called: Outcome | null
  calledAt: number
  hasOutline: boolean
  /** The transaction's last branch was refused because of a locked row. */
  hasConflict?: boolean
  labels?: LabelTexts | undefined
  /** Why the application has rolled the transaction back. */
  reason?: string
}

export interface ServerReport extends CountReport {
  /** The oldest of the transactions whose end this gateway has not seen. */
  readonly open: readonly Begun[]
}

/** Answers that name the decision while phase two goes on. */
const DECIDED: Readonly<Record<number, Outcome | undefined>> = {
  [GlobalStatus.Committing]: 'committed',
  [GlobalStatus.AsyncCommitting]: 'committed',
  [GlobalStatus.CommitRetrying]: 'committed',
  [GlobalStatus.RollbackRetrying]: 'rolled-back',
  [GlobalStatus.TimeoutRollbackRetrying]: 'rolled-back',
  [GlobalStatus.Rollbacking]: 'rolled-back',
  [GlobalStatus.TimeoutRollbacking]: 'rolled-back'
}

export class ServerCounts {
  readonly attempts = new EndedAttempts()
  readonly #names: CountedNames | null
  readonly #clock: Pick<Clock, 'now' | 'steady' | 'defer'>
  readonly #counts: MemoryCounts
  readonly #slots = new Array<Begun | undefined>(SLOTS).fill(undefined)
  readonly #slow = new Map<string, Begun>()
  #expiredAt = 0

  /** @param names null: transactions are only remembered while they are open */
  constructor(names: CountedNames | null, clock: Pick<Clock, 'now' | 'steady' | 'defer'>) {
    this.#names = names
    this.#clock = clock
    this.#counts = new MemoryCounts(clock)
  }

  began(begun: Begun): void {
    if (Math.abs(begun.since - this.#expiredAt) >= GRACE_MS) this.#expire()
    const slot = keyOf(begun.xid) % SLOTS
    const older = this.#slots[slot]
    this.#slots[slot] = begun
    if (!older) return
    if (this.#slow.size < MAX_SLOW) this.#slow.set(older.xid, older)
    else this.#giveUp(older)
  }

  /** Undefined unless the transaction began here and is open. */
  find(xid: string): Begun | undefined {
    const begun = this.#slots[keyOf(xid) % SLOTS]
    return begun?.xid === xid ? begun : this.#slow.size > 0 ? this.#slow.get(xid) : undefined
  }

  called(xid: string, kind: 'commit' | 'rollback'): void {
    const begun = this.find(xid)
    if (!begun) return
    begun.called = kind === 'commit' ? 'committed' : 'rolled-back'
    begun.calledAt = this.#clock.now()
  }

  /** The server has answered a commit, a rollback or the report of a saga. */
  told(begun: Begun, status: number): void {
    if (status === GlobalStatus.UnKnown || status === GlobalStatus.Begin) return
    // The server forgets a transaction that has timed out.
    const seen = status === GlobalStatus.Finished ? begun.called : null
    this.#end(begun, seen ?? DECIDED[status] ?? outcomeOf(status), this.#clock.now())
  }

  #giveUp(begun: Begun): void {
    this.#end(begun, begun.called ?? 'finished', begun.called ? begun.calledAt : null)
  }

  #end(begun: Begun, outcome: Outcome, at: number | null): void {
    const { xid, application, name, since, services, timeout, hasConflict, reason } = begun
    const cause = hasConflict ? 'lock-conflicts' : at !== null && at - since >= timeout ? 'timeouts' : undefined
    const isRolledBack = outcome === 'rolled-back' || (outcome === 'finished' && at !== null && cause !== undefined)
    this.attempts.ended(application, name, isRolledBack ? { xid, cause, reason } : undefined)
    const slot = keyOf(xid) % SLOTS
    if (this.#slots[slot]?.xid === xid) this.#slots[slot] = undefined
    else this.#slow.delete(xid)
    if (!this.#names) return
    const now = this.#clock.now()
    const ms = at === null ? null : Math.max(0, Math.round(at - since))
    const tally = this.#counts.tallyOf(this.#names.count(application, name, outcome, ms, now), now)
    for (const service of services) addService(tally, service)
    if (ms === null) tally.count++
    else countIn(tally, ms, Math.floor(since), xid)
  }

  get open(): Begun[] {
    return [...this.#slow.values(), ...this.#slots.filter((begun) => begun !== undefined)]
  }

  #expire(): void {
    const now = (this.#expiredAt = this.#clock.now())
    for (const begun of this.open) if (now > begun.since + begun.timeout + GRACE_MS) this.#giveUp(begun)
  }

  async report(query: CountQuery): Promise<ServerReport> {
    this.#expire()
    const open = this.open.filter(({ called }) => !called).sort((a, b) => a.since - b.since)
    return { ...(await this.#counts.report(query)), open: open.slice(0, MAX_LISTED) }
  }
}
