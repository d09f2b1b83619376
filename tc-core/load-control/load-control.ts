// Lets transactions of one name take turns, by delaying their begins. Otherwise they queue up for a row in the
// database, the undo of a rollback queues up behind them, and each of them fails in turn. The user either sets the
// limit of a name, or leaves it to a search. Nothing here is replicated, and no safety rule depends on it.
import type { AnyMessage, MessageOf } from '../base/schema.ts'
import type { ListedNames } from '../base/transaction-names.ts'
import type { LinkRequest } from '../link/contract.ts'
import type { BeginLimit } from '../operator/operator.ts'
import { exceptionName, ResultCode } from '../wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit } from '../wire/messages/index.ts'
import { FixedLimits } from './fixed-limits.ts'
import type { Host, Result } from './host.ts'
import { HotRows } from './hot-rows.ts'

export class LoadControl {
  readonly #names: () => ListedNames
  readonly #host: Host
  readonly #fixed: FixedLimits
  readonly #hotRows: HotRows
  #isStopped = false

  /** @param names an operator may change them at any time */
  constructor(names: () => ListedNames, host: Host) {
    this.#names = names
    this.#host = host
    this.#fixed = new FixedLimits(names, host)
    this.#hotRows = new HotRows((name) => names().hasAll || names().find(name) !== undefined, host)
    host.metrics?.sources.add(this)
  }

  /** While this is false, only conflicts need to be reported. */
  get isWatching(): boolean {
    return !this.#isStopped && (this.#names().hasLimits || this.#hotRows.isWatching)
  }

  /** Whether this is the begin of a listed name. */
  isListed(message: AnyMessage): boolean {
    if (message.type !== GlobalBegin.code) return false
    return this.#names().find((message as MessageOf<typeof GlobalBegin>).transactionName) !== undefined
  }

  /**
   * Sees a request before it is executed. True: it is a begin that is held here, and the caller must not execute it.
   */
  holds(request: LinkRequest, message: AnyMessage): boolean {
    if (!this.isWatching) return false
    // A commit frees its rows at once, so the next begin can share its record.
    if (message.type === GlobalCommit.code)
      for (const part of [this.#fixed, this.#hotRows])
        part.ended((message as MessageOf<typeof GlobalCommit>).xid, 'committed')
    if (message.type !== GlobalBegin.code) return false
    const begin = message as MessageOf<typeof GlobalBegin>
    const names = this.#names()
    const name = names.find(begin.transactionName) ?? ''
    return names.limitOf(name) > 0 ? this.#fixed.holds(request, begin, name) : this.#hotRows.holds(request, begin)
  }

  /** @param version the Seata version by which the result's exception code is numbered */
  answered(request: LinkRequest, message: AnyMessage, result: Result, version: number): void {
    if (this.#isStopped || this.#names().text === '') return
    const isRefused = isConflict(result, version)
    this.#fixed.answered(request, message, result, isRefused)
    this.#hotRows.answered(request, message, result, isRefused)
  }

  /** A request ends here without having been executed. */
  dropped(request: LinkRequest): void {
    this.#fixed.begun(request)
  }

  /** The transactions that are limited now, and why. */
  get limits(): BeginLimit[] {
    return [...this.#fixed.limits, ...this.#hotRows.limits]
  }

  /** Gives the waiting begins back to their gateways, and holds no more. */
  stop(): void {
    this.#isStopped = true
    this.#host.metrics?.sources.delete(this)
    this.#fixed.stop()
    this.#hotRows.stop()
  }
}

export function isConflict({ resultCode, transactionExceptionCode = 0, lockable }: Result, version: number): boolean {
  if (resultCode !== ResultCode.Failed) return lockable === false
  return exceptionName(transactionExceptionCode, version).startsWith('LockKeyConflict')
}
