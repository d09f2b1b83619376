// The page Traces in a real browser. On a cluster of real processes, five causes are planted, and each is one click away.
// SCREENSHOTS=FOLDER also takes pictures in both languages and themes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { Page } from 'playwright-core'
import { PARK_MS } from '../../tc-core/link/failover-times.ts'
import { BranchType, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { Cluster } from '../e2e/cluster.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { runCommand } from '../support/command.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest } from '../support/long-test.ts'
import { openShop, startShop, tracesAt } from '../tracing/shop.ts'
import { closeBrowser, open, violations } from './browser.ts'

test.after.always(closeBrowser)

async function pictures(page: Page, name: string): Promise<void> {
  const { SCREENSHOTS: folder = '1' } = process.env
  if (folder === '1') return
  for (const language of ['zh', 'en']) {
    await page.getByLabel('Language').selectOption(language)
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme })
      await page.screenshot({ path: join(folder, `${name}-${language}-${colorScheme}.png`), fullPage: true })
    }
  }
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const spans = (page: Page, hasText: string | RegExp) => page.locator('.span[data-kind]', { hasText })

// It freezes processes for seconds, and the planted delay has to be the longest, so it needs a machine that does nothing else.
longTest('a slow RM, store and application, a lock conflict and a killed leader are found', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', '2'])
  await Promise.all(['n1', 'n2'].map((name) => cluster.node(name)))
  const [g1, g2] = await Promise.all([cluster.gateway(0, ['--name', 'g1']), cluster.gateway(0, ['--name', 'g2'])])
  await cluster.settled(2)
  const shop = await openShop(t, g1.port, g2.port)
  const api = tracesAt(g1.httpPort)
  const url = `http://127.0.0.1:${g1.httpPort}/ui/#/traces`
  const { page, problems } = await open(t, url)
  await page.getByText('No traces yet').waitFor()
  const ms = await shop.longDelay()
  const finds = async (xid: string, list: string, name: string, cause: RegExp) => {
    await api.ended(xid)
    // The lists stand still under the pointer.
    await page.mouse.move(0, 0)
    await page.goto(`${url}?range=3600000`)
    await page.getByRole('region', { name: list }).getByRole('link', { name }).click()
    // A busy process may miss one round of gathering.
    await page.locator('.cause', { hasText: cause }).waitFor()
  }

  const slowRm = await shop.order('earn-points', { rmMs: ms })
  await finds(slowRm, 'Slowest', 'earn-points', /^stock-service took [\d,]+ of [\d,]+ ms to commit addPoints$/)
  await page.locator('.hops summary').click()
  await spans(page, /BranchCommit.*addPoints.*g2/).waitFor()
  await pictures(page, 'rm')
  const print = () => runCommand(['tx', 'trace', slowRm, '--at', `127.0.0.1:${cluster.nodes.get('n1')!.httpPort}`])
  const printed = /^stock-service took .*BranchCommit addPoints +g2 [^\n]*###/ms
  await eventually(async () => printed.test((await print()).join('\n')), 'the printed trace')

  await page.getByRole('link', { name: 'View transaction' }).click()
  await page.getByRole('heading', { name: 'Timeline' }).waitFor()
  await page.locator('.service.longest', { hasText: 'stock-service' }).waitFor()
  await pictures(page, 'timeline')
  await page.getByRole('link', { name: 'View trace' }).click()
  await page.locator('.cause', { hasText: 'addPoints' }).waitFor()

  const slowApp = await shop.order('check-fraud', { between: () => realSleep(ms) })
  await finds(slowApp, 'Slowest', 'check-fraud', /^stock-service, phase one:/)

  const { holder, xid: refused } = await shop.conflict('buy-bestseller', 'stock:7')
  await finds(refused, 'Rolled back', 'buy-bestseller', new RegExp(`row stock:7 was locked by\\s+${holder}`))

  // Several short pauses, because a long one is an outage.
  const pauseStore = async (xid: string) => {
    for (let paused = 0; paused < ms; paused += 450) {
      await freeze(etcd.pids[0]!)
      const answer = shop.rm.register(xid, 'sendMail', BranchType.TCC)
      await realSleep(450)
      process.kill(etcd.pids[0]!, 'SIGCONT')
      await answer
    }
  }
  await finds(await shop.order('pay-invoice', { between: pauseStore }), 'Slowest', 'pay-invoice', /^The store took/)
  await page.getByRole('link', { name: 'View transaction' }).click()
  await page.getByRole('heading', { name: 'Timeline' }).waitFor()
  await page.locator('.service.longest [data-kind="store"]').first().waitFor()
  await page.getByRole('link', { name: 'View trace' }).click()

  await cluster.settled(2)
  const leaders = await cluster.leaders()
  let killed = ''
  const killLeader = async (xid: string) => {
    killed = leaders.get(fragmentOf(xid))!
    const { child } = cluster.nodes.get(killed)!.process
    // The request is with the leader when it dies, and the other node needs a while to take over.
    const all = [...cluster.nodes.values()].map((node) => node.process.child)
    await Promise.all(all.map(({ pid }) => freeze(pid!)))
    const isRegistered = async () =>
      (await shop.rm.register(xid, 'sendMail', BranchType.TCC)).resultCode === ResultCode.Success
    const registered = eventually(isRegistered, 'a new leader')
    // A gateway that hears from no node for PARK_MS sends its clients away. The time until the kill is unknown.
    await realSleep(PARK_MS / 12)
    child.kill('SIGKILL')
    await realSleep(PARK_MS / 3)
    for (const node of all) node.kill('SIGCONT')
    await registered
  }
  const failover = await shop.order('ship-parcel', { between: killLeader })
  await finds(
    failover,
    'Slowest',
    'ship-parcel',
    new RegExp(`^Waiting for a leader took .* because ${killed} lost the lead`)
  )
  await spans(page, new RegExp(`missing.*${killed}`))
    .first()
    .waitFor()
  await spans(page, 'leader changed').first().waitFor()
  await pictures(page, 'leader')

  await page.mouse.move(0, 0)
  await page.goto(`${url}?range=3600000`)
  await page.locator('.map .resource', { hasText: /password=\*\*\*.*1 lock conflict/ }).waitFor()
  t.notRegex(await page.content(), /hunter2/)
  t.deepEqual(await violations(page), [])
  await pictures(page, 'dashboard')
  t.deepEqual(problems, [])
})

