// A busy shop: computed columns, plain writers, and buyers who wait for one row.
import type { ExecutionContext } from 'ava'
import { migrate, migrationSql } from '../../../../plugin/client/index.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { freePort } from '../../../support/ports.ts'
import { createService } from '../routes/service.ts'
import { type AtDatabase, atTest, longAtTest, type Service, send, valuesOf } from './harness.ts'

const CONFLICT = { code: 'SEATA_LOCK_CONFLICT' }
const STOCK = 'CREATE TABLE stock (id INT PRIMARY KEY, free INT); INSERT INTO stock VALUES (1, 10), (2, 10)'
const add = (id: number, count: number) => `UPDATE stock SET free = free + ${count} WHERE id = ${id}`
const warnings = ({ lines }: Service, part: string) => lines.filter(({ text }) => text.includes(part)).length

/** The XIDs of the requests that have met a locked row, one for each time. */
function refusalsOf({ resources }: Service): string[] {
  const xids: string[] = []
  for (const method of ['register', 'isLockable'] as const) {
    const original = resources[method].bind(resources) as (branch: any) => Promise<any>
    resources[method] = (branch) => {
      const answer = original(branch)
      answer.then(
        (result) => result === false && xids.push(branch.xid),
        () => xids.push(branch.xid)
      )
      return answer
    }
  }
  return xids
}

atTest('a merge is logged, and refused if a trigger computes from the columns of both writers', async (t, database) => {
  const compute = 'NEW.available = NEW.on_hand - NEW.reserved > 0'
  const trigger = 'CREATE TRIGGER compute BEFORE UPDATE ON item FOR EACH ROW'
  await database.sql(`CREATE TABLE item (id INT PRIMARY KEY, on_hand INT, reserved INT, views INT, available BOOLEAN); INSERT INTO item VALUES (1, 5, 3, 0, true);
    ${database.dialect === 'mysql' ? `${trigger} SET ${compute}` : `CREATE FUNCTION compute() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${compute}; RETURN NEW; END $$; ${trigger} EXECUTE FUNCTION compute()`}`)
  await migrate(database.pool(), { mode: 'at', adaptTriggers: true })
  const service = await database.service()
  const meet = (other: string) =>
    service.rollBack(() =>
      send(service, 'UPDATE item SET reserved = 4').then(() => database.sql(`UPDATE item SET ${other}`))
    )
  t.deepEqual([await meet('views = 1'), warnings(service, 'another writer')], ['rolledBack', 1])
  t.is(await meet('on_hand = 4'), 'needsOperator')
})

atTest('a locking read without a check of global locks gets one warning', async (t, database) => {
  await database.migrate(`${STOCK}; CREATE TABLE payout (id INT PRIMARY KEY)`)
  const service = await database.service()
  const READ = 'SELECT free FROM stock WHERE id = 1 FOR UPDATE'
  await service.commit(() => send(service, "SELECT 'for update'", 'BEGIN', READ, add(1, 1), 'COMMIT'))
  await service.commit(() =>
    service.onConnection(async (connection) => {
      for (const sql of ['BEGIN', READ]) await connection.query(sql)
      await service.api.waitForRows(service.pool, 'stock', [1])
      await connection.query('COMMIT')
    })
  )
  t.is(warnings(service, 'locking read'), 0)
  for (const id of [1, 2])
    await service.commit(() => send(service, 'BEGIN', READ, `INSERT INTO payout VALUES (${id})`, 'COMMIT'))
  t.is(warnings(service, 'locking read'), 1)
})

const restockFunction = ({ dialect }: AtDatabase) =>
  dialect === 'mysql'
    ? `CREATE FUNCTION restock() RETURNS INT BEGIN ${add(1, 1)}; RETURN 1; END`
    : `CREATE FUNCTION restock() RETURNS INT LANGUAGE sql AS '${add(1, 1)} RETURNING 1'`

atTest('outside transactions, no kind of write gets past an undecided row', async (t, database) => {
  await database.migrate(`${STOCK}; ${restockFunction(database)}`)
  const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0 })]
  const writes = [
    () => writer.pool.query(`/* restock */ ${add(1, 1)}`),
    () => writer.pool.query(add(1, 0)),
    () => writer.pool.query('SELECT restock()'),
    () => writer.api.respectLocks(() => writer.pool.query(add(1, 1))),
    () => send(writer, add(1, 1)),
    () => send(writer, 'BEGIN', add(1, 1), 'COMMIT'),
    () =>
      writer.api
        .transaction({}, (transaction) => Promise.all([transaction.commit(), writer.pool.query(add(1, 1))]))
        .catch(({ cause }) => Promise.reject(cause))
  ]
  const outcome = await holder.rollBack(async () => {
    await holder.pool.query(add(1, -1))
    for (const write of writes) await t.throwsAsync(write, CONFLICT, String(write))
    await writer.pool.query(add(2, 5))
    await t.throwsAsync(writer.pool.query('BEGIN'), { code: 'SEATA_STATEMENT_UNSUPPORTED' })
  })
  for (const write of writes) await write()
  t.deepEqual(
    [outcome, await valuesOf(database, 'stock'), await database.undoLogs()],
    [
      'rolledBack',
      [
        [1, 16],
        [2, 15]
      ],
      0
    ]
  )
})

