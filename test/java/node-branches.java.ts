// TCC actions, saga steps and HTTP participants on real Java servers.
import type { ExecutionContext } from 'ava'
import pg from 'pg'
import { FenceStatus } from '../../plugin/client/branches/fence/table.ts'
import { NeedsOperator, tablesSql } from '../../plugin/client/index.ts'
import { losingFirstCommit } from '../plugin/client/lossy-proxy.ts'
import { createService } from '../plugin/client/routes/service.ts'
import { participantsFile, serviceAt, startCallbackServer } from '../plugin/participants/services.ts'
import { runSql, startPostgres } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { startClient } from '../support/node-client.ts'
import { ServerProcess } from '../support/processes.ts'
import { type JavaServers, type Mode, startJavaServers } from './java-servers.ts'

const { Committed, RolledBack, Suspended } = FenceStatus
const DAY_MS = 24 * 3_600_000

longTest('file: actions, steps and HTTP participants', (t) => checkAll(t, 'file'))
longTest('db: actions, steps and HTTP participants', (t) => checkAll(t, 'db'))

async function checkAll(t: ExecutionContext, mode: Mode): Promise<void> {
  const java = await startJavaServers(t, mode)
  const postgres = await startPostgres()
  t.teardown(postgres.stop)
  const connectionString = await postgres.createDatabase()
  await runSql(connectionString, `${tablesSql('postgres').join('')} CREATE TABLE notes (id SERIAL, note TEXT)`)
  const pool = new pg.Pool({ connectionString })
  t.teardown(() => pool.end())
  await checkActions(t, java, mode, pool)
  await checkRetry(t, java, pool)
  await checkMessages(t, java, pool)
  await checkParticipants(t, java)
}

/** The answer to the first commit is lost, and Java's server may have forgotten the transaction when it is asked again. */
async function checkRetry(t: ExecutionContext, java: JavaServers, pool: pg.Pool): Promise<void> {
  const { app } = await createService(t, `127.0.0.1:${await losingFirstCommit(t, java.host, java.port)}`)
  const sent: number[] = []
  let orders = 0
  const confirm = app.seata.afterCommit('confirm', { outbox: pool, run: (order: number) => sent.push(order) })
  app.post('/', { config: { transaction: { idempotency: { pool, scope: () => 'all' } } } }, () =>
    confirm(++orders).then(() => orders)
  )
  const post = () => app.inject({ method: 'POST', url: '/', headers: { 'idempotency-key': 'one' } })
  await post()
  t.like(await post(), { body: '1', headers: { 'idempotent-replayed': 'true' } })
  await eventually(() => sent.length > 0, 'the message')
  t.deepEqual(sent, [1])
}

/** A refund that is handed to a message, a chain, and timers, of which another replica commits one. */
async function checkMessages(t: ExecutionContext, java: JavaServers, pool: pg.Pool): Promise<void> {
  const sent: string[] = []
  async function replica() {
    const servers = [`${java.host}:${java.port}`]
    const { api } = await startClient(t, undefined, { servers, applicationId: 'mailer', pool })
    const mail = api.afterCommit('mail', { run: (text: string) => sent.push(text) })
    const ship = api.afterCommit('ship', {
      run: () => Promise.all([1, 2].map(() => mail.send('shipped', { key: 'a' })))
    })
    const charge = api.step('charge', { effects: 'external', run() {}, compensate: () => mail.send('refund') })
    await Promise.all([mail.ready(), ship.ready(), charge.ready()])
    return { api, mail, ship, charge }
  }
  const [{ api, mail, ship, charge }, leaving] = [await replica(), await replica()]
  const declined = api.transaction({}, async () => {
    await charge()
    await mail('never', { delay: 1 })
    throw new Error('no')
  })
  await t.throwsAsync(declined, { message: 'no' })
  await api.transaction({}, async ({ xid }) => {
    await ship()
    await mail('soon', { delay: 1 })
    await leaving.api.join(xid, () => leaving.mail('tomorrow', { delay: DAY_MS }))
    await leaving.api.close()
  })
  await eventually(async () => {
    const [first] = await mail.pending()
    return sent.length >= 3 && first?.input === 'tomorrow'
  }, 'the messages')
  t.deepEqual(sent.splice(0).sort(), ['refund', 'shipped', 'soon'])
  await pool.query(`UPDATE seata.outbox SET due = due - ${DAY_MS}`)
  await eventually(() => sent.length > 0, 'the timer')
  t.deepEqual(sent, ['tomorrow'])
}

