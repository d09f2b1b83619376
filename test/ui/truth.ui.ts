// The pages with a real coordinator say what is true now: of groups, given-up transactions, locks, outages and logins.
import { readFileSync, writeFileSync } from 'node:fs'
import test from 'ava'
import type { Page } from 'playwright-core'
import { encodeInput } from '../../plugin/client/branches/input.ts'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { accessFile, PASSWORD, userOf } from '../plugin/security/access-files.ts'
import { commitUnconfirmed, IMPATIENT } from '../support/unconfirmed.ts'
import { closeBrowser, open, violations } from './browser.ts'
import { RESOURCE, startCoordinator } from './coordinator.ts'

test.after.always(closeBrowser)

const HOUR_MS = 3_600_000
const listed = async (page: Page) => (await page.locator('tbody .xid').allInnerTexts()).sort()

async function logIn(page: Page, name: string): Promise<void> {
  await page.getByLabel('Username').fill(name)
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Log out' }).waitFor()
}

test.serial("the Overview's links select their own group and no more", async (t) => {
  const { url, dirty } = await startCoordinator(t)
  const group = [await dirty('stock:1', 'order'), await dirty('stock:2', 'order')].sort()
  await dirty('stock:3', 'order-refund')
  const { page, problems } = await open(t, url)
  for (const name of ['2 transactions', '2 transactions need action']) {
    await page.goto(`${url}#/overview`)
    await page.getByRole('link', { name, exact: true }).click()
    await page.getByRole('status').getByText('2 transactions', { exact: true }).waitFor()
    t.deepEqual(await listed(page), group)
  }
  t.deepEqual(await violations(page), [])
  await page.getByRole('button', { name: 'Batch action' }).click()
  await page.getByRole('dialog').getByLabel('Action').selectOption('give-up')
  await page.getByRole('button', { name: 'Give up: 2' }).waitFor()
  t.deepEqual(problems, [])
})

test.serial('an unconfirmed commit is marked on every page and in the CSV', async (t) => {
  const coordinator = await startCoordinator(t, IMPATIENT)
  const xid = await commitUnconfirmed(coordinator, RESOURCE)
  const { page, problems } = await open(t, `${coordinator.url}#/transactions?ended=true&unconfirmed=true`)
  await page.getByRole('link', { name: xid }).waitFor()
  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Export as CSV' }).click()
  t.regex(readFileSync(await (await download).path(), 'utf8'), /,unconfirmed\r\n.*never confirmed.*,false,true\r\n$/)
  for (const hash of ['search?q=buy', 'traces', `traces/${xid}`, `transactions/${xid}`]) {
    const { page } = await open(t, `${coordinator.url}#/${hash}`)
    await page.getByText('An XA branch never confirmed its commit').first().waitFor()
  }
  t.deepEqual(problems, [])
})

test.serial('a given-up transaction is marked on every page and in the CSV, and shows its key', async (t) => {
  const { url, client, dirty, act } = await startCoordinator(t)
  await act(await dirty('stock:1'), { action: 'mark', outcome: 'rolled-back' })
  const { xid } = await client.begin('payment')
  const { branchId } = await client.register(xid, RESOURCE, BranchType.TCC, '', encodeInput('pay', 1, xid))
  await client.rollback(xid)
  await act(xid, { action: 'give-up' })
  const { page } = await open(t, `${url}#/transactions?ended=true`)
  await page.getByRole('link', { name: xid }).waitFor()
  await page.locator('[name=givenUp]').selectOption('true')
  await page.getByText('create-order').waitFor({ state: 'detached' })
  t.deepEqual(await listed(page), [xid])
  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Export as CSV' }).click()
  t.regex(
    readFileSync(await (await download).path(), 'utf8'),
    /,givenUp,unconfirmed\r\n.*An operator gave it up.*,true,false\r\n$/
  )
  for (const hash of ['search?q=payment', 'traces', `traces/${xid}`, `transactions/${xid}`]) {
    const { page } = await open(t, `${url}#/${hash}`)
    await page.getByText('An operator gave it up').first().waitFor()
    if (hash.startsWith('transactions')) await page.getByText(`${xid}:${branchId}`).waitFor()
  }
})