atTest('outside transactions, migrations and tables without triggers work as on a plain pool', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  await send(service, 'BEGIN', add(1, 1), 'CREATE TABLE visit (n INT)', 'INSERT INTO visit VALUES (1)', 'COMMIT')
  await send(
    service,
    'TRUNCATE visit',
    'INSERT INTO visit VALUES (2)',
    'START TRANSACTION READ ONLY',
    'SELECT 1',
    'COMMIT'
  )
  await send(service, 'BEGIN', add(1, 1), 'ROLLBACK', 'ALTER TABLE stock ADD note INT', add(2, 2))
  t.deepEqual(
    [await valuesOf(database, 'visit'), await valuesOf(database, 'stock')],
    [
      [[2]],
      [
        [1, 11, null],
        [2, 12, null]
      ]
    ]
  )
})

atTest('outside transactions, a write between ALTER TABLE and migrate does not get past a row', async (t, database) => {
  await database.migrate(`${STOCK}; ${restockFunction(database)}`)
  const [holder, writer] = [await database.service(), await database.service({ lockRetries: 0 })]
  const outcome = await holder.rollBack(async () => {
    await holder.pool.query(add(1, -1))
    await database.sql('ALTER TABLE stock ADD note INT')
    await t.throwsAsync(writer.pool.query('SELECT restock()'), CONFLICT)
    for (const sql of await migrationSql(holder.plain, { mode: 'at' })) {
      await t.throwsAsync(writer.pool.query(add(1, 5)), CONFLICT, sql)
      await holder.transactions.outside(() => holder.plain.query(sql))
    }
  })
  await database.sql('ALTER TABLE stock ADD color INT')
  await writer.pool.query(add(1, 5))
  t.deepEqual([outcome, (await valuesOf(database, 'stock'))[0]], ['rolledBack', [1, 15, null, null]])
})

atTest('without a coordinator, writes fail and reads go on', async (t, database) => {
  await database.migrate(STOCK)
  const { api } = await startClient(t, await freePort(), { failFast: false, connectTimeout: 20 })
  const plain = database.pool(1)
  const pool = api.at(plain)
  for (const _ of [1, 2, 3]) await t.throwsAsync(pool.query(add(1, 1)), { code: 'SEATA_UNAVAILABLE' })
  await pool.query('SELECT count(*), sqrt(4) FROM stock')
  t.deepEqual((await valuesOf(database, 'stock'))[0], [1, 10])
})

atTest('outside transactions, handlers do not wait for the rows of their own transaction', async (t, database) => {
  await database.sql(STOCK)
  await migrate(database.pool(), { mode: 'at' })
  const { api, pool, rollBack } = await database.service({ lockRetries: 0 })
  const step = api.step('step', {
    fence: pool,
    effects: 'external',
    nested: 'outside',
    run: () => pool.query(add(1, 5)),
    compensate: () => pool.query(add(1, -5))
  })
  t.is(await rollBack(() => pool.query(add(1, -1)).then(() => step())), 'rolledBack')
  t.deepEqual((await valuesOf(database, 'stock'))[0], [1, 10])
})

atTest('a write that a view hides in a query is still undone', async (t, database) => {
  await database.migrate(`${STOCK}; ${restockFunction(database)}; CREATE VIEW hidden AS SELECT restock() AS n`)
  const { pool, rollBack } = await database.service({ size: 1 })
  await rollBack(async () => {
    for (const sql of ['SELECT * FROM hidden', 'SELECT 1', add(1, 1)]) await pool.query(sql)
    t.deepEqual((await valuesOf(database, 'stock'))[0], [1, 12])
  })
  t.deepEqual((await valuesOf(database, 'stock'))[0], [1, 10])
})

atTest('buyers and a restock wait for a row, and leave the pool to others', async (t, database) => {
  await database.migrate(STOCK)
  const [holder, shop] = [
    await database.service(),
    await database.service({ size: 2, lockTimeout: PATIENCE_MS, lockRetries: 0 })
  ]
  const refused = refusalsOf(shop)
  const waiting: Promise<unknown>[] = []
  await holder.rollBack(async () => {
    await holder.pool.query(add(1, -1))
    waiting.push(
      ...[1, 2, 3, 4, 5].map(() => shop.commit(() => shop.pool.query(add(1, -1)))),
      shop.pool.query(add(1, 50)),
      shop.commit(() => send(shop, add(1, -1)))
    )
    await eventually(() => new Set(refused).size === waiting.length, 'all conflicts')
    await shop.commit(() => shop.pool.query(add(2, -1)))
    // Half of the connections have a waiter already, and an explicit local transaction would hold up the rollback.
    await t.throwsAsync(
      shop.commit(() => send(shop, add(1, -1))),
      CONFLICT
    )
    await t.throwsAsync(
      shop.commit(() => send(shop, 'BEGIN', add(1, -1), 'COMMIT')),
      CONFLICT
    )
  })
  await Promise.all(waiting)
  t.deepEqual(await valuesOf(database, 'stock'), [
    [1, 54],
    [2, 9]
  ])
})