async function checkActions(t: ExecutionContext, java: JavaServers, mode: Mode, pool: pg.Pool): Promise<void> {
  const { api: seata } = await startClient(t, undefined, { servers: [`${java.host}:${java.port}`] })

  const noting =
    (handler: string) =>
    async (input: string, { client }: { client: pg.PoolClient }) => {
      const note = `${handler} ${input}`
      await client.query('INSERT INTO notes (note) VALUES ($1)', [note])
      if (note === 'prepare fails') throw new Error('no')
      if (note === 'commit broken') throw new NeedsOperator('never')
    }
  const action = seata.tcc('action', {
    fence: pool,
    effects: 'local',
    prepare: noting('prepare'),
    commit: noting('commit'),
    rollback: noting('rollback')
  })
  const step = seata.step('step', {
    fence: pool,
    effects: 'local',
    run: noting('run'),
    compensate: noting('compensate')
  })
  const expect = async (notes: string[], statuses: number[]) => {
    await eventually(
      async () => (await pool.query('SELECT 1 FROM tcc_fence_log WHERE status = 1')).rowCount === 0,
      'phase two'
    )
    t.deepEqual(
      (await pool.query('SELECT note FROM notes ORDER BY id')).rows.map(({ note }) => note),
      notes
    )
    t.deepEqual(
      (await pool.query('SELECT status FROM tcc_fence_log ORDER BY 1')).rows.map(({ status }) => status),
      statuses
    )
    await pool.query('TRUNCATE notes; DELETE FROM tcc_fence_log')
  }

  await seata.transaction({}, async () => {
    await action('tea')
    await t.throwsAsync(action('fails'), { message: 'no' })
    await step('a')
  })
  await expect(['prepare tea', 'run a', 'commit tea'], [Committed, Committed, Suspended])

  const failing = seata.transaction({}, async () => {
    await step('a')
    await action('b')
    await step('c')
    throw new Error('no')
  })
  await t.throwsAsync(failing, { message: 'no' })
  // Servers 2.0.0 roll back in the order of the registrations, unlike ours.
  await expect(['run a', 'prepare b', 'run c', 'compensate a', 'rollback b', 'compensate c'], Array(3).fill(RolledBack))

  if (mode === 'db') {
    await t.throwsAsync(
      seata.transaction({}, () => action('x'.repeat(2_000))),
      { message: /the coordinator answered/ }
    )
    await expect([], [])
  }
  t.like(await t.throwsAsync(seata.transaction({}, () => action('broken'))), {
    code: 'SEATA_NEEDS_OPERATOR',
    outcome: 'committed'
  })
}

async function checkParticipants(t: ExecutionContext, java: JavaServers): Promise<void> {
  const stock = await startCallbackServer(t)
  const file = participantsFile(t, { stock: { url: stock.url, secrets: stock.secrets } })
  const args = ['gateway', '--upstream', `${java.url}?groups=orders`, '--port', '0', '--http-port', '0']
  const gateway = new ServerProcess(t, [...args, '--participants', file, '--participants-group', 'orders'])
  const service = serviceAt((await gateway.ready()).httpPort)
  const types = () => stock.received.splice(0).map(({ body }) => JSON.parse(body).type)
  const begin = async () => {
    const xid = await service.begin()
    t.is((await service.register(xid, { participant: 'stock', data: ['tea'] })).status, 201)
    return xid
  }

  const committed = await begin()
  t.like(await service.status(committed), { outcome: 'open' })
  stock.answers.push(202)
  t.like(await service.commit(committed), { status: 200, outcome: 'committed', settled: false })
  await eventually(() => stock.received.length === 2, 'the second callback')
  t.deepEqual(JSON.parse(stock.received[1]!.body).data, ['tea'])
  t.deepEqual(types(), ['commit', 'commit'])

  const rolledBack = await begin()
  t.like(await service.rollback(rolledBack), { status: 200, outcome: 'rolled-back' })
  t.like(await service.commit(rolledBack), { status: 409, outcome: 'rolled-back' })
  t.like(await service.register(rolledBack), { status: 409 })
  t.deepEqual(types(), ['rollback'])

  // Java forgets a transaction that has ended, and without a branch the gateway has seen no phase two either.
  const forgotten = await service.begin()
  t.like(await service.commit(forgotten), { status: 200, outcome: 'committed' })
  await eventually(async () => (await service.status(forgotten)).outcome === 'unknown', 'the end')
  t.like(await service.commit(forgotten), { status: 404, outcome: 'unknown' })

  stock.answers.push(409)
  t.like(await service.commit(await begin()), { status: 200, outcome: 'committed', needsOperator: true })
}
