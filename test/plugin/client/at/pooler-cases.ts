// An open local transaction never waits for a second connection, which a paused or full pooler would not give it.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, type Service, send, serviceOf, valuesOf } from './harness.ts'

const CONFLICT = { code: 'SEATA_LOCK_CONFLICT' }
const SHOPS = `CREATE TABLE shop (id INT PRIMARY KEY, n INT); CREATE TABLE cart (id INT PRIMARY KEY, shop INT, FOREIGN KEY (shop) REFERENCES shop (id));
  INSERT INTO shop (id) VALUES (1), (2), (3), (4), (5), (6)`
const LEVELS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE']

function at(url: string, port: number, database?: string): string {
  const address = Object.assign(new URL(url), { port })
  return Object.assign(address, database && { pathname: database }).href
}

/** Deletes each parent row in a local transaction. The first is the first work of a client that has not been checked. */
async function deleteShops(
  t: Parameters<typeof startClient>[0],
  database: AtDatabase,
  url: string,
  during: (rest: () => Promise<void>) => Promise<void>
): Promise<void> {
  const [client, plain] = [await startClient(t, database.port), database.pool(2, url)]
  const { api, pool, commit, onConnection }: Service = serviceOf(client, client.api.at(plain), plain)
  let id = 0
  const remove = (level: string) =>
    onConnection(async (connection) => {
      await connection.query(`BEGIN ISOLATION LEVEL ${level}`)
      await during(async () => {
        await api.waitForRows(pool, 'shop', [++id])
        await connection.query(`DELETE FROM shop WHERE id = ${id}`)
        await connection.query('COMMIT')
      })
    })
  for (const level of LEVELS) {
    await commit(() => remove(level))
    // PgBouncer takes a login that a pause interrupts for a failure of the database.
    await eventually(async () => (await database.undoLogs()) === 0, 'phase two')
    await remove(level)
  }
}

atTest(
  'local transactions end while PgBouncer is paused',
  async (t, database) => {
    await database.migrate(SHOPS)
    const port = await database.server.bouncer('admin_users = postgres')
    const admin = database.pool(2, at(database.url, port, 'pgbouncer'))
    const name = new URL(database.url).pathname.slice(1)
    const isPaused = async () => (await admin.query('SHOW DATABASES')).rows.some((one: any) => one.paused === 1)
    await deleteShops(t, database, at(database.url, port), async (rest) => {
      const paused = admin.query(`PAUSE ${name}`)
      await eventually(isPaused, 'the pause')
      await Promise.all([rest(), paused])
      await admin.query(`RESUME ${name}`)
    })
    t.deepEqual(await valuesOf(database, 'shop'), [])
  },
  'postgres'
)

atTest(
  'local transactions end while they have the only connection of PgBouncer',
  async (t, database) => {
    await database.migrate(SHOPS)
    const port = await database.server.bouncer('default_pool_size = 1')
    await deleteShops(t, database, at(database.url, port), (rest) => rest())
    t.deepEqual(await valuesOf(database, 'shop'), [])
  },
  'postgres'
)

atTest(
  'no login is needed between BEGIN and COMMIT, also after the server has closed all connections',
  async (t, database) => {
    await database.migrate(SHOPS)
    let isFull = false
    const sockets = new Set<ReturnType<typeof connect>>()
    const proxy = createServer((socket) => {
      if (isFull) return socket.destroy()
      sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
      const server = connect(database.server.port, '127.0.0.1').on('error', () => socket.destroy())
      socket.pipe(server).pipe(socket)
    })
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
    t.teardown(() => void proxy.close())
    const service = await database.service({ url: at(database.url, (proxy.address() as { port: number }).port) })
    for (const socket of sockets) socket.end()
    await eventually(() => sockets.size === 0, 'the end of all connections')
    await service.commit(() =>
      service.onConnection(async (connection) => {
        await connection.query('BEGIN')
        isFull = true
        await connection.query('DELETE FROM shop WHERE id = 1')
        await connection.query('COMMIT')
        isFull = false
      })
    )
    t.is((await valuesOf(database, 'shop')).length, 5)
  },
  'mysql'
)

atTest(
  'neither a role nor an old snapshot hides a branch that needs a parent without holding a stripe',
  async (t, database) => {
    // There are more transactions than stripes.
    const ids = Array.from({ length: 33 }, (_, id) => id)
    await database.migrate(`${SHOPS}; INSERT INTO cart VALUES ${ids.map((id) => `(${id}, 1)`)};
      CREATE ROLE janitor; GRANT ALL ON shop TO janitor`)
    const service = await database.service({ lockRetries: 0 })
    const { api, pool, onConnection, transactions } = service
    const REMOVE = 'DELETE FROM shop WHERE id = 1'
    const last = await onConnection(async (early) => {
      for (const sql of ['BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT FROM shop']) await early.query(sql)
      const xids = await Promise.all(ids.map(() => transactions.requests.begin('cart', 600_000)))
      for (const id of ids) await api.join(xids[id]!, () => pool.query(`DELETE FROM cart WHERE id = ${id}`))
      const { xid: last } = (await database.sql('SELECT * FROM undo_log WHERE branch_id > 0')).find(
        ({ rollback_info }) => JSON.parse(rollback_info).needs
      )
      for (const xid of xids) if (xid !== last) await transactions.requests.commit(xid)
      await t.throwsAsync(early.query(REMOVE), CONFLICT)
      await early.query('ROLLBACK')
      return last
    })
    for (const level of LEVELS)
      await t.throwsAsync(send(service, `BEGIN ISOLATION LEVEL ${level}`, 'SET LOCAL ROLE janitor', REMOVE), CONFLICT)
    await transactions.requests.commit(last)
    await onConnection(async (connection) => {
      for (const sql of ['BEGIN ISOLATION LEVEL REPEATABLE READ', 'SET LOCAL ROLE janitor', REMOVE])
        await connection.query(sql)
      t.deepEqual((await connection.query('SELECT current_user')).rows, [{ current_user: 'janitor' }])
      await connection.query('COMMIT')
    })
  },
  'postgres'
)
