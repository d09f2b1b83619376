// Lists in a real browser: filters in the address, columns, pages and exports, with 100,000 transactions.
import { readFile } from 'node:fs/promises'
import test from 'ava'
import { eventually } from '../support/eventually.ts'
import { closeBrowser, open } from './browser.ts'
import * as data from './fake-data.ts'
import { startFake } from './fake-server.ts'

test.after.always(closeBrowser)

test.serial('the filter is in the address, and can be sent to others', async (t) => {
  const fake = await startFake(t)
  const { page, problems } = await open(t, `${fake.url}#/transactions`)
  await page.getByRole('searchbox', { name: 'Application' }).fill('travel')
  await page.keyboard.press('Enter')
  await page.getByText('1 transaction', { exact: false }).waitFor()
  t.is(new URL(page.url()).hash, '#/transactions?application=travel')
  await page.getByLabel('State').selectOption('failed')
  await page.getByText('No transactions match the filter.').waitFor()
  await page.goBack()
  await page.getByRole('cell', { name: 'book-trip' }).waitFor()
  const other = await open(t, page.url())
  await other.page.getByRole('cell', { name: 'book-trip' }).waitFor()
  t.is(await other.page.getByRole('searchbox', { name: 'Application' }).inputValue(), 'travel')
  t.deepEqual(problems, [])
})

test.serial('an XID leads to its transaction, and a search goes on among the ended ones', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions`)
  await page.getByRole('searchbox', { name: 'XID' }).fill(` ${data.RETRYING} `)
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'book-trip' }).waitFor()
  await page.goto(`${fake.url}#/transactions?name=refund`)
  await page.getByRole('link', { name: 'Search ended transactions' }).click()
  await page.getByRole('cell', { name: 'refund' }).first().waitFor()
  t.is(new URL(page.url()).hash, '#/transactions?name=refund&ended=true')
})

test.serial('columns are chosen and kept', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions`)
  await page.locator('summary', { hasText: 'Columns' }).click()
  await page.getByRole('checkbox', { name: 'Group' }).check()
  await page.getByRole('checkbox', { name: 'Attempts' }).uncheck()
  await page.reload()
  await page.getByRole('columnheader', { name: 'Group' }).waitFor()
  t.is(await page.getByRole('columnheader', { name: 'Attempts' }).count(), 0)
})

test.serial('100,000 transactions are as quick as a hundred', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions?ended=true`)
  const first = page.locator('tbody tr').first()
  await first.waitFor()
  t.is(await page.locator('tbody tr').count(), 100)
  const top = await first.innerText()
  await page.getByRole('link', { name: 'Next page' }).click()
  await page.getByRole('link', { name: 'First page' }).waitFor()
  await eventually(async () => (await first.innerText()) !== top, 'the second page')
  t.is(await page.locator('tbody tr').count(), 100)
})

test.serial('a long search goes on until something is found', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions?ended=true&name=needle`)
  await page.getByRole('cell', { name: 'needle' }).waitFor()
  t.is(await page.locator('tbody tr').count(), 1)
  await page.goto(`${fake.url}#/transactions?ended=true&name=nowhere`)
  await page.getByText('No transactions match the filter.').waitFor()
})

test.serial('exports have all that fit, and no formulas', async (t) => {
  const fake = await startFake(t)
  fake.ended = 2_600
  const { page } = await open(t, `${fake.url}#/transactions?ended=true`)
  const save = async (name: string) => {
    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()])
    return { name: file.suggestedFilename(), text: await readFile(await file.path(), 'utf8') }
  }
  const csv = await save('Export as CSV')
  t.regex(csv.name, /^transactions-[\dT-]+\.csv$/)
  t.is(csv.text.trimEnd().split('\r\n').length, 2_601)
  t.is(JSON.parse((await save('Export as JSON')).text).length, 2_600)
  await page.goto(`${fake.url}#/transactions`)
  await page.getByText('4 transactions').waitFor()
  const { text } = await save('Export as CSV')
  t.true(text.includes(`"'=1+1""'<script>`))
  t.notRegex(text, /(^|,)"?[=+@-]/m)
})

test.serial('a row says who holds it, since when, and who waits', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/locks`)
  await page.getByLabel('Primary key').fill('4711')
  await page.keyboard.press('Enter')
  await page.getByText('1 locked row').waitFor()
  const row = page.locator('tbody tr')
  await row.getByText('2 h 3 min').waitFor()
  t.regex(await row.innerText(), /create-order[\s\S]*31 conflicts/)
  await row.getByRole('link', { name: data.OPEN }).click()
  await page.getByRole('heading', { name: 'pay-invoice' }).waitFor()
  t.pass()
})

test.serial('on no page does a duration grow while its data are not read again', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, 'about:blank')
  await page.clock.install()
  await page.route('**/stream*', (route) => route.abort())
  const durations = {
    transactions: 'td.number time',
    locks: 'td.number time',
    overview: '.numbers time',
    applications: 'details time',
    [`transactions/${encodeURIComponent(data.OPEN)}`]: '.facts div:has(dt:text("Duration")) time'
  }
  for (const [path, selector] of Object.entries(durations)) {
    await page.goto(`${fake.url}#/${path}`)
    await page.reload()
    const duration = page.locator(selector).first()
    await duration.waitFor({ state: 'attached' })
    await page.route('**/api/**', (route) => route.abort())
    await page.clock.fastForward(20_000)
    await page.getByText('The server is unreachable.').waitFor()
    const before = await duration.textContent()
    await page.clock.fastForward(86_400_000)
    await page.clock.runFor(1_000)
    t.is(await duration.textContent(), before, path)
    await page.unroute('**/api/**')
  }
})
