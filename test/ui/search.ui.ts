// A support engineer knows only the number of an order. SCREENSHOTS=1 also takes the picture of the manual.
import { readFile } from 'node:fs/promises'
import test from 'ava'
import Fastify from 'fastify'
import pg from 'pg'
import seataClient, { migrate } from '../../plugin/client/index.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { startPostgres } from '../support/databases.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { closeBrowser, open, picture, violations } from './browser.ts'
import { RESOURCE, startCoordinator } from './coordinator.ts'

test.after.always(closeBrowser)

const HOSTILE = '<img src=x onerror=alert(1)>'

async function placeOrders(database: string, ports: readonly number[]): Promise<void> {
  const pool = new pg.Pool({ connectionString: database })
  await pool.query('CREATE TABLE orders (id int PRIMARY KEY)')
  await migrate(pool, { mode: 'xa' })
  const shop = Fastify()
  await shop.register(seataClient, { applicationId: 'shop', servers: ports.map((port) => `127.0.0.1:${port}`) })
  const db = shop.seata.xa(pool)
  const reserve = shop.seata.tcc('reserve', { fence: false, prepare(_: object) {}, commit() {}, rollback() {} })
  type Order = { Body: { id: number } }
  shop.post<Order>('/orders', { config: { transaction: true } }, async ({ body: { id }, transaction }) => {
    await db.query('INSERT INTO orders VALUES ($1)', [id])
    transaction.label({ order: id, customer: id === 4711 ? 'C-208' : HOSTILE })
    if (id % 2 === 1) throw Object.assign(new Error(), { code: 'CARD_DECLINED', statusCode: 402 })
    return {}
  })
  shop.post<Order>('/reservations', { config: { transaction: true } }, async ({ body: { id } }) => {
    await reserve({ orderId: id })
    return {}
  })
  for (const id of [4710, 4711, 14711, 47110])
    for (const url of ['/reservations', '/orders']) await shop.inject({ method: 'POST', url, payload: { id } })
  await shop.close()
  await pool.end()
}

test.serial('order 4711 and its cause are found in XA and TCC, after both peers were killed', async (t) => {
  const postgres = await startPostgres()
  t.teardown(() => postgres.stop())
  const args = ['start', '--kv', `${await postgres.createDatabase()}?durable=no`, '--port', '0', '--http-port', '0']
  const startPeer = async () => {
    const peer = new ServerProcess(t, args)
    const { port, httpPort } = await peer.ready()
    const url = `http://127.0.0.1:${httpPort}`
    await eventually(async () => (await fetch(`${url}/api/v1/overview`)).ok, 'a leader')
    return { peer, port, url }
  }
  const before = [await startPeer(), await startPeer()]
  await placeOrders(
    await postgres.createDatabase(),
    before.map(({ port }) => port)
  )
  await Promise.all(before.map(({ peer }) => peer.kill('SIGKILL')))
  await startPeer()
  const { page, problems } = await open(t, `${(await startPeer()).url}/ui/#/locks`)
  await page.getByRole('searchbox', { name: 'Search' }).waitFor()
  await page.keyboard.type('/ 4711 \n')
  await page.getByText(/2 transactions found. Searched back to .* left out nothing/).waitFor()
  t.deepEqual(await page.locator('.match').allTextContents(), ['order=4711Label', 'orderId=4711Argument · reserve'])
  t.deepEqual(await violations(page), [])
  await picture(page, 'search')

  const csv = page.getByRole('button', { name: 'Export as CSV' })
  const [file] = await Promise.all([page.waitForEvent('download'), csv.click()])
  t.regex(
    await readFile(await file.path(), 'utf8'),
    /,labels,givenUp,unconfirmed,match\r\n.*,"order=4711\ncustomer=C-208",false,false,Label: order=4711\r\n/
  )

  t.true(page.url().endsWith('#/search?q=4711'))
  await page.reload()
  await page.getByRole('row', { name: 'CARD_DECLINED' }).locator('.xid').click()
  await page.locator('.summary', { hasText: 'CARD_DECLINED' }).waitFor()
  await page.locator('.facts').getByRole('link', { name: 'order=4711' }).waitFor()
  await page.keyboard.type('/471\n')
  await page.getByText('No transaction has this text.').waitFor()
  await page.getByRole('searchbox').fill('订单号：4711')
  await page.keyboard.press('Enter')
  await page.getByRole('link', { name: 'Search for 4711 instead' }).click()
  await page.getByText('2 transactions found.').waitFor()
  await page.getByRole('searchbox').fill(HOSTILE)
  await page.keyboard.press('Enter')
  await page.locator('.match', { hasText: 'customer=' }).first().waitFor()
  t.is(await page.locator('mark').first().textContent(), HOSTILE)
  t.deepEqual(problems, [])
})

test.serial('a refresh that moves or removes a row keeps the focus, and what is being typed', async (t) => {
  const { client, url } = await startCoordinator(t)
  const lock = async (row: string) => {
    const { xid } = await client.begin('order', 600_000)
    await client.register(xid, RESOURCE, BranchType.AT, row)
    return xid
  }
  const xid = [await lock('stock:1'), await lock('stock:2'), await lock('stock:3')][2]!
  const { page } = await open(t, `${url}#/locks`)
  const refresh = () => page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await page.locator('[name=table]').fill('sto')
  await page.getByRole('link', { name: xid }).focus()
  await lock('stock:3')
  await refresh()
  await page.locator('tbody tr:first-child', { hasText: 'stock:3' }).waitFor()
  t.is(await page.evaluate('document.activeElement.textContent'), xid)
  t.is(await page.locator('[name=table]').inputValue(), 'sto')
  await client.commit(xid)
  await refresh()
  await page.getByText('stock:3').waitFor({ state: 'detached' })
  t.is(await page.evaluate('document.activeElement.tagName'), 'TBODY')
})

test.serial('other pages keep the focus too, when new data arrives', async (t) => {
  const { client, url } = await startCoordinator(t)
  await client.begin('order', 600_000)
  const { page } = await open(t, url)
  for (const name of ['overview', 'transactions', 'traces']) {
    await page.goto(`${url}#/${name}`)
    await page.reload()
    await client.rollback((await client.begin('order')).xid)
    await page
      .locator(name === 'transactions' ? 'main .xid' : 'main a:visible')
      .first()
      .waitFor()
    // Lists pause while the focus is in them, so it goes to a control above.
    await page.locator('main :is(a[href], button, input):visible').first().focus()
    await page.evaluate(`void (window.changed = new Promise((resolve) =>
      new MutationObserver(() => resolve()).observe(document.querySelector('main'), { subtree: true, childList: true, characterData: true })))`)
    await client.begin(name, 600_000)
    await client.rollback((await client.begin(name)).xid)
    await page.evaluate('document.dispatchEvent(new Event("visibilitychange")), window.changed')
    t.true(await page.evaluate('document.activeElement.matches("main *")'), name)
  }
})

test.serial('a search goes on by itself when the server is back', async (t) => {
  const { url, client } = await startCoordinator(t)
  const { xid } = await client.begin('order-4711', 3_600_000)
  const { page } = await open(t, url)
  await page.route('**/api/**', (route) => route.abort())
  await page.goto(`${url}#/search?q=order-4711`)
  await page.getByText('The server is unreachable.').waitFor()
  await page.unroute('**/api/**')
  await page.getByRole('link', { name: xid }).waitFor()
  t.is(await page.getByText('The server is unreachable.').count(), 0)
})
