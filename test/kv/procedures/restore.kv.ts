// The steps of "Restore" in docs/guides/operate/backup.md, on two peers, for orders with XA, AT, TCC and a saga step.
import { join } from 'node:path'
import test from 'ava'
import pg from 'pg'
import { createClient, migrate } from '../../../plugin/client/index.ts'
import { Peers } from '../../e2e/peers.ts'
import { runCommand } from '../../support/command.ts'
import { runSql, startPostgres } from '../../support/databases.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'

/** The first two commit after the backup. The others are still open when the store is lost. */
const ORDERS = ['declared', 'skipped', 'undone', 'paused'] as const
type Order = (typeof ORDERS)[number]

test('a restore undoes nothing by itself, and each order ends as an operator says', async (t) => {
  const database = await startPostgres()
  const [lost, restored, ordersUrl, stockUrl] = await Promise.all([1, 2, 3, 4].map(() => database.createDatabase()))
  const [ordersPool, stockPool] = [ordersUrl, stockUrl].map((connectionString) => new pg.Pool({ connectionString }))
  t.teardown(async () => {
    for (const pool of [ordersPool!, stockPool!]) pool.on('error', () => {})
    await database.stop()
  })
  for (const pool of [ordersPool!, stockPool!]) await pool.query('CREATE TABLE items (id text PRIMARY KEY)')
  await migrate(ordersPool!, { mode: 'xa' })
  await migrate(stockPool!, { mode: 'at', tables: ['items'] })
  const ports = [await freePort(), await freePort()]
  const startPeers = async (kv: string) => {
    const peers = new Peers(t, `${kv}?durable=no`)
    await Promise.all(ports.map((port) => peers.start('--port', String(port))))
    await peers.settled()
    return peers
  }

  const before = await startPeers(lost!)
  const servers = ports.map((port) => `127.0.0.1:${port}`)
  const shop = await createClient({ applicationId: 'shop', servers, closeTimeout: 1, nested: 'outside' })
  t.teardown(() => shop.close())
  const calls: string[] = []
  const noting = (what: string) => (order: Order) => void calls.push(`${what} ${order}`)
  const [orders, stock] = [shop.xa(ordersPool!), shop.at(stockPool!)]
  const handlers = { prepare() {}, commit: noting('confirm'), rollback: noting('cancel') }
  const reserve = shop.tcc<Order>('reserve', { fence: ordersPool!, effects: 'external', ...handlers })
  const charge = shop.step<Order>('charge', { fence: false, run() {}, compensate: noting('refund') })
  const xids = {} as Record<Order, string>
  const backedUp = Promise.withResolvers<void>()
  const running = ORDERS.map((order) =>
    shop.transaction({ name: 'order', timeout: 600_000, labels: { order } }, async ({ xid }) => {
      await stock.query('INSERT INTO items VALUES ($1)', [order])
      await reserve(order)
      await charge(order)
      // The XA branch is prepared when its transaction commits.
      await orders.query('INSERT INTO items VALUES ($1)', [order])
      xids[order] = xid
      await (order === 'declared' || order === 'skipped' ? backedUp.promise : new Promise(() => {}))
    })
  )
  await Promise.race([eventually(() => Object.keys(xids).length === ORDERS.length, 'all branches'), ...running])
  const file = join(temporaryDirectory(t), 'backup')
  await runCommand(['backup', file, '--kv', lost!])
  backedUp.resolve()
  await Promise.all(running.slice(0, 2))
  await eventually(async () => (await before.get('/api/v1/transactions')).items.length === 2, 'phase two')
  await before.end('SIGKILL', ...before.all)

  t.regex((await runCommand(['restore', file, '--kv', restored!])).at(-1)!, /starts on hold.*end-hold/)
  const peers = await startPeers(restored!)
  const run = async (...words: string[]) => (await runCommand([...words, '--at', peers.all[0]!.url])).join('\n')
  const act = (action: string, order: Order, ...more: string[]) =>
    run(
      'tx',
      action,
      xids[order],
      ...more,
      '--reason',
      'checked',
      '--yes',
      '--confirm',
      `${action} ${more[1]} ${xids[order]}`
    )
  const endHold = () => run('end-hold', '--reason', 'all is checked', '--yes')
  await eventually(async () => JSON.stringify(await peers.get('/api/v1/clients')).includes('reserve'), 'the service')
  await t.throwsAsync(
    shop.transaction({ name: 'new' }, () => {}),
    { code: 'SEATA_UNAVAILABLE', message: /on hold/ }
  )
  t.regex(
    await run('status'),
    /on hold after a restore.*4 undecided.*Branches that were registered after.*end-hold.*exit 1/s
  )
  await eventually(async () => /"kind":"hold"/.test(JSON.stringify(await peers.get('/api/v1/status'))), 'the alert')
  await t.throwsAsync(endHold(), { message: /^4 undecided transactions are neither declared nor paused/ })

  await act('declare', 'declared', '--outcome', 'committed')
  await act('skip', 'skipped', '--outcome', 'committed')
  await act('pause', 'paused')
  await peers.end('SIGKILL', await peers.leader())
  await peers.leader()
  const batch = ['--stage', 'open', '--outcome', 'rolled-back']
  const [, phrase] = /--confirm '(.*?)'/.exec(await run('tx', 'declare', ...batch, '--dry-run'))!
  t.regex(
    await run('tx', 'declare', ...batch, '--reason', 'not paid', '--confirm', phrase!),
    new RegExp(`${xids.undone} +done`)
  )
  t.deepEqual(calls.splice(0).sort(), ['confirm declared', 'confirm skipped'])

  const isOpen = async (order: Order) => (await run('tx', 'list')).includes(xids[order])
  const itemsIn = async (url: string) => (await runSql(url, 'SELECT id FROM items ORDER BY id')).map(({ id }) => id)
  t.regex(await endHold(), /phase two will run: 2.*The hold has ended/s)
  await eventually(async () => !(await isOpen('declared')) && !(await isOpen('undone')), 'phase two')
  t.deepEqual(calls.splice(0).sort(), ['cancel undone', 'refund undone'])
  t.deepEqual(await itemsIn(stockUrl!), ['declared', 'paused', 'skipped'])
  await shop.transaction({ name: 'new' }, () => {})

  await act('declare', 'paused', '--outcome', 'rolled-back')
  await eventually(async () => !(await isOpen('paused')), 'its rollback')
  t.deepEqual(calls.sort(), ['cancel paused', 'refund paused'])
  for (const url of [ordersUrl!, stockUrl!]) t.deepEqual(await itemsIn(url), ['declared', 'skipped'])
  for (const order of ['declared', 'skipped'] as const)
    t.regex(await run('tx', 'show', xids[order]), /status +Committed.*Later branches are unknown/s)
  t.regex(await run('tx', 'list', '--search', 'later'), /A backup was restored, so nothing is known/)
})
