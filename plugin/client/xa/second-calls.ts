// Warns of routes that are called after an earlier call of their transaction has written. They cannot see that write.
import type { Logger } from '../../../tc-core/base/logger.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'

export class SecondCalls {
  readonly #log: Logger
  readonly #resourceId: string
  /** By XID: the first call that has written, until its branch is finished. */
  readonly #writers = new Map<string, ManagedTransaction>()
  readonly #warned = new Set<string | undefined>()

  constructor(log: Logger, resourceId: string) {
    this.#log = log
    this.#resourceId = resourceId
  }

  noteStatement(call: ManagedTransaction, writes: boolean): void {
    const { xid, route, isLauncher } = call
    if (isLauncher) return
    const writer = this.#writers.get(xid)
    if (!writer && writes) this.#writers.set(xid, call)
    if (!writer || writer === call || this.#warned.has(route)) return
    this.#warned.add(route)
    this.#log.warn(
      { xid, route, earlierRoute: writer.route, resourceId: this.#resourceId },
      `${route ?? 'seata.join'} is a second call in its transaction, and does not see what the first call has written: let one call do all the work on the same rows`
    )
  }

  forget(call: ManagedTransaction): void {
    if (this.#writers.get(call.xid) === call) this.#writers.delete(call.xid)
  }
}
