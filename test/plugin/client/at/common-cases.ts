// What automatic rollback does on every database.
import { UNDO_CONTEXT } from '../../../../plugin/client/at/common/changes.ts'
import { atRemovalSql } from '../../../../plugin/client/at/migration.ts'
import { fenceSql } from '../../../../plugin/client/branches/fence/table.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { type AtDatabase, atTest, fullAtTest, type Service } from './harness.ts'

const STOCK = `CREATE TABLE stock (id INT PRIMARY KEY, amount INT NOT NULL, note VARCHAR(2000));
  INSERT INTO stock (id, amount) VALUES (1, 100), (2, 100), (3, 100)`
const TAKE = 'UPDATE stock SET amount = amount - 1 WHERE id = 1'
const CANNOT_UNDO = { code: 'SEATA_CANNOT_UNDO' }
const UNSUPPORTED = { code: 'SEATA_STATEMENT_UNSUPPORTED' }

const amounts = async ({ sql }: AtDatabase) =>
  (await sql('SELECT amount FROM stock ORDER BY id')).map((row) => row.amount)

function inLocalTransaction({ onConnection }: Service, ...statements: string[]): Promise<void> {
  return onConnection(async (connection) => {
    try {
      for (const sql of ['BEGIN', ...statements, 'COMMIT']) await connection.query(sql)
    } catch (error) {
      await connection.query('ROLLBACK')
      throw error
    }
  })
}

/** Holds row 1 in a global transaction until `end` is called. */
async function holdRow(service: Service) {
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const ended = service.commit(async () => {
    await service.pool.query(TAKE)
    held.resolve()
    await released.promise
  })
  await held.promise
  return {
    commit() {
      released.resolve()
      return ended
    },
    rollBack() {
      released.reject(new Error('roll back'))
      return ended.catch(() => {})
    }
  }
}

/** Calls `then` before each registration, or after it. */
function onRegister({ resources }: Service, when: 'before' | 'after', then: () => unknown): void {
  const register = resources.register.bind(resources)
  resources.register = async (branch) => {
    if (when === 'before') await then()
    return register(branch).finally(() => when === 'after' && then())
  }
}

atTest('a commit keeps the changes and deletes the undo logs', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  await service.commit(async () => {
    await service.pool.query(TAKE)
    await inLocalTransaction(service, TAKE, 'DELETE FROM stock WHERE id = 2')
    await service.pool.query('SELECT * FROM stock')
    t.is(await database.undoLogs(), 2)
  })
  t.deepEqual(await amounts(database), [98, 100])
  await eventually(async () => (await database.undoLogs()) === 0, 'the deletion')
})

atTest('a rollback undoes three branches on one row, inserts, deletes and savepoints', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  const before = await database.dump()
  const result = await service.rollBack(async () => {
    await service.pool.query(TAKE)
    await service.pool.query("UPDATE stock SET id = id + 10, note = 'moved'")
    const undone = ['SAVEPOINT a', 'DELETE FROM stock', 'ROLLBACK TO SAVEPOINT a']
    await inLocalTransaction(
      service,
      'INSERT INTO stock VALUES (1, 7, NULL)',
      ...undone,
      'DELETE FROM stock WHERE id = 12'
    )
    t.deepEqual(await amounts(database), [7, 99, 100])
  })
  t.is(result, 'rolledBack')
  t.is(await database.dump(), before)
  t.is(await database.undoLogs(), 0)
})

atTest('outside a global transaction nothing is recorded', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ size: 1 })
  await service.rollBack(async () => {
    await service.pool.query(TAKE)
    await service.transactions.outside(() => service.plain.query('UPDATE stock SET amount = 5 WHERE id = 3'))
  })
  await service.pool.query(TAKE)
  await inLocalTransaction(service, TAKE)
  t.deepEqual(await amounts(database), [98, 100, 5])
  t.is(await database.undoLogs(), 0)
})

