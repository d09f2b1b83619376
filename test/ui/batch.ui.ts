// Batch actions in a real browser, with a real coordinator: they reach only what was shown, and can be stopped.
import test from 'ava'
import type { Locator, Page } from 'playwright-core'
import { closeBrowser, open, violations } from './browser.ts'
import { startCoordinator } from './coordinator.ts'

test.after.always(closeBrowser)

async function preview(page: Page, action: string): Promise<Locator> {
  await page.getByRole('button', { name: 'Batch action' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Action').selectOption(action)
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('test data')
  return dialog
}

test.serial('a batch lists its transactions, and leaves one alone that fails later', async (t) => {
  const { url, dirty, act, live } = await startCoordinator(t)
  const seen = [await dirty('stock:1'), await dirty('stock:2'), await dirty('stock:3')]
  const { page, problems } = await open(t, `${url}#/transactions?stage=failed`)
  const dialog = await preview(page, 'give-up')
  const text = await dialog.innerText()
  for (const shown of [...seen, 'State: Failed']) t.true(text.includes(shown), shown)
  t.deepEqual(await violations(page), [])
  await act(seen[0]!, { action: 'mark', outcome: 'rolled-back' })
  const unseen = await dirty('stock:4')
  await dialog.getByLabel('To confirm').fill('give-up 3')
  await dialog.getByRole('button', { name: 'Give up: 3' }).click()
  await dialog.getByText('Applied to 2.').waitFor()
  await dialog.getByText('It has ended, or no longer fits the filter.').waitFor()
  t.deepEqual(await live(), [unseen])
  await dialog.getByRole('button', { name: 'Preview again' }).click()
  await t.notThrowsAsync(dialog.getByText(unseen).waitFor())
  t.deepEqual(problems, [])
})

test.serial('rows are picked by hand, and a filter that is only typed blocks the batch', async (t) => {
  const { url, client, live } = await startCoordinator(t)
  const [first, kept, last] = await Promise.all([1, 2, 3].map(async () => (await client.begin('order', 3_600_000)).xid))
  const { page } = await open(t, `${url}#/transactions?name=order`)
  await page.getByText('3 transactions').waitFor()
  await page.getByLabel('Application', { exact: true }).first().fill('order-service')
  await page.getByText('The list does not use what you have typed yet.').waitFor()
  t.true(await page.getByRole('button', { name: 'Batch action' }).isDisabled())
  await page.goto(`${url}#/transactions`)
  await page.getByRole('button', { name: 'Batch action' }).waitFor({ state: 'detached' })
  for (const xid of [first, last]) await page.getByLabel(`Select ${xid}`).check()
  const dialog = await preview(page, 'rollback')
  await dialog.getByRole('button', { name: 'Roll back: 2' }).click()
  await dialog.getByText('Applied to 2.').waitFor()
  t.deepEqual(await live(), [kept])
})

test.serial('Escape and Cancel stop a running batch, and show what was done', async (t) => {
  const { url, client, live } = await startCoordinator(t)
  await Promise.all(Array.from({ length: 50 }, () => client.begin('order', 3_600_000)))
  const { page } = await open(t, `${url}#/transactions?name=order`)
  const dialog = await preview(page, 'rollback')
  const cancelled = Promise.withResolvers<void>()
  await page.route('**/api/v1/act', (route) => cancelled.promise.then(() => route.continue()))
  await dialog.getByRole('button', { name: 'Roll back: 50' }).click()
  await dialog.getByText('Applied to 0 of 50 so far').waitFor()
  for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  cancelled.resolve()
  await dialog.getByText('Stopped. Applied to 16 of 50.').waitFor()
  const listed = await dialog.getByLabel('Left as they are: 34').locator('.mono').allTextContents()
  t.deepEqual(listed.sort(), (await live()).sort())
  for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
  await dialog.getByRole('button', { name: 'Close' }).click()
  await page.getByRole('button', { name: 'Batch action' }).click()
  await dialog.getByLabel('Action').waitFor()
})

test.serial('the confirmation counts what the button counts', async (t) => {
  const { url, client, dirty, live } = await startCoordinator(t)
  const { xid } = await client.begin('create-order', 3_600_000)
  for (const row of [1, 2]) await dirty(`stock:${row}`)
  const { page } = await open(t, `${url}#/transactions?name=order`)
  const dialog = await preview(page, 'give-up')
  await dialog.getByLabel('To confirm, type: give-up 2').fill('give-up 2')
  await dialog.getByRole('button', { name: 'Give up: 2' }).click()
  await dialog.getByText('Applied to 2.').waitFor()
  t.deepEqual(await live(), [xid])
})

test.serial('Clear empties every filter that was only typed', async (t) => {
  const { url } = await startCoordinator(t)
  const { page } = await open(t, url)
  for (const name of ['Transactions', 'Traces', 'Locks', 'Events']) {
    await page.goto(`${url}#/${name.toLowerCase()}`)
    await page.getByRole('heading', { name, level: 1 }).waitFor()
    const field = page.locator('form.filter input').first()
    await field.fill('typed')
    await page.getByRole('link', { name: 'Clear' }).click()
    t.is(await field.inputValue(), '', name)
  }
})

test.serial('a tab takes along what was typed into the filter', async (t) => {
  const { url } = await startCoordinator(t)
  const { page, problems } = await open(t, `${url}#/transactions?name=order`)
  await page.getByLabel('Application', { exact: true }).first().pressSequentially('shop')
  await page.getByRole('link', { name: 'Ended', exact: true }).click()
  await page.waitForURL(/ended=true/)
  t.is(new URL(page.url()).hash, '#/transactions?name=order&application=shop&ended=true')
  t.deepEqual(problems, [])
})
