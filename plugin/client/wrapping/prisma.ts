// Keeps Prisma's queries in the right transaction. Prisma collects the queries of one tick, and sends them all in the
// context of the first, so they would join the transaction of another request.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import { SeataError, type SeataErrorCode } from '../common/errors.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'

export interface PrismaExtension {
  readonly name: string
  readonly query: { $allOperations<A, R>(call: { args: A; query(args: A): PromiseLike<R> }): Promise<R> }
}

/** What Prisma's adapter passes to `query`. */
interface Query {
  readonly text?: string
  readonly rowMode?: string
  readonly types?: { getTypeParser?(oid: number, format: string): (text: string) => unknown }
}

/** Prisma sends these for `$transaction`, which no extension sees. */
const CONTROL = /^(BEGIN|COMMIT|ROLLBACK|SAVEPOINT|RELEASE|SET TRANSACTION)\b/
const TIMESTAMP = 1114

export class Prisma {
  readonly #transactions: Transactions
  /** The next tick of each global transaction. Its queries share that tick, so Prisma can still combine them. */
  readonly #ticks = new Map<unknown, Promise<unknown>>()
  /** Marks the queries of an extended client. `$extends` leaves the original client as it is, and usable. */
  readonly #isExtended = new AsyncLocalStorage<true>()

  constructor(transactions: Transactions) {
    this.#transactions = transactions
  }

  extension(): PrismaExtension {
    return {
      name: 'fastify-seata',
      query: {
        $allOperations: ({ args, query }) =>
          this.#ownTick().then(() => this.#isExtended.run(true, async () => await query(args)))
      }
    }
  }

  /**
   * The error for a query that Prisma sends in a transaction without our extension. Prisma batches the queries of
   * concurrent requests, so such a query may belong to another request's transaction.
   */
  refusalOf(query: unknown, code: SeataErrorCode): SeataError | undefined {
    if (this.#isExtended.getStore() || !isFromPrisma(query as Query)) return undefined
    const transaction = this.#caller
    if (!transaction || CONTROL.test(String((query as Query).text))) return undefined
    const error = new SeataError(
      code,
      'Prisma would mix the queries of concurrent transactions: use only the client that prisma.$extends(seata.prismaExtension()) returns',
      { xid: transaction.xid || undefined }
    )
    // Code that catches all errors must not commit without the query.
    if (!transaction.isEnded) transaction.markFailed(error)
    return error
  }

  get #caller(): ManagedTransaction | undefined {
    const { lockCheck, transaction = lockCheck } = this.#transactions.place()
    return transaction
  }

  #ownTick(): Promise<unknown> {
    const transaction = this.#caller
    const tick = this.#ticks.get(transaction) ?? setImmediate().then(() => this.#ticks.delete(transaction))
    this.#ticks.set(transaction, tick)
    return tick
  }
}

/**
 * Prisma's adapter does not name itself. But each of its queries brings a parser that spells a timestamp in a way of its
 * own, which unlike a name in the call stack also survives a bundler.
 */
function isFromPrisma(query: Query | undefined): boolean {
  if (query?.rowMode !== 'array' || !query.types?.getTypeParser) return false
  try {
    return query.types.getTypeParser(TIMESTAMP, 'text')('2000-01-01 00:00:00') === '2000-01-01T00:00:00+00:00'
  } catch {
    // The application's own parser need not know this type.
    return false
  }
}
