// The pages when the server is slow, the network is lost or answers do not arrive: nothing old or unsure may look new or done.
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'ava'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { closeBrowser, open } from './browser.ts'
import * as data from './fake-data.ts'
import { startFake } from './fake-server.ts'

test.after.always(closeBrowser)

const at = (xid: string) => `#/transactions/${encodeURIComponent(xid)}`

longTest('a slow answer is waited for', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, fake.url)
  await page.route('**/api/v1/clients', async (route) => {
    await sleep(6_000)
    // The page may have given up.
    await route.continue().catch(() => {})
  })
  await page.goto(`${fake.url}#/applications`)
  await page.getByRole('cell', { name: 'storage-service' }).first().waitFor()
  t.pass()
})

longTest('rows of another filter are no answer to this one', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/locks`)
  await page.getByRole('cell', { name: 'storage_tbl:4711', exact: true }).waitFor()
  fake.broken = 503
  await page.getByLabel('Primary key').fill('17')
  await page.keyboard.press('Enter')
  await page.getByText('The server returned 503').waitFor()
  t.is(await page.getByRole('cell', { name: 'storage_tbl:4711' }).count(), 0)
  t.is(await page.getByText('No locked rows match the filter.').count(), 0)
})

longTest('a lost network is noticed, although it says nothing', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, 'about:blank')
  // Browsers do not tell that a stream is dead.
  await page.addInitScript(`EventSource = class extends EventTarget {
    constructor() {
      super()
      const send = async () => {
        const data = await (await fetch('../api/v1/overview')).text()
        this.dispatchEvent(new MessageEvent('overview', { data }))
      }
      send()
    }
    close() {}
  }`)
  await page.goto(fake.url)
  await page.getByRole('heading', { name: 'Needs action' }).waitFor()
  await page.route('**/api/**', () => {})
  await page.getByText('Last updated').first().waitFor()
  t.pass()
})

longTest('without an answer, nobody says that the action failed or was done', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}${at(data.DIRTY)}`)
  await page.getByRole('button', { name: 'Retry now' }).first().click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Your name').fill('Kim')
  await dialog.getByLabel('Reason').fill('repaired the row')
  await page.route('**/act', (route) => route.abort('connectionreset'))
  await dialog.getByRole('button', { name: 'Retry now' }).click()
  await dialog.getByText('The action may have been applied').waitFor()
  t.is(await page.getByText('Done:').count(), 0)
})

test('until the problems are known, the overview says that it looks for them, and then states facts', async (t) => {
  const fake = await startFake(t)
  fake.isFine = true
  const { page } = await open(t, 'about:blank')
  const answer = Promise.withResolvers<void>()
  await page.route('**/api/v1/problems', (route) => answer.promise.then(() => route.continue()))
  await page.goto(fake.url)
  await page.getByText('Looking for problems…').waitFor()
  t.is(await page.getByText('No problems').count(), 0)
  answer.resolve()
  await page.getByText('No problems').waitFor()
  t.is(await page.getByText('Looking for problems…').count(), 0)

  const causes = { items: [{ kind: 'requested', subject: '<b>', count: 80 }], examined: 100, sampled: true }
  const items = [{ name: 'buy', count: 200, rolledBack: 150, ms: 19_000, causes }]
  await page.route('**/api/v1/rollbacks', (route) => route.fulfill({ json: { items, matches: 1, reasons: [] } }))
  await page.reload()
  const line = 'Most transactions "buy" rolled back: 150 of 200 in the last 19 s. Cause of 80 in a sample of 100: <b>'
  await page.getByText(line).waitFor()
  await page.getByText('Looking for problems…').waitFor({ state: 'hidden' })
  t.is(await page.getByText('No problems').count(), 0)
})

longTest('while parts do not answer, nobody says that all is well', async (t) => {
  const fake = await startFake(t)
  fake.isFine = true
  const { page } = await open(t, fake.url)
  await page.getByText('No problems').waitFor()
  await page.route('**/api/v1/problems', (route) => route.fulfill({ status: 504, json: { error: 'no answer' } }))
  await page.getByText('The server returned 504').waitFor()
  t.is(await page.getByText('No problems').count(), 0)
})

longTest('times are those of the server, also if the own clock is wrong', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, 'about:blank')
  await page.clock.install({ time: Date.now() + 3_600_000 })
  await page.goto(`${fake.url}${at(data.OPEN)}`)
  await page.getByText('Times out in').waitFor()
  t.pass()
})