atTest('a dirty write stops the rollback, and nothing of the branch is restored', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  const result = await service.rollBack(async () => {
    await service.pool.query('UPDATE stock SET amount = 0')
    await database.sql('UPDATE stock SET amount = 55 WHERE id = 2')
  })
  t.is(result, 'needsOperator')
  t.deepEqual(await amounts(database), [0, 55, 0])
  t.is(await database.undoLogs(), 1)
  t.regex(String(service.lines.find(({ level }) => level === 'error')?.fields?.err), /stock.*"2".*outside/)
})

atTest('a row that somebody has taken back to its old value is dirty', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  const result = await service.rollBack(async () => {
    await service.pool.query('UPDATE stock SET amount = 0')
    await database.sql('UPDATE stock SET amount = 100 WHERE id = 2')
  })
  t.is(result, 'needsOperator')
  t.deepEqual(await amounts(database), [0, 100, 0])
})

atTest('a rollback that comes before the local commit makes that fail', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  onRegister(service, 'after', () => service.transactions.requests.rollback(service.api.current()!.xid))
  await t.throwsAsync(
    service.commit(() => service.pool.query(TAKE)),
    { code: 'SEATA_TRANSACTION_ENDED' }
  )
  t.deepEqual(await amounts(database), [100, 100, 100])
  t.deepEqual(
    (await database.sql('SELECT log_status FROM undo_log WHERE branch_id > 0')).map((row) => row.log_status),
    [1]
  )
})

atTest('a statement waits for a row of another transaction, and gives up after its retries', async (t, database) => {
  await database.migrate(STOCK)
  const [first, second] = [await database.service(), await database.service({ lockRetries: 3 })]
  const holder = await holdRow(first)
  let attempts = 0
  onRegister(second, 'before', () => ++attempts === 10 && holder.commit())
  await t.throwsAsync(
    second.commit(() => second.pool.query(TAKE)),
    { code: 'SEATA_LOCK_CONFLICT' }
  )
  t.is(attempts, 4)
  await t.throwsAsync(
    second.commit(() => inLocalTransaction(second, TAKE)),
    { code: 'SEATA_LOCK_CONFLICT' }
  )
  t.is(attempts, 8)
  await second.commit(() => second.pool.query(TAKE))
  t.deepEqual(await amounts(database), [98, 100, 100])
})

atTest('a local transaction fails fast when the holder of its row rolls back', async (t, database) => {
  await database.migrate(STOCK)
  const [first, second] = [await database.service(), await database.service({ lockRetries: 10_000 })]
  const holder = await holdRow(first)
  let rolledBack: Promise<void> | undefined
  onRegister(second, 'before', () => void (rolledBack ??= holder.rollBack()))
  await t.throwsAsync(
    second.commit(() => inLocalTransaction(second, TAKE)),
    { message: /LockKeyConflictFailFast/ }
  )
  await rolledBack
  await eventually(async () => (await amounts(database))[0] === 100, 'the rollback')
})

atTest('a hot row is rolled back while requests use all connections', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ size: 2, lockRetries: 10_000 })
  const holder = await holdRow(service)
  const waiting = Array.from({ length: 6 }, () => service.commit(() => service.pool.query(TAKE)))
  await holder.rollBack()
  await Promise.all(waiting)
  t.deepEqual(await amounts(database), [94, 100, 100])
})

atTest(
  '200 requests over 2 connections: each change belongs to its own transaction or to none',
  async (t, database) => {
    await database.migrate(STOCK)
    const service = await database.service({ size: 2 })
    const ids = Array.from({ length: 200 }, (_, i) => 10 + i)
    await Promise.all(
      ids.map((id) => {
        const insert = `INSERT INTO stock (id, amount) VALUES (${id}, ${id})`
        const work = () => (id % 2 ? service.pool.query(insert) : inLocalTransaction(service, insert))
        return [work, () => service.commit(work), () => service.rollBack(work)][id % 3]!()
      })
    )
    t.deepEqual(
      (await amounts(database)).slice(3),
      ids.filter((id) => id % 3 !== 2)
    )
  }
)

