// Wraps the pools of one client, and warns when a global transaction bypasses a wrapper.
import type { EventEmitter } from 'node:events'
import { formatAddress } from '../../../tc-core/base/address.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { mysqlPoolOf } from '../databases/mysql.ts'
import type { Pool as MysqlPool } from '../databases/mysql-driver.ts'
import { PLAIN_POOL, watchUse } from '../databases/plain-pool.ts'
import { withMembers } from '../databases/wrap.ts'
import type { Transactions } from '../transactions/transaction.ts'
import type { Mode } from './mode.ts'
import { mysqlMembers } from './mysql.ts'
import { type Pool as PgPool, pgMembers } from './postgres.ts'
import { Prisma } from './prisma.ts'

export class Wrappers {
  readonly prisma: Prisma
  readonly #transactions: Transactions
  readonly #log: Logger
  readonly #unwatch: (() => void)[] = []

  constructor(transactions: Transactions, log: Logger) {
    this.prisma = new Prisma(transactions)
    this.#transactions = transactions
    this.#log = log
  }

  wrap<Pool extends object>(pool: Pool, mode: Mode, name: 'at' | 'xa', resourceId: string): Pool {
    const inner = mysqlPoolOf(pool) as MysqlPool | undefined
    const members = inner ? mysqlMembers(pool, inner, mode) : pgMembers(pool as PgPool, mode)
    const on = this.prisma.watch(pool as unknown as EventEmitter, (): unknown => wrapper)
    const wrapper = withMembers(pool, { ...members, on, [PLAIN_POOL]: pool })
    this.#unwatch.unshift(this.#warnOfUse(inner ?? pool, name, resourceId))
    return wrapper
  }

  #warnOfUse(original: object, name: string, resourceId: string): () => void {
    let hasWarned = false
    return watchUse(original, () => {
      const transaction = this.#transactions.current()
      // An action undoes its work itself.
      if (hasWarned || !transaction || transaction.isEnded || this.#transactions.isInPhaseOne) return
      hasWarned = true
      this.#log.warn(
        { xid: transaction.xid, resourceId, stack: new Error('first use').stack },
        `the original pool is used in a global transaction, and a rollback will not undo its writes: use the pool that ${name}() returns`
      )
    })
  }

  close(): void {
    for (const unwatch of this.#unwatch) unwatch()
  }
}

/** The resource id that a Java service would give the database of this pool. */
export function jdbcUrlOf(pool: object): string {
  const inner = mysqlPoolOf(pool) as MysqlPool | undefined
  // A client of pg that is not connected knows the address, whether it is in a URL, the options or the environment.
  const { Client, options } = pool as { Client: new (options: object) => Record<string, string>; options: object }
  const { host = '', port, database = '' } = inner ? inner.config.connectionConfig : new Client(options)
  return `jdbc:${inner ? 'mysql' : 'postgresql'}://${formatAddress({ host, port: Number(port) })}/${database}`
}