test.serial('traces of a few spans and of 2,000 can be filtered, opened, searched, zoomed and saved', async (t) => {
  const { port, shop, api } = await startShop(t)
  const small = await shop.begin('<b>ping</b>')
  const between = async (xid: string) => {
    for (let i = 0; i < 290; i++) await shop.rm.register(xid, 'reserveStock', BranchType.TCC)
  }
  const { spans: all } = await api.ended(await shop.order('import-orders', { between, rmMs: 300 }))
  t.true(all.length > 2_000, `${all.length} spans`)
  const url = `http://127.0.0.1:${port}/ui/#/traces`
  const { page, problems } = await open(t, `${url}/${small}`)
  await page.getByRole('heading', { name: '<b>ping</b>' }).waitFor()
  const unfold = async () => {
    await page.locator('.hops').evaluate((details) => details.setAttribute('open', ''))
    await button(page, 'Expand all').click()
    await button(page, 'Collapse minor spans').waitFor()
  }
  await unfold()
  t.is(await spans(page, '').count(), 5)
  await spans(page, 'GlobalBegin').locator('.what').click()
  await page.locator('.span-detail', { hasText: 'order-service' }).waitFor()
  t.deepEqual(await violations(page), [])
  await pictures(page, 'small')

  await page.goto(url)
  // A new page takes the focus before it shows data. Otherwise it could take it between the text and the Enter key.
  const dots = page.locator('.scatter .dot')
  await dots.nth(1).waitFor()
  await page.getByLabel('Name', { exact: true }).fill('IMPORT')
  await page.keyboard.press('Enter')
  await eventually(async () => (await dots.count()) === 1, 'the filter')
  await dots.click()
  await unfold()
  await pictures(page, 'large')
  t.true((await spans(page, '').count()) < 100, 'only the rows in view are drawn')
  await page.evaluate('document.querySelector(".spans").scrollTo(0, 1e6)')
  await spans(page, /BranchCommit.*sendMail/).waitFor()
  await page.getByLabel('Find spans').fill('addpoints')
  await eventually(async () => (await spans(page, '').count()) === 3, 'the search')
  const call = spans(page, 'BranchCommit')
  await call.locator('.what').click()
  await button(page, 'Zoom to span').click()
  const box = async (part: string) => (await call.locator(part).boundingBox())!
  await eventually(async () => (await box('.extent')).width > 0.85 * (await box('.time')).width, 'the zoom')
  await button(page, 'Reset zoom').click()
  const { x, y } = await box('.time')
  await page.mouse.move(x + 10, y + 5)
  await page.mouse.down()
  await page.mouse.move(x + 60, y + 5)
  await page.mouse.up()
  await eventually(() => button(page, 'Reset zoom').isEnabled(), 'the zoom by dragging')

  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download OTLP JSON').click()])
  const { resourceSpans } = JSON.parse(readFileSync(await download.path(), 'utf8'))
  t.is(resourceSpans[0].scopeSpans[0].spans.length, all.length)
  t.deepEqual(problems, [])
})

test.serial('six hours are read every four minutes, but soon after a failed or incomplete answer', async (t) => {
  const { port, api } = await startShop(t)
  const young = await api.dashboard('range=21600000')
  const whole = { ...young, from: young.to - 21_600_000, reasons: [], unavailable: [] }
  const answers = [{ status: 504 }, { json: { ...whole, unavailable: ['lost-node'] } }]
  const { page } = await open(t, 'about:blank')
  await page.route('**/api/v1/traces?*', (route) => route.fulfill(answers.shift() ?? { json: whole }))
  // Counted in the page, because a request reaches the test only later.
  await page.addInitScript(`{
    const send = fetch
    window.reads = 0
    window.fetch = (url, init) => ((reads += String(url).includes('/traces?')), send(url, init))
  }`)
  await page.clock.install({ time: 0 })
  await page.clock.pauseAt(young.to)
  await page.goto(`http://127.0.0.1:${port}/ui/#/traces?range=21600000`)
  const readsAfter = async (ms: number) => {
    await page.clock.runFor(ms)
    return page.evaluate('reads')
  }
  await eventually(async () => (await readsAfter(50)) === 1, 'the first read')
  await page.getByText('The server returned 504').waitFor()
  t.is(await readsAfter(10_000), 2)
  await page.getByText('lost-node').waitFor()
  t.is(await readsAfter(20_000), 3)
  await page.getByText('lost-node').waitFor({ state: 'detached' })
  await page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  t.is(await readsAfter(120_000), 3)
  // In small steps, because a request whose answer the clock overtakes times out, and is repeated soon.
  let reads: unknown = 3
  for (let waited = 0; reads === 3 && waited < 130_000; waited += 2_000) reads = await readsAfter(2_000)
  t.is(reads, 4)
})