test.serial("Locks follows a holder's actions, and a released row is no longer said to be locked", async (t) => {
  const { url, client, act } = await startCoordinator(t)
  client.onBranch = () => BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  const { xid } = await client.begin('order', HOUR_MS)
  await client.register(xid, RESOURCE, BranchType.AT, 'product:9')
  const { page: locks } = await open(t, `${url}#/locks?key=product:9`)
  await locks.getByRole('cell', { name: 'order', exact: true }).waitFor()
  const { page } = await open(t, `${url}#/transactions/${xid}`)
  await page.getByRole('button', { name: 'Roll back' }).click()
  await page.getByText('as soon as it is rolled back').waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await client.rollback(xid)
  await locks.getByRole('button', { name: 'Release lock' }).waitFor()
  await page.getByText('The rows stay locked').waitFor()
  await act(xid, { action: 'release', row: { resource: RESOURCE, table: 'product', key: '9' } })
  await page.getByText('The rows stay locked').waitFor({ state: 'detached' })
  t.true(await page.getByText('Manual action required').isVisible())
})

test.serial('a filter that cannot match says why, in both languages', async (t) => {
  const { url } = await startCoordinator(t)
  for (const [locale, text] of [
    ['en', 'the status Begin belongs to the stage open'],
    ['zh-CN', '状态 Begin 属于阶段 open']
  ] as const) {
    const { page } = await open(t, `${url}#/transactions?stage=failed&status=Begin`, { locale })
    await t.notThrowsAsync(page.getByText(text).waitFor())
  }
})

test.serial('an outage shows on every page, also under the pointer', async (t) => {
  const { url, app, dirty } = await startCoordinator(t)
  const xid = await dirty('stock:1')
  const pages: Page[] = []
  for (const hash of ['transactions', 'transactions?ended=true', 'search?q=create-order', 'search']) {
    const { page } = await open(t, `${url}#/${hash}`)
    await page.getByRole('heading', { level: 1 }).waitFor()
    pages.push(page)
  }
  await pages[0]!.getByRole('link', { name: xid }).hover()
  await app.close()
  for (const page of pages)
    await page
      .getByRole('alert')
      .filter({ hasText: /not answer|unreachable/ })
      .first()
      .waitFor()
  const page = pages[0]!
  await page.getByRole('link', { name: 'Events' }).click()
  await page.getByText('The server is unreachable.').waitFor()
  t.notRegex(await page.getByRole('main').innerText(), /No events/)
})

test.serial('an outage behind a gateway that still answers shows on the other pages', async (t) => {
  const { url } = await startCoordinator(t)
  const { page } = await open(t, `${url}#/applications`)
  const items = [
    { code: 'store-outage', severity: 'critical', title: 'The store does not answer', subjects: ['store'] }
  ]
  await page.route('**/api/v1/problems', (route) => route.fulfill({ json: { items } }))
  await page.getByRole('alert').getByText('The store does not answer').waitFor()
  t.deepEqual(await violations(page), [])
})

test.serial('a demoted user loses the buttons, and a failed logout says so', async (t) => {
  const access = accessFile(t)
  const { url, app, client } = await startCoordinator(t, { access })
  const { xid } = await client.begin('order', HOUR_MS)
  const { page } = await open(t, `${url}#/transactions/${xid}`)
  await logIn(page, 'oleg')
  await page.getByRole('button', { name: 'Roll back' }).waitFor()
  await page.evaluate("document.querySelector('.user').append('.with.a.very.long.name@example.com')")
  const lines = "new Set([...document.querySelectorAll('header nav a')].map((link) => link.offsetTop)).size"
  t.is(await page.evaluate(lines), 1, 'the navigation has one line at 1280 px')
  writeFileSync(access, JSON.stringify({ users: [userOf('oleg', 'viewer')] }))
  await page.getByTitle('oleg: Viewer').waitFor()
  await page.getByRole('button', { name: 'Roll back' }).waitFor({ state: 'detached' })
  await app.close()
  await page.getByRole('button', { name: 'Log out' }).click()
  await page.getByText('You are still logged in').waitFor()
})
