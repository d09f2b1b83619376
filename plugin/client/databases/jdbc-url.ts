// Names the database of a pool, without its login.
import { formatAddress } from '../../../tc-core/base/address.ts'
import { mysqlPoolOf } from './mysql.ts'
import type { Pool as MysqlPool } from './mysql-driver.ts'

/** The resource id that a Java service would give the database of this pool. */
export function jdbcUrlOf(pool: object): string {
  const inner = mysqlPoolOf(pool) as MysqlPool | undefined
  // A client of pg that is not connected knows the address, whether it is in a URL, the options or the environment.
  const { Client, options } = pool as { Client: new (options: object) => Record<string, string>; options: object }
  const { host = '', port, database = '' } = inner ? inner.config.connectionConfig : new Client(options)
  return `jdbc:${inner ? 'mysql' : 'postgresql'}://${formatAddress({ host, port: Number(port) })}/${database}`
}