atTest('waitForRows waits for undecided changes of others', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ lockRetries: 2 })
  const wait = (...keys: any[]) => service.api.waitForRows(service.pool, 'stock', keys)
  const holder = await holdRow(service)
  await wait(2, { id: 3n })
  await t.throwsAsync(wait(2, 1), { code: 'SEATA_LOCK_CONFLICT' })
  await t.throwsAsync(
    service.commit(() => wait({ id: '1' })),
    { code: 'SEATA_LOCK_CONFLICT' }
  )
  await holder.commit()
  await service.commit(async () => {
    await service.pool.query(TAKE)
    await wait(1)
  })
  await t.throwsAsync(wait({ other: 1 }), { message: /a key of stock must be .* for id/ })
  await t.throwsAsync(service.api.waitForRows(service.pool, 'stok', [1]), {
    message: /stok must be the name of a table/
  })
})

atTest('work after a rollback throws, and a statement that nobody awaits is waited for', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  let ended: any
  await service.commit(() => void service.pool.query(TAKE))
  await service.rollBack(() => (ended = service.transactions.place().transaction))
  t.deepEqual(await amounts(database), [99, 100, 100])
  await t.throwsAsync(
    ended.run(() => service.pool.query(TAKE)),
    { code: 'SEATA_TRANSACTION_ENDED' }
  )
  await service.onConnection(async (connection) => {
    await service.rollBack(async () => {
      await connection.query('BEGIN')
      await connection.query(TAKE)
    })
    await t.throwsAsync(connection.query('COMMIT'), { code: 'SEATA_TRANSACTION_ENDED' })
    await connection.query('COMMIT')
  })
  t.deepEqual(await amounts(database), [99, 100, 100])
})

atTest('local transactions that do not lie within the global one are refused', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ size: 1 })
  await service.onConnection(async (connection) => {
    await connection.query('BEGIN')
    await t.throwsAsync(
      service.commit(() => connection.query(TAKE)),
      UNSUPPORTED
    )
    await connection.query('COMMIT')
    await service.commit(async () => {
      await t.throwsAsync(connection.query(`COMMIT; ${TAKE}`), UNSUPPORTED)
      await connection.query('BEGIN')
      await t.throwsAsync(connection.query('COMMIT AND CHAIN'), UNSUPPORTED)
      await t.throwsAsync(
        service.api.transaction({ propagation: 'requiresNew' }, () => connection.query(TAKE)),
        UNSUPPORTED
      )
      await connection.query('ROLLBACK')
    })
  })
  const leaking = () =>
    service.onConnection((connection) => connection.query('BEGIN').then(() => connection.query(TAKE)))
  await t.throwsAsync(service.commit(leaking), { code: 'SEATA_ROLLED_BACK' })
  await inLocalTransaction(service, 'SELECT 1')
  t.deepEqual(await amounts(database), [100, 100, 100])
})

atTest('limit: the rows and the bytes of a local transaction', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ maxRows: 3, maxBytes: 2_000 })
  const before = await database.dump()
  t.is(await service.rollBack(() => service.pool.query('UPDATE stock SET amount = 0')), 'rolledBack')
  const tooMany = () => inLocalTransaction(service, 'UPDATE stock SET amount = 0', TAKE)
  await t.throwsAsync(service.commit(tooMany), { ...CANNOT_UNDO, message: /stock.*maxRows/ })
  const tooLarge = () => service.pool.query("UPDATE stock SET note = REPEAT('x', 2000) WHERE id = 1")
  await t.throwsAsync(service.commit(tooLarge), { ...CANNOT_UNDO, message: /stock.*maxBytes/ })
  t.is(await database.dump(), before)
})

atTest('a branch with an undo log of Java or of a later release is left to that', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  const xid = await service.transactions.requests.begin('mixed', 600_000)
  await service.api.join(xid, () => service.pool.query(TAKE))
  await database.sql("UPDATE undo_log SET context = 'serializer=jackson&compressorType=NONE'")
  t.like(await service.transactions.requests.rollback(xid), { settled: false, needsOperator: false })
  t.deepEqual(await amounts(database), [99, 100, 100])
  await database.sql(`UPDATE undo_log SET context = '${UNDO_CONTEXT}'`)
  await eventually(async () => (await amounts(database))[0] === 100, 'the rollback')
})

