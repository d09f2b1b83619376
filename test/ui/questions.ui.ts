// The ten questions of an operator at 3 a.m., answered by the pages in a real browser. Real processes: two nodes are left after a leader was killed, an RM
// is dead, and a row is dirty. With SCREENSHOTS=1 it also takes the pictures of docs/console.md.

import { join } from 'node:path'
import test from 'ava'
import type { Page } from 'playwright-core'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { SeataClient } from '../client/client.ts'
import { Cluster } from '../e2e/cluster.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'
import { closeBrowser, open } from './browser.ts'

test.after.always(closeBrowser)

const STORAGE = 'jdbc:mysql://10.0.3.7:3306/storage'
const ACCOUNT = 'jdbc:mysql://10.0.3.8:3306/account'
const ROW = 'storage_tbl:4711'
/** How often each client has a transaction without trouble: the curves need some, and connections that are silent for long are closed. */
const BEAT_MS = 250

async function connect(t: TestContext, port: number, applicationId: string, resource: string): Promise<SeataClient> {
  const client = await SeataClient.connect({ port, applicationId, group: 'shop_tx_group', version: '2.5.0' })
  await client.registerTM()
  await client.registerRM(resource)
  const beat = setInterval(() => {
    client.begin('list-orders').then(
      ({ xid }) => client.commit(xid).catch(() => {}),
      () => {}
    )
  }, BEAT_MS)
  t.teardown(() => {
    clearInterval(beat)
    client.close()
  })
  return client
}

/** Brings everything into trouble that an operator may meet. */
async function trouble(t: TestContext, port: number) {
  const storage = await connect(t, port, 'storage-service', STORAGE)
  const account = await connect(t, port, 'account-service', ACCOUNT)

  // A customer's order that was undone because the application took too long.
  const { xid: late } = await storage.begin('create-order', 1_000)
  await storage.register(late, STORAGE, BranchType.AT, 'order_tbl:4711')
  await eventually(async () => (await storage.status(late)).globalStatus === GlobalStatus.Finished, 'the timeout')

  // Somebody has changed the row, so the RM cannot roll back. Another transaction needs the row.
  let dirty = ''
  storage.onBranch = ({ xid }, kind) => {
    if (kind === 'commit') return BranchStatus.PhaseTwo_Committed
    return xid === dirty ? BranchStatus.PhaseTwo_RollbackFailed_Unretryable : BranchStatus.PhaseTwo_Rollbacked
  }
  dirty = (await storage.begin('reduce-stock')).xid
  await storage.register(dirty, STORAGE, BranchType.AT, ROW)
  await storage.rollback(dirty)
  const { xid: waiting } = await storage.begin('count-stock', 600_000)

  // The RM dies before it can commit.
  const { xid: stuck } = await storage.begin('pay-invoice')
  await account.register(stuck, ACCOUNT, BranchType.TCC, '', '{"amount":25}')
  account.close()
  await storage.commit(stuck)
  /** Applications ask again and again. The leader that refused them may be gone, and who waits is only in its memory. */
  const wait = () => storage.register(waiting, STORAGE, BranchType.AT, ROW)
  return { late, dirty, waiting, stuck, wait }
}

/** Playwright waits for each text; a page that does not say it fails the test. */
const says = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor()

const menu = (page: Page, name: string) => page.getByRole('navigation').getByRole('link', { name, exact: true }).click()

async function picture(page: Page, name: string): Promise<void> {
  if (process.env.SCREENSHOTS !== '1') return
  await page.evaluate('document.activeElement.blur()')
  const height = await page.evaluate<number>(
    'Math.ceil(document.querySelector("main").lastElementChild.getBoundingClientRect().bottom) + 20'
  )
  const clip = { x: 0, y: 0, width: 1280, height: Math.min(900, height) }
  await page.screenshot({ path: join(import.meta.dirname, `../../docs/console-${name}.png`), clip })
}

