// What has no safe default must be stated: `effects`, `nested`, and the mode of `migrate`. branches.kv.ts runs these tests.
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { FenceStatus } from '../../../../plugin/client/branches/fence/table.ts'
import { type ClientOptions, migrate, migrationSql } from '../../../../plugin/client/index.ts'
import { BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'
import { startCallee } from '../routes/service.ts'
import { databaseTest, note, type TestDatabase } from './drivers.ts'

const INVALID = 'SEATA_OPTION_INVALID'
const nothing = () => {}
const declined = () => Promise.reject(new Error('declined'))

async function start(t: ExecutionContext, options: Partial<ClientOptions> = {}) {
  const { port } = await startApp(t, { routes: 'none', retryPeriod: 10 })
  const client = await startClient(t, port, options)
  return { ...client, port, seata: client.api }
}

/** Ways to write through a pool. Each rejects with the error that the driver's caller would get. */
function writesOn(pool: any, { dialect }: TestDatabase): Record<string, () => Promise<unknown>> {
  const promises = pool.promise?.() ?? pool
  async function inLocalTransaction(): Promise<void> {
    const connection = await (dialect === 'postgres' ? promises.connect() : promises.getConnection())
    try {
      await connection.query('BEGIN')
      await note(connection, 'local')
      await connection.query('COMMIT')
    } catch (error) {
      await connection.query('ROLLBACK')
      throw error
    } finally {
      connection.release()
    }
  }
  return { 'on the pool': () => note(promises, 'pool'), 'in a local transaction': inLocalTransaction }
}

/** Ways to write with raw callbacks, each from the callback of a read. An error that is thrown there is uncaught. */
function callbacksOn(given: any, { dialect }: TestDatabase): Record<string, () => Promise<unknown>> {
  const pool = given.pool ?? given
  const write = (on: any, method: string, done: (error: unknown) => void) =>
    on.query('SELECT 1', () => on[method]("INSERT INTO notes (note) VALUES ('raw')", done))
  const onConnection = (method: string, done: (error: unknown) => void) =>
    pool[dialect === 'postgres' ? 'connect' : 'getConnection']((_: unknown, connection: any) =>
      write(connection, method, (error) => {
        connection.release()
        done(error)
      })
    )
  return Object.fromEntries(
    (dialect === 'postgres' ? ['query'] : ['query', 'execute']).flatMap((method) => [
      [`${method} of the pool`, () => promisify(write)(pool, method)],
      [`${method} of a connection`, () => promisify(onConnection)(method)]
    ])
  )
}

function isIdle(given: any): boolean {
  const pool = given.pool ?? given
  return (pool.totalCount ?? pool._allConnections.length) === (pool.idleCount ?? pool._freeConnections.length)
}

/**
 * Declares a step whose handler catches the error of some work. Returns a function that asserts that the work is refused,
 * and that the transaction rolls back all the same.
 */
async function declareRefused(t: ExecutionContext, { seata }: Awaited<ReturnType<typeof start>>, options: object) {
  const errors: unknown[] = []
  let work: () => unknown
  const step = seata.step('step', {
    effects: 'local',
    ...options,
    run: () => (async () => work())().catch((error) => void errors.push(error)),
    compensate: nothing
  })
  await step.ready()
  return async (what: string, given: () => unknown, message: RegExp) => {
    work = given
    const { cause } = await t.throwsAsync(
      seata.transaction({}, () => step()),
      { code: 'SEATA_ROLLED_BACK' },
      what
    )
    t.like(cause, { code: INVALID }, what)
    t.regex((cause as Error).message, message, what)
    // `fetch` wraps the errors of its dispatcher.
    t.deepEqual(
      errors.splice(0).map((error: any) => (error.cause ?? error).message),
      [(cause as Error).message],
      what
    )
  }
}

databaseTest('an action with a fence must state its effects', async (t, database) => {
  const pool = database.pool()
  const { seata } = await start(t, { pool })
  const refusal = { code: INVALID, message: /effects of a must be 'local' if .* and 'external' otherwise/ }
  const handlers = { prepare: nothing, commit: nothing, rollback: nothing }
  // @ts-expect-error: the types ask for it too
  t.throws(() => seata.tcc('a', handlers), refusal)
  // @ts-expect-error: the types ask for it too
  t.throws(() => seata.step('a', { run: nothing, compensate: nothing }), refusal)
  t.throws(() => seata.tcc('a', { ...handlers, fence: pool }), refusal)
  t.notThrows(() => seata.tcc('a', { ...handlers, fence: false }))
})

databaseTest('a migration without a mode changes nothing', async (t, database) => {
  const pool = database.pool()
  const tables = async () => (await database.sql('SELECT 1 FROM information_schema.tables')).length
  const before = await tables()
  for (const options of [undefined, {}, { tables: ['notes'] }, { mode: 'saga' }])
    for (const run of [migrate, migrationSql])
      await t.throwsAsync(run(pool, options as never), { code: INVALID, message: /mode must be 'at' .*'xa' .*'tcc'/ })
  for (const flags of [[], ['--print'], ['notes']])
    await t.throwsAsync(runCommand(['migrate', database.url, ...flags]), { message: /--mode/ })
  t.is(await tables(), before)
})

for (const [mode, only] of [['at'], ['xa', 'postgres']] as const) {
  databaseTest(
    `without nested, phase one may read through ${mode}(), but not write`,
    async (t, database) => {
      const client = await start(t)
      const fence = database.pool()
      await migrate(fence, { mode })
      const pool = client.seata[mode](fence)
      const assertRefused = await declareRefused(t, client, { fence })
      for (const [what, write] of Object.entries(writesOn(pool, database)))
        await assertRefused(what, write, /nested of step must be set.*'join'.*'outside'/)
      const promises = pool.promise?.() ?? pool
      // The caller has begun this local transaction, and would commit it outside of phase one.
      let connection: any
      const step = client.seata.step('inside', {
        fence: false,
        run: () => note(connection, 'inside'),
        compensate: nothing
      })
      const around = client.seata.transaction({}, async () => {
        connection = await (database.dialect === 'postgres' ? promises.connect() : promises.getConnection())
        await connection.query('BEGIN')
        await step().finally(() => connection.query('ROLLBACK').finally(() => connection.release()))
      })
      await t.throwsAsync(around, { message: /nested of inside must be set/ })
      t.deepEqual(await database.notes(), [])
      const read = client.seata.step('read', {
        fence: false,
        run: () => promises.query('SELECT * FROM notes'),
        compensate: nothing
      })
      await client.seata.transaction({}, () => read())
    },
    only
  )

  databaseTest(
    `with local effects, phase one cannot write beside its client through ${mode}()`,
    async (t, database) => {
      const client = await start(t, { nested: 'outside' })
      const fence = database.pool()
      await migrate(fence, { mode })
      const pool = client.seata[mode](fence)
      const assertRefused = await declareRefused(t, client, { fence })
      for (const [what, write] of Object.entries(writesOn(pool, database)))
        await assertRefused(what, write, /effects of step must be 'external'/)
      t.deepEqual(await database.notes(), [])

      const run = () => note(pool.promise?.() ?? pool, 'stated')
      for (const [name, options] of Object.entries({ external: { fence }, unfenced: { fence: false } })) {
        const step = client.seata.step(name, { ...options, effects: 'external', run, compensate: nothing })
        await client.seata.transaction({}, () => step())
      }
      t.deepEqual(await database.notes(), ['stated', 'stated'])
    },
    only
  )

  for (const nested of ['outside', 'join'] as const)
    databaseTest(
      `with local effects and '${nested}', phase one may read on the original pool of ${mode}(), but not write`,
      async (t, database) => {
        const client = await start(t, { nested })
        const { seata } = client
        const fence = database.pool()
        await migrate(fence, { mode })
        const pool = seata[mode](fence)
        const [plain, wrapped] = [fence, pool].map((one) => one.promise?.() ?? one)
        const assertRefused = await declareRefused(t, client, { fence })
        for (const target of nested === 'outside' ? [fence, pool] : [fence])
          for (const [what, write] of Object.entries({
            ...writesOn(target, database),
            ...callbacksOn(target, database)
          }))
            await assertRefused(what, write, /effects of step must be 'external'/)
        t.deepEqual(await database.notes(), [])
        await eventually(() => isIdle(fence), 'the return of all connections')

        const allowed = seata.step('allowed', {
          fence,
          effects: 'local',
          async run(_: undefined, { client }) {
            for (const one of [plain, wrapped]) await one.query('SELECT * FROM notes')
            await note(client, 'client')
            if (nested === 'outside') return
            await note(wrapped, 'joined')
            await seata.transaction({ propagation: 'notSupported' }, () => note(plain, 'alone'))
          },
          compensate: nothing
        })
        const run = () => note(plain, 'external')
        const external = seata.step('external', { fence, effects: 'external', run, compensate: nothing })
        await seata.transaction({}, () => allowed(undefined).then(() => external()))
        const expected = nested === 'join' ? ['alone', 'client', 'external', 'joined'] : ['client', 'external']
        t.deepEqual((await database.notes()).sort(), expected)
      },
      only
    )
}

databaseTest('a connection that phase one has opened carries no ban to other callers', async (t, database) => {
  const { seata } = await start(t, { nested: 'outside' })
  await migrate(database.pool(), { mode: 'at' })
  const original = database.pool()
  seata.at(original)
  const [read, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const promises = original.promise?.() ?? original
  async function run(): Promise<void> {
    // The client's own checks have opened fewer connections than this.
    await Promise.all(Array.from({ length: 8 }, () => promises.query('SELECT 1')))
    read.resolve()
    await written.promise
  }
  const step = seata.step('reads', { fence: database.pool(), effects: 'local', run, compensate: nothing })
  const order = seata.transaction({}, () => step())
  await read.promise
  const writes = Object.values(callbacksOn(original, database)).flatMap((write) => [write(), write()])
  await t.notThrowsAsync(Promise.all(writes).finally(written.resolve))
  await order
})

databaseTest(
  'without nested, phase one calls no service, action or message',
  async (t, database) => {
    const { origin } = await startCallee(t, (_request, response) => {
      t.fail('the service was called')
      response.end()
    })
    const fence = database.pool()
    await migrate(fence, { mode: 'tcc' })
    const client = await start(t, { propagateTo: [origin], pool: fence })
    const { seata } = client
    const inner = seata.step('inner', { fence: false, run: () => t.fail(), compensate: () => t.fail() })
    const announce = seata.afterCommit('announce', { run: () => t.fail() })
    const assertRefused = await declareRefused(t, client, {})
    for (const [what, work] of Object.entries({
      action: () => inner(),
      'action in a nested transaction': () => seata.transaction({}, () => inner()),
      message: () => announce(),
      headers: () => seata.headers(),
      fetch: () => fetch(origin, { method: 'POST' }),
      mayFail: () => seata.mayFail(() => fetch(origin))
    }))
      await assertRefused(what, work, /nested of step must be set/)
  },
  'postgres'
)

databaseTest('a compensation is told whether the SQL of its phase one was kept', async (t, database) => {
  const { seata, port } = await start(t)
  const fence = database.pool()
  await migrate(fence, { mode: 'tcc' })
  const launcher = (await startClient(t, port, { applicationId: 'launcher' })).transactions.requests
  const told: unknown[] = []
  const declare = (name: string, options: object) =>
    seata.step(name, {
      fence,
      effects: 'external',
      ...options,
      async run(fails: boolean, { client }) {
        if (client) await note(client, name)
        if (fails) await declined()
      },
      compensate: (_, { isSqlKept }) => told.push(isSqlKept)
    })
  const external = declare('external', {})
  for (const [step, fails, expected] of [
    [external, false, true],
    [external, true, false],
    [declare('keeping', { keepResult: true }), true, false],
    [declare('local', { effects: 'local' }), false, true],
    [declare('unfenced', { fence: false }), false, undefined]
  ] as const) {
    await t.throwsAsync(seata.transaction({}, () => step(fails).then(declined)))
    t.deepEqual(told.splice(0), [expected])
  }
  t.deepEqual(await database.notes(), ['external', 'local'])

  // The step has failed, and its launcher commits all the same.
  const xid = await launcher.begin('tolerant', 600_000)
  await t.throwsAsync(seata.join(xid, () => external(true)))
  await launcher.commit(xid)
  await eventually(() => told.length > 0, 'the compensation')
  t.deepEqual(told, [false])
})

databaseTest('after a crash, a rollback is told what the row of the fence says', async (t, database) => {
  const { seata, resources, transactions } = await start(t)
  const told: unknown[] = []
  for (const effects of ['external', 'local'] as const) {
    const rollback = (_: unknown, { isSqlKept }: { isSqlKept: unknown }) => told.push(isSqlKept)
    await seata.tcc(effects, { fence: database.pool(), effects, prepare: nothing, commit: nothing, rollback }).ready()
    for (const [status, decision, expected] of [
      [FenceStatus.Tried, 'rollback', true],
      [FenceStatus.Started, 'rollback', false],
      [FenceStatus.Started, 'commit', false]
    ] as const) {
      const xid = await transactions.requests.begin('crashed', 600_000)
      const applicationData = '{"actionContext":{},"fenced":true}'
      const id = await resources.register({ xid, branchType: BranchType.TCC, resourceId: effects, applicationData })
      const past = "'2020-01-01 00:00:00'"
      await database.sql(
        `INSERT INTO tcc_fence_log VALUES ('${xid}', ${id}, '${effects}', ${status}, ${past}, ${past})`
      )
      await transactions.requests[decision](xid)
      await eventually(() => told.length > 0, 'the rollback')
      t.deepEqual(told.splice(0), [expected], `${effects}, ${status}, ${decision}`)
    }
  }
})
