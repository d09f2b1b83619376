// The morning after an incident: all peers were replaced, so no span is left, and their clocks are a day ahead.

import test, { type ExecutionContext } from 'ava'
import { DAY_MS } from '../../tc-core/counts/tally.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { Peers } from '../e2e/peers.ts'
import { EtcdServers } from '../kv/etcd.ts'
import type { TestContext } from '../support/context.ts'
import { realSleep } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { closeBrowser, open, violations } from './browser.ts'

test.after.always(closeBrowser)

const MODES = ['AT', 'TCC'] as const
const SERVICES = ['stock', 'account', 'points']

/** `orders` calls three services, of which `account` takes `ms`. */
async function openShop(t: TestContext, port: number) {
  const tm = await connect(t, { port, applicationId: 'orders' })
  await tm.registerTM()
  const rms = await Promise.all(SERVICES.map((applicationId) => connect(t, { port, applicationId })))
  for (const [i, rm] of rms.entries()) await rm.registerRM(`AT-${i},TCC-${i}`)
  let rows = 0
  return async (mode: (typeof MODES)[number], ms: number, rollsBack: boolean) => {
    const { xid } = await tm.begin(`checkout-${mode}`, 600_000)
    for (const [i, rm] of rms.entries()) {
      const work = () => realSleep(SERVICES[i] === 'account' ? ms : 0)
      if (mode === 'AT') await work()
      await rm.register(xid, `${mode}-${i}`, BranchType[mode], `t:${port}_${++rows}`)
      if (mode === 'TCC') await work()
    }
    await (rollsBack ? tm.rollback(xid) : tm.commit(xid))
  }
}

async function morningAfter(t: ExecutionContext, peerCount: number): Promise<void> {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const peers = new Peers(t, etcd.url, '--peers')
  await peers.growTo(peerCount)
  await peers.settled()
  const shops = await Promise.all(peers.all.map(({ port }) => openShop(t, port)))
  const run = (count: number, ms: number, rollbacks: number) =>
    Promise.all(
      MODES.flatMap((mode) => Array.from({ length: count }, (_, i) => shops[i % peerCount]!(mode, ms, i < rollbacks)))
    )
  const start = performance.now()
  await run(20, 0, 0)
  // Far longer than anything else takes on this machine.
  await run(20, Math.max(2_000, 3 * (performance.now() - start)), 12)
  await run(20, 0, 0)
  await peers.empty()
  // The last one has nobody to hand over to.
  for (const peer of [...peers.all]) await peers.end('SIGTERM', peer)

  process.env.NODE_OPTIONS = `--import=data:text/javascript,Date.now=(now=>()=>now()+${DAY_MS})(Date.now)`
  await peers.growTo(peerCount)
  delete process.env.NODE_OPTIONS
  await peers.settled()
  t.like(await peers.get('/api/v1/traces'), { total: { count: 0 }, slowest: [] })
  const url = `${peers.all[0]!.url}/ui/#/traces?range=${7 * DAY_MS}`
  const { page, problems } = await open(t, url)
  const list = (name: string) => page.getByRole('region', { name, exact: true })
  for (const mode of MODES) {
    await page.mouse.move(0, 0)
    await page.goto(url)
    await page.locator('.totals', { hasText: /Transactions120.*Rolled back24 \(20 %\)/ }).waitFor()
    await page
      .getByRole('table')
      .getByRole('link', { name: `checkout-${mode}` })
      .click()
    await page.locator('.totals', { hasText: /Transactions60.*Rolled back12 \(20 %\)/ }).waitFor()
    await list('Slowest').getByRole('link', { name: 'checkout' }).first().click()
    t.regex(await page.locator('.cause').innerText(), /(^|\. )account, phase one: /)
    t.regex(await page.locator('.service.longest').innerText(), /^account/)
    t.false(await page.locator('.waterfall').isVisible())
  }
  t.deepEqual(await violations(page), [])

  await page.goto(`${url}&name=checkout-at`)
  await list('Rolled back').getByRole('link', { name: 'Next page' }).click()
  await list('Rolled back').getByRole('link', { name: 'Next page' }).waitFor({ state: 'detached' })
  t.is(await list('Rolled back').locator('.traces li').count(), 4)
  t.deepEqual(await violations(page), [])

  await page.goto(`${peers.all[0]!.url}/ui/#/cluster`)
  await page.getByRole('heading', { name: `Peers ${peerCount}` }).waitFor()
  t.false(await page.locator('h2', { hasText: 'Gateways' }).isVisible(), 'a peer is one process')
  t.deepEqual(problems, [])
}

const TITLE = 'the page has the exact counts, and leads to the slow service in two clicks, for AT and TCC'
test.serial(`one peer: ${TITLE}`, (t) => morningAfter(t, 1))
// On a starved machine, the lead may change during the incident, which loses the times of open branches.
longTest(`two peers: ${TITLE}`, (t) => morningAfter(t, 2))