test.serial('ten questions at 3 a.m.', async (t) => {
  const cluster = new Cluster(t)
  await Promise.all(['n1', 'n2', 'n3'].map((name) => cluster.node(name)))
  const { port, httpPort } = await cluster.gateway()
  await cluster.settled()
  const { late, dirty, waiting, stuck, wait } = await trouble(t, port)
  // Only changes are events, so the gateway must have seen the cluster as it was.
  const rates = `http://127.0.0.1:${httpPort}/api/v1/rates`
  await eventually(async () => /begun/.test(await (await fetch(rates)).text()), 'the first rates')
  // What only a leader knew (causes, and what ended in its last seconds) is lost with it, so another one dies.
  const leaders = await cluster.leaders()
  const needed = [late, dirty].map((xid) => leaders.get(fragmentOf(xid)))
  const killed = [...leaders.values()].find((name) => !needed.includes(name))!
  cluster.nodes.get(killed)!.process.child.kill('SIGKILL')
  t.is((await wait()).resultCode, 0)
  const { page, problems } = await open(t, `http://127.0.0.1:${httpPort}/ui/`)

  // 1. What is wrong right now? The first page says it.
  await says(page, `Node ${killed} does not answer.`)
  await says(page, /^Needs action 1/)
  await says(page, `No RM of ${ACCOUNT} is connected, and transactions wait for it.`)

  // 2. Which RM blocks? Its line leads to the transactions that wait for it.
  await page.getByRole('link', { name: `No RM of ${ACCOUNT}` }).click()
  await page.getByRole('link', { name: stuck }).waitFor()
  await menu(page, 'Applications')
  const resource = page.getByRole('row').filter({ has: page.getByRole('link', { name: ACCOUNT }) })
  await resource.getByText('none', { exact: true }).waitFor()

  // 3. Who holds this row, since when, and who waits for it?
  await menu(page, 'Locks')
  const lock = page.getByRole('row').filter({ hasText: ROW })
  await lock.getByRole('link', { name: dirty }).waitFor()
  await lock.getByText('reduce-stock').waitFor()
  await lock.getByRole('link', { name: waiting }).waitFor()
  await picture(page, 'locks')

  // 6. Will it end by itself? One that waits for its RM will.
  await page.goto(`http://127.0.0.1:${httpPort}/ui/#/transactions/${encodeURIComponent(stuck)}`)
  await says(page, /It waits until an RM of/)

  // 9. A customer says that order 4711 is half done. What was it?
  await page.goto(`http://127.0.0.1:${httpPort}/ui/#/transactions?ended=true`)
  await page.getByLabel('Row (key or table:key)').fill('4711')
  await page.keyboard.press('Enter')
  await page.getByRole('link', { name: late }).click()
  // 4. Why did this one roll back?
  await says(page, 'It was rolled back, because the application did not decide within 1 s.')
  // 5. Where did the time go?
  t.is(await page.locator('.lane').count(), 3)
  for (const event of ['Begun', 'Branch registered', 'Decided', 'RM answered', 'Ended'])
    await page.getByRole('cell', { name: event, exact: true }).first().waitFor()

  // 4 and 6 again, for the dirty row.
  await menu(page, 'Overview')
  // The curves begin with what the gateway remembers.
  await page.getByText('The curves begin in a few seconds.').first().waitFor({ state: 'detached' })
  await says(page, `No RM of ${ACCOUNT}`)
  await picture(page, 'overview')
  await page.getByRole('link', { name: dirty }).click()
  await says(page, 'The application rolled it back.')
  await says(page, /Nothing happens by itself/)
  await picture(page, 'transaction')

  // 7. What happens if I press this?
  await page.locator('.guide').getByRole('button', { name: 'Mark as repaired' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('Rollback failed → Rolled back').waitFor()
  await dialog.getByText(ROW).waitFor()
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('set the stock by hand')
  await dialog.getByLabel('To confirm, type the XID').fill(dirty)
  await dialog.getByRole('button', { name: 'Mark as repaired' }).click()
  await says(page, 'Done: Mark as repaired.')

  // 8. Who did what?
  await menu(page, 'Events')
  const act = page.getByRole('row').filter({ has: page.getByRole('link', { name: dirty }) })
  t.regex(await act.innerText(), /Mark as repaired.*Kim.*set the stock by hand/s)

  // 10. Is it us or them? A leader was lost, and others have taken over; all fragments work.
  await page.getByRole('row').filter({ hasText: 'Node does not answer' }).filter({ hasText: killed }).waitFor()
  await page.getByRole('row').filter({ hasText: 'New leader' }).first().waitFor()
  await menu(page, 'Cluster')
  await says(page, 'Does not answer')
  t.is(await page.getByText('No leader').count(), 0)
  t.deepEqual(problems, [])
})