atTest('another database with the same resource id does not answer "rolled back"', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service({ resourceId: 'same' })
  const xid = await service.transactions.requests.begin('elsewhere', 600_000)
  const applicationData = JSON.stringify({ database: 'another' })
  await service.resources.register({ xid, branchType: 0, resourceId: 'same', lockKeys: 'stock:1', applicationData })
  t.like(await service.transactions.requests.rollback(xid), { settled: false })
  t.is(await database.undoLogs(), 0)
})

atTest('old undo logs are deleted, unless their transactions are still open', async (t, database) => {
  await database.migrate(STOCK)
  const service = await database.service()
  const open = await service.transactions.requests.begin('stuck', 600_000)
  const rows = [
    [open, 0, UNDO_CONTEXT, '2020'],
    ['127.0.0.1:1:1', 0, UNDO_CONTEXT, '2020'],
    ['127.0.0.1:1:2', 1, UNDO_CONTEXT, '2020'],
    ['127.0.0.1:1:3', 1, UNDO_CONTEXT, '2999'],
    ['127.0.0.1:1:4', 0, 'serializer=jackson', '2020']
  ].map(
    ([xid, status, context, year], id) =>
      `('${xid}', ${id}, '${context}', '{}', ${status}, '${year}-01-01', '${year}-01-01')`
  )
  await database.sql(
    `INSERT INTO undo_log (xid, branch_id, context, rollback_info, log_status, log_created, log_modified) VALUES ${rows}`
  )
  await service.pools.maintain()
  const left = await database.sql("SELECT branch_id FROM undo_log WHERE xid <> 'fastify-seata' ORDER BY branch_id")
  t.deepEqual(
    left.map((row) => Number(row.branch_id)),
    [0, 3, 4]
  )
})

fullAtTest('a fence on the same pool is no branch of automatic rollback', async (t, database) => {
  await database.migrate(`${STOCK}; ${fenceSql(database.dialect)}`)
  const service = await database.service()
  const run = (_: unknown, { client }: any) => client.query(TAKE)
  const step = service.api.step('take', { fence: service.pool, effects: 'local', run, compensate() {} })
  t.is(await service.rollBack(() => step(1)), 'rolledBack')
  t.deepEqual(await amounts(database), [99, 100, 100])
})

atTest('the migration is needed, may be repeated, and can be removed', async (t, database) => {
  await database.sql(STOCK)
  const client = await startClient(t, database.port)
  const pool = client.api.at(database.pool())
  const missing = { code: 'SEATA_AT_UNAVAILABLE', message: /at-sql/ }
  await t.throwsAsync(client.pools.ready(), missing)
  await t.throwsAsync(
    client.api.transaction({}, () => pool.query(TAKE)),
    missing
  )
  await t.throwsAsync(database.migrate('', ['stok']), { message: /stok must be a table/ })
  await database.migrate('', ['stock'])
  await database.migrate()
  await client.api.transaction({}, () => pool.query(TAKE))
  for (const statement of await atRemovalSql(pool)) await pool.query(statement)
  await pool.query(TAKE)
  t.deepEqual(await amounts(database), [98, 100, 100])
  await t.throwsAsync(database.service({ resourceId: 'later' }), missing)
})

atTest('keys with separators are locked, or refused if Java shares the table', async (t, database) => {
  await database.migrate('CREATE TABLE names (name VARCHAR(20) PRIMARY KEY, amount INT)')
  const [own, shared] = [await database.service({ lockRetries: 0 }), await database.service({ sharedWithJava: true })]
  for (const name of ['a,b', 'a;b:c', '']) {
    const insert = `INSERT INTO names VALUES ('${name}', 1)`
    await t.throwsAsync(
      shared.commit(() => shared.pool.query(insert)),
      { ...CANNOT_UNDO, message: /names.*Java/ }
    )
    await own.rollBack(async () => {
      await own.pool.query(insert)
      const other = own.api.transaction({ propagation: 'requiresNew' }, () =>
        own.pool.query('UPDATE names SET amount = 2')
      )
      await t.throwsAsync(other, { code: 'SEATA_LOCK_CONFLICT' })
    })
  }
  t.deepEqual(await database.sql('SELECT * FROM names'), [])
})
