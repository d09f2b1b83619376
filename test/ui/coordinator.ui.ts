// The pages with a real coordinator: from the first look at the overview to the repaired transaction.
import test from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { closeBrowser, open } from './browser.ts'
import { RESOURCE, startCoordinator } from './coordinator.ts'

test.after.always(closeBrowser)

test.serial('a dirty row is found, understood and repaired, and the next transaction gets it', async (t) => {
  const { url, client, connect, dirty } = await startCoordinator(t)
  const xid = await dirty('storage_tbl:4711')
  const { xid: waiting } = await client.begin('pay-invoice', 3_600_000)
  t.is((await client.register(waiting, RESOURCE, BranchType.AT, 'storage_tbl:4711')).resultCode, 0)

  const { page, problems } = await open(t, url)
  // What is wrong right now?
  await page.getByRole('heading', { name: 'Needs action 1' }).waitFor()
  await page.getByRole('link', { name: xid }).first().click()
  // Why, and will it end by itself?
  await page.getByText('Rolled back by the application.').waitFor()
  await page.getByText('Manual action required').waitFor()
  // Who waits for it?
  await page.getByRole('link', { name: waiting }).waitFor()
  // What happens if I press this?
  await page.locator('.guide').getByRole('button', { name: 'Mark as repaired' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('Rollback failed → Rolled back').waitFor()
  t.regex(await dialog.innerText(), /storage_tbl:4711/)
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('set the stock by hand')
  await dialog.getByLabel('To confirm, type the XID').fill(xid)
  await dialog.getByRole('button', { name: 'Mark as repaired' }).click()
  await page.getByText('Done: Mark as repaired.').waitFor()
  const later = await connect()
  t.is((await later.register(waiting, RESOURCE, BranchType.AT, 'storage_tbl:4711')).resultCode, 1)
  // A customer asks the next day.
  await page.goto(`${url}#/transactions?ended=true&row=storage_tbl:4711`)
  await page.getByRole('link', { name: xid }).waitFor()
  t.deepEqual(problems, [])
})

test.serial('a page follows its transaction without being reloaded', async (t) => {
  const { url, client } = await startCoordinator(t)
  const { xid } = await client.begin('create-order')
  const { page } = await open(t, `${url}#/transactions/${encodeURIComponent(xid)}`)
  await page.getByText('No branches.').waitFor()
  await client.register(xid, RESOURCE, BranchType.AT, 'storage_tbl:1')
  await page.getByRole('cell', { name: 'storage_tbl:1' }).waitFor()
  await client.rollback(xid)
  await t.notThrowsAsync(page.locator('.service [data-phase="rollback"]').first().waitFor())
})

test.serial('an action on all that fit counts them first', async (t) => {
  const { url, client, connect } = await startCoordinator(t, { prefix: '/seata' })
  for (let i = 0; i < 3; i++) await client.begin('forgotten')
  const { xid } = await client.begin('wanted')
  const { page, problems } = await open(t, `${url}#/transactions?name=forgotten`)
  await page.getByRole('button', { name: 'Batch action' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Action').selectOption('rollback')
  await dialog.getByText('3 transactions match').waitFor()
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('the application is gone')
  await dialog.getByRole('button', { name: 'Roll back: 3' }).click()
  await dialog.getByText('Applied to 3.').waitFor()
  await dialog.getByRole('button', { name: 'Close' }).click()
  await page.getByText('No transactions match the filter.').waitFor()
  t.is((await (await connect()).status(xid)).globalStatus, 1)
  t.deepEqual(problems, [])
})

test.serial('an action on a transaction that has ended meanwhile is not shown as done', async (t) => {
  const { url, client } = await startCoordinator(t)
  const { xid } = await client.begin('create-order')
  const { page } = await open(t, `${url}#/transactions/${encodeURIComponent(xid)}`)
  await page.getByRole('button', { name: 'Roll back' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('stuck')
  await client.commit(xid)
  await dialog.getByRole('button', { name: 'Roll back' }).click()
  await dialog.getByText('Not possible:').waitFor()
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('Committed by the application.').waitFor()
  t.is(await page.getByText('Done:').count(), 0)
})
