// Second calls that pass on no names of writers, as those from Java and Go, and that reach another process.
import { mock } from 'node:test'
import { CLEAN_INTERVAL_MS } from '../../../../plugin/client/branches/fence/fences.ts'
import { eventually } from '../../../support/eventually.ts'
import { add, take, type XaDatabase, xaTest } from './harness.ts'

/** No step changes this row, because MySQL would lock it for the read. */
const READ = 'SELECT * FROM stock WHERE id = 2'
const STALE = /another call in this transaction has written/

type Service = Awaited<ReturnType<XaDatabase['service']>>

function call({ api, onConnection }: Service, xid: string, steps: string[], independent = false): Promise<string> {
  const work = async (one: any) => {
    for (const sql of steps) await one.query(sql)
  }
  return api.join(xid, () => onConnection(work), { independent }).then(() => 'done', String)
}

xaTest('the database tells a replica what an earlier call has written', async (t, { service, entries }) => {
  const [first, second] = [await service(), await service()]
  const other = await service({ client: { applicationId: 'other' } })
  const writers = [
    [add(1)],
    ['BEGIN', READ, add(1), 'COMMIT'],
    ['BEGIN', READ, take(1), 'ROLLBACK', add(2)],
    ['BEGIN', READ, 'SAVEPOINT a', take(1), 'ROLLBACK TO SAVEPOINT a', add(2), 'COMMIT']
  ]
  for (const writes of writers) {
    const [xid, unrelated] = [await first.begin(), await first.begin()]
    t.is(await call(first, xid, writes), 'done')
    for (const steps of [[READ], [add(3)], ['BEGIN', READ, 'COMMIT']])
      t.regex(await call(second, xid, steps), STALE, `${steps} after ${writes}`)
    t.is(await call(second, unrelated, [READ, add(4)]), 'done')
    t.is(await call(other, xid, [READ, add(5)]), 'done')
    t.is(await call(second, xid, [READ, add(6)], true), 'done')
    for (const one of [xid, unrelated]) await first.transactions.requests.rollback(one)
  }
  t.deepEqual(await entries(), [])
})

xaTest(
  'a replica may write after calls that have only read or failed, and read after the commit',
  async (t, database) => {
    const [first, second] = [await database.service(), await database.service()]
    const xid = await first.begin()
    t.is(await call(first, xid, ['BEGIN', `${READ} FOR UPDATE`, 'COMMIT']), 'done')
    t.regex(await call(first, xid, [add(1), add(1)]), /duplicate/i)
    t.is(await call(second, xid, ['TABLE entry', add(2), add(3), 'TABLE entry']), 'done')
    await first.transactions.requests.commit(xid)
    await eventually(async () => (await database.prepared()) === 0, 'the commit')
    t.is(await call(first, xid, [READ]), 'done')
    t.deepEqual(await database.entries(), [2, 3])
  }
)

xaTest(
  'a call back finds the open branch of the launcher, and an independent call counts as a writer',
  async (t, { service }) => {
    const [first, second] = [await service(), await service()]
    await first.rollBack(async (xid) => {
      await first.pool.query(take(1))
      t.regex(await call(second, xid, [READ]), STALE)
    })
    const xid = await first.begin()
    t.is(await call(first, xid, ['BEGIN', READ, add(1), 'COMMIT'], true), 'done')
    t.regex(await call(second, xid, [READ]), STALE)
    await first.transactions.requests.rollback(xid)
  }
)

xaTest('of two parallel calls to two replicas, at most one writes', async (t, { service }) => {
  const replicas = [await service(), await service()]
  const xid = await replicas[0]!.begin()
  const reads = replicas.map(() => Promise.withResolvers<void>())
  const book = ({ api, local }: Service, i: number) =>
    api.join(xid, () =>
      local(async (one) => {
        await one.query(READ)
        reads[i]!.resolve()
        await Promise.all(reads.map(({ promise }) => promise))
        await one.query(add(i))
      })
    )
  const results = await Promise.all(replicas.map((one, i) => book(one, i).then(() => 'done', String)))
  t.regex(results.join(), STALE)
  await replicas[0]!.transactions.requests.rollback(xid)
})

xaTest(
  'the fence rows of writers are deleted like all others',
  async (t, { service, sql }) => {
    const timers = mock.method(globalThis, 'setInterval')
    const { commit, pool, local } = await service()
    timers.mock.restore()
    const clean = timers.mock.calls.find(({ arguments: [, ms] }) => ms === CLEAN_INTERVAL_MS)!
      .arguments[0] as () => void
    await commit(() => pool.query(add(1)))
    await commit(() => local((one) => one.query(READ)))
    await sql("UPDATE tcc_fence_log SET gmt_modified = gmt_modified - INTERVAL '8' DAY")
    t.is((await sql('SELECT DISTINCT action_name FROM tcc_fence_log')).length, 2)
    clean()
    await eventually(async () => (await sql('SELECT 1 FROM tcc_fence_log')).length === 0, 'the clean-up')
  },
  'MySQL'
)
