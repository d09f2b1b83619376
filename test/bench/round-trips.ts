// Prints the round trips to the database for each part of a checkout. MySQL is included if MYSQLD names its server.
import { countRoundTrips } from '../plugin/client/round-trips.ts'
import { startMariaDb, startMySql, startPostgres } from '../support/databases.ts'

const { MYSQLD } = process.env
const SERVERS = { PostgreSQL: startPostgres, MariaDB: startMariaDb, ...(MYSQLD && { MySQL: () => startMySql(MYSQLD) }) }
const table: Record<string, object> = {}
for (const [name, start] of Object.entries(SERVERS)) {
  const server = await start()
  const teardowns: (() => unknown)[] = [server.stop]
  try {
    table[name] = await countRoundTrips({ teardown: (then) => teardowns.unshift(then) }, await server.createDatabase())
  } finally {
    for (const then of teardowns) await then()
  }
}
console.table(table)
