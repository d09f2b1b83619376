// Wraps the pools of one client, and guards their originals.
//
// A wrapped pool is a proxy of the application's pool (databases/wrap.ts), because ORMs test its class. A statement
// passes these layers:
// 1. postgres.ts or mysql.ts replaces the driver's methods that send SQL or hand out connections. It turns callbacks,
//    promises and streams into one form, a text with a `Send` function.
// 2. For a statement of `pool.query`, the `Mode` (mode.ts) makes the transaction wait for it. Then the wrapper takes a
//    connection for it.
// 3. The connection's `Loan` (loan.ts) refuses a banned write (databases/write-ban.ts), watches for refusals, and takes
//    back a connection that its borrower abandons.
// 4. The mode's `Interceptor` decides what reaches the database: at/common/connection.ts or xa/connection.ts.
//
// These rules hold for both drivers and both modes:
// - A statement belongs to the transaction of the code that sends it. Drivers call back in the context of whichever
//   request opened the socket, so every callback is bound to its caller's context.
// - A statement that concerns no global transaction `passes`: it goes to the driver at once, and unchanged.
// - Any other statement is sent later, with a copy of its arguments (databases/arguments.ts).
// - Work that comes after the end of its transaction runs outside it if that is known to have committed, and is refused
//   otherwise. A ROLLBACK or a reset of settings may still pass. While a commit is pending, `admit` lets the work
//   wait. It takes no new connection meanwhile, because the decision may need one.
// - A statement that the mode cannot follow is refused, and never sent outside the transaction. If it may have been the
//   clean-up of its session, its connection is closed at the release.
// - A connection goes back to its pool only after its intercepted statements have ended. If it is released in the
//   middle of a local transaction that belongs to a global one, the global transaction rolls back.
//
// The original pool takes no part, so a global transaction may not use it (bypass.ts).

import { mysqlPoolOf } from '../databases/mysql.ts'
import type { Pool as MysqlPool } from '../databases/mysql-driver.ts'
import { PLAIN_POOL } from '../databases/plain-pool.ts'
import { withMembers } from '../databases/wrap.ts'
import type { Transactions } from '../transactions/transaction.ts'
import { BypassGuard } from './bypass.ts'
import type { Mode } from './mode.ts'
import { checkMysqlInternals, mysqlMembers } from './mysql.ts'
import { checkPgInternals, type Pool as PgPool, pgMembers } from './postgres.ts'
import { Prisma } from './prisma.ts'

export class Wrappers {
  readonly prisma: Prisma
  readonly #transactions: Transactions
  readonly #guards: BypassGuard[] = []

  constructor(transactions: Transactions) {
    this.prisma = new Prisma(transactions)
    this.#transactions = transactions
  }

  wrap<Pool extends object>(pool: Pool, mode: Mode, name: 'at' | 'xa'): Pool {
    const inner = mysqlPoolOf(pool) as MysqlPool | undefined
    const code = name === 'at' ? 'SEATA_AT_UNAVAILABLE' : 'SEATA_XA_UNAVAILABLE'
    const refusalOf = (query: unknown) => this.prisma.refusalOf(query, code)
    const members = inner ? mysqlMembers(pool, inner, mode) : pgMembers(pool as PgPool, mode, refusalOf)
    const wrapper = withMembers(pool, { ...members, [PLAIN_POOL]: pool })
    this.#guards.unshift(new BypassGuard(inner ?? pool, inner ? 'mysql' : 'postgres', name, this.#transactions))
    return wrapper
  }

  close(): void {
    for (const guard of this.#guards) guard.close()
  }
}

/** Throws if the driver lacks something that a wrapper needs. Call it before anything is declared for the pool. */
export function checkDriver(pool: object): void {
  const inner = mysqlPoolOf(pool) as MysqlPool | undefined
  if (inner) checkMysqlInternals(inner)
  else checkPgInternals(pool)
}