longTest('nothing in a table is drawn over the next column', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}${at(data.DIRTY)}`, { width: 880 })
  const table = page.getByRole('table', { name: 'Branches' })
  await table.waitFor()
  const wide = `[...document.querySelectorAll('td > div')].filter((cell) =>
    [...cell.querySelectorAll('*')].some((part) =>
      part.getBoundingClientRect().right > cell.parentElement.getBoundingClientRect().right + 1))
    .map((cell) => cell.innerText)`
  t.deepEqual(await page.evaluate(wide), [])
  const modes = `[...document.querySelectorAll('.mode')].map((mode) => mode.clientHeight)`
  for (const height of (await page.evaluate(modes)) as number[]) t.true(height < 20, 'the mode is on one line')
  const ticks = `[...document.querySelectorAll('.tick')].map((tick) => tick.getBoundingClientRect())
    .map(({ left, right }) => [left, right]).sort((a, b) => a[0] - b[0])`
  const labels = (await page.evaluate(ticks)) as [number, number][]
  for (const [i, [left]] of labels.entries()) t.true(i === 0 || left > labels[i - 1]![1], `label ${i}`)
})

longTest('a page goes on after its server was restarted', async (t) => {
  const port = await freePort()
  const fake = await startFake(t, '', '', port)
  const { page } = await open(t, fake.url)
  await page.getByRole('heading', { name: 'Needs action 1' }).waitFor()
  await fake.app.close()
  await page.getByText('The server is unreachable.').waitFor()
  const later = await startFake(t, '', '', port)
  later.details = []
  await page.getByText('The server is unreachable.').waitFor({ state: 'detached' })
  await page.getByRole('heading', { name: 'Needs action 1' }).waitFor({ state: 'detached' })
  t.pass()
})

longTest('of a transaction that is gone, nothing is said that was only true before', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, 'about:blank')
  await page.route('**/stream*', (route) => route.abort())
  await page.goto(`${fake.url}${at(data.OPEN)}`)
  await page.getByText('Waiting for the application').waitFor()
  await page.getByText('Still running.').waitFor()
  fake.details = []
  await page.getByText('Showing its last known state.').waitFor()
  await page.getByText('Still running.').waitFor({ state: 'detached' })
  t.is(await page.getByText('Waiting for the application').count(), 0)
  t.is(await page.getByRole('button', { name: 'Roll back' }).count(), 0)
})

longTest('an export says what is missing in it', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions`)
  await page.route('**/api/v1/transactions?*limit=1000*', async (route) => {
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), unavailable: [2] } })
  })
  const [, file] = await Promise.all([
    page.getByRole('button', { name: 'Export as CSV' }).click(),
    page.waitForEvent('download')
  ])
  await page.getByText('Fragment 2 did not answer in full').waitFor()
  t.regex(file.suggestedFilename(), /csv$/)
})

longTest('whoever comes back to a tab sees new data at once', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/transactions?ended=true`)
  await page.locator('tbody tr').first().waitFor()
  const show = (isHidden: boolean) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
      document.dispatchEvent(new Event('visibilitychange'))`)
  await show(true)
  await Promise.all([page.waitForRequest('**/api/v1/transactions?*'), show(false)])
  t.pass()
})

longTest('of a fragment that is missing, the reason is given', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, 'about:blank')
  const reasons = ['the node that leads fragment 2 has an earlier version: upgrade it']
  await page.route('**/api/v1/locks*', async (route) => {
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), unavailable: [2], reasons } })
  })
  await page.goto(`${fake.url}#/locks`)
  await page.getByText('upgrade it').waitFor()
  t.pass()
})

longTest('a page that does not understand the server says so, and the others work', async (t) => {
  const fake = await startFake(t)
  // Not the overview: it reads the cluster too, and could be the page that says so.
  const { page } = await open(t, 'about:blank')
  await page.route('**/api/v1/cluster', (route) => route.fulfill({ json: { members: 'of another version' } }))
  await page.goto(`${fake.url}#/cluster`)
  await page.getByText('Unexpected response from the server.').waitFor()
  await page.getByRole('link', { name: 'Locks', exact: true }).click()
  // The page is complete when it has read what may be done with the row.
  await page.getByRole('button', { name: 'Release lock storage_tbl:4711' }).waitFor()
  await page.getByRole('cell', { name: 'storage_tbl:4711', exact: true }).waitFor()
  t.pass()
})

test('Applications shows the transport, which is TCP at a gateway that names none', async (t) => {
  const { page } = await open(t, `${(await startFake(t)).url}#/applications`)
  const transportOf = (hasText: string) =>
    page
      .getByRole('row')
      .filter({ hasText })
      .getByRole('cell', { name: /^(TCP|gRPC)$/ })
      .innerText()
  t.deepEqual([await transportOf('storage-service'), await transportOf('order-service')], ['gRPC', 'TCP'])
})
