// Keeps Prisma's queries in the right transaction. Prisma collects the queries of one tick, and sends them all in the
// context of the first, so they would join the transaction of another request.
import type { EventEmitter } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { SeataError, type SeataErrorCode } from '../common/errors.ts'
import type { Transactions } from '../transactions/transaction.ts'

export interface PrismaExtension {
  readonly name: string
  readonly query: { $allOperations<A, R>(call: { args: A; query(args: A): PromiseLike<R> }): Promise<R> }
}

export class Prisma {
  readonly #transactions: Transactions
  /** The next tick of each global transaction. Its queries share that tick, so Prisma can still combine them. */
  readonly #ticks = new Map<unknown, Promise<unknown>>()
  #isSeen = false
  #isExtended = false

  constructor(transactions: Transactions) {
    this.#transactions = transactions
  }

  extension(): PrismaExtension {
    this.#isExtended = true
    return {
      name: 'fastify-seata',
      query: { $allOperations: ({ args, query }) => this.#ownTick().then(() => query(args)) }
    }
  }

  /**
   * The method `on` for the wrapper of this pool. Prisma's adapter calls it when it connects, and gives no other sign
   * of itself.
   */
  watch(pool: EventEmitter, wrapper: () => unknown) {
    return (event: string, listener: () => void) => {
      this.#isSeen ||= /PrismaPg|adapter-pg/.test(new Error().stack ?? '')
      pool.on(event, listener)
      return wrapper()
    }
  }

  check(code: SeataErrorCode): void {
    if (this.#isSeen && !this.#isExtended)
      throw new SeataError(
        code,
        'Prisma would mix the queries of concurrent transactions: use prisma.$extends(seata.prismaExtension())'
      )
  }

  #ownTick(): Promise<unknown> {
    const { lockCheck, transaction = lockCheck } = this.#transactions.place()
    const tick = this.#ticks.get(transaction) ?? setImmediate().then(() => this.#ticks.delete(transaction))
    this.#ticks.set(transaction, tick)
    return tick
  }
}