longAtTest(
  'of two transactions that wait for each other, one commits',
  async (t, database) => {
    await database.migrate(STOCK)
    const services = [await database.service(), await database.service()]
    const taken = services.map(() => Promise.withResolvers<void>())
    const outcomes = services.map(({ commit, pool }, i) =>
      commit(async () => {
        await pool.query(add(1 + i, -1))
        taken[i]!.resolve()
        await taken[1 - i]!.promise
        await pool.query(add(2 - i, -1))
      }).then(
        () => 'committed',
        ({ code }) => code
      )
    )
    t.deepEqual((await Promise.all(outcomes)).sort(), [CONFLICT.code, 'committed'])
  },
  'postgres'
)

async function appOn(t: ExecutionContext, database: AtDatabase) {
  const { app } = await createService(t, `127.0.0.1:${database.port}`)
  return { app, pool: app.seata.at(database.pool(), { lockTimeout: 1 }) }
}

atTest(
  'a wait that ends without the row is answered with 503, also if the error is wrapped',
  async (t, database) => {
    await database.migrate(STOCK)
    const [holder, { app, pool }] = [await database.service(), await appOn(t, database)]
    const write = (fields: object) => () =>
      pool
        .query(add(1, 1))
        .catch((cause: Error) => Promise.reject(Object.assign(new Error('failed query', { cause }), fields)))
    app.get('/buy', { config: { transaction: true } }, write({}))
    app.get('/restock', write({}))
    app.get('/own', write({ statusCode: 409 }))
    app.get('/unknown', write({ outcome: 'unknown' }))
    await holder.rollBack(async () => {
      await holder.pool.query(add(1, -1))
      const ask = () => Promise.all(['/buy', '/restock', '/own', '/unknown'].map((url) => app.inject(url)))
      const answers = await holder.api.transaction({ propagation: 'notSupported' }, ask)
      t.deepEqual(
        answers.map(({ statusCode, headers }) => `${statusCode} ${headers['retry-after']}`),
        ['503 1', '503 1', '409 undefined', '500 undefined']
      )
    })
  },
  'postgres'
)

atTest(
  '40 open transactions remove references to one parent, and the last of them still protects it',
  async (t, database) => {
    const ids = Array.from({ length: 40 }, (_, id) => id)
    await database.migrate(`CREATE TABLE shop (id INT PRIMARY KEY); CREATE TABLE cart (id INT PRIMARY KEY, shop INT, FOREIGN KEY (shop) REFERENCES shop (id));
    INSERT INTO shop VALUES (1), (2); INSERT INTO cart VALUES ${ids.map((id) => `(${id}, 1)`)}`)
    const {
      api,
      pool,
      commit,
      transactions: { requests }
    } = await database.service({ lockRetries: 0 })
    const xids = await Promise.all(ids.map(() => requests.begin('cart', 600_000)))
    for (const id of ids) await api.join(xids[id]!, () => pool.query(`DELETE FROM cart WHERE id = ${id}`))
    const { xid: last } = (await database.sql('SELECT * FROM undo_log WHERE branch_id > 0')).find(
      ({ rollback_info }) => JSON.parse(rollback_info).needs
    )
    for (const xid of xids) if (xid !== last) await requests.commit(xid)
    const remove = (id: number) => commit(() => pool.query(`DELETE FROM shop WHERE id = ${id}`))
    await t.throwsAsync(remove(1), CONFLICT)
    await remove(2)
    await requests.commit(last)
    await remove(1)
  }
)

atTest('no message announces work that was rolled back locally', async (t, database) => {
  await database.sql(STOCK)
  await migrate(database.pool(), { mode: 'at' })
  const { api, pool, commit, onConnection } = await database.service()
  const sent: string[] = []
  const announce = api.afterCommit('announce', { outbox: pool, run: (text: string) => sent.push(text) })
  const run = (steps: string) =>
    commit(() =>
      onConnection(async (connection) => {
        for (const step of steps.split(', ')) await (step === 'announce' ? announce(steps) : connection.query(step))
      })
    )
  for (const steps of [
    'BEGIN, announce, ROLLBACK, BEGIN, announce, COMMIT',
    'BEGIN, SAVEPOINT a, announce, ROLLBACK TO SAVEPOINT a, COMMIT'
  ])
    await t.throwsAsync(run(steps), { code: 'SEATA_ROLLED_BACK', message: /call it after the local commit/ })
  const kept = ['BEGIN, ROLLBACK, announce', 'BEGIN, announce, SAVEPOINT a, ROLLBACK TO a, COMMIT']
  for (const steps of kept) await run(steps)
  await eventually(async () => (await announce.pending()).length === 0, 'the messages')
  t.deepEqual(sent.sort(), kept)
})
