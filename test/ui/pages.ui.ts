// Every page in a real browser: light, dark, on a phone and in Chinese. No errors, and nothing that overflows.
import test from 'ava'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { closeBrowser, open, type View } from './browser.ts'
import * as data from './fake-data.ts'
import { startFake } from './fake-server.ts'
import { at, PAGES } from './places.ts'

test.after.always(closeBrowser)

const VIEWS: Readonly<Record<string, View>> = {
  light: {},
  dark: { dark: true },
  phone: { width: 360, height: 740 },
  Chinese: { locale: 'zh-CN', width: 1000 }
}

for (const [view, options] of Object.entries(VIEWS)) {
  longTest(`all pages: ${view}`, async (t) => {
    const fake = await startFake(t)
    const { page, problems } = await open(t, fake.url, options)
    for (const [name, hash] of Object.entries(PAGES)) {
      await page.goto(`${fake.url}${hash}`)
      // A new hash is shown only later, and until then the table would be that of the previous page.
      await page.reload()
      await page.locator('[role=table]').first().waitFor()
      const wide = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
      t.true((wide as number) <= 0, `${name} is ${wide} pixels too wide`)
      t.notRegex(await page.locator('main').innerText(), /undefined|\[object|NaN/, name)
    }
    t.deepEqual(problems, [])
  })
}

test.serial('texts of clients stay texts', async (t) => {
  const fake = await startFake(t)
  const { page, problems } = await open(t, `${fake.url}${at(data.EVIL_XID)}`)
  await page.locator('.facts').waitFor()
  t.true(
    (await page.locator('h1').innerText()).startsWith(
      `=1+1"'<script>document.title='evil'</script>\\r\\n\\u202egnp.exe`
    )
  )
  t.notRegex(await page.title(), /^evil/)
  t.is(await page.locator('script:not([src])').count(), 0)
  t.deepEqual(problems, [])
})

longTest('the keyboard reaches everything, and the new page is read out', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, fake.url)
  await page.keyboard.press('Tab')
  t.is(await page.evaluate('document.activeElement.className'), 'skip')
  await page.keyboard.press('Enter')
  t.is(await page.evaluate('document.activeElement.id'), 'main')
  await page.getByRole('link', { name: 'Locks', exact: true }).press('Enter')
  await page.getByRole('heading', { name: 'Locks' }).waitFor()
  await page.locator('#main:focus').waitFor()
  t.is(await page.title(), 'Locks · fastify-seata')
})

longTest('language and colours are kept', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, fake.url)
  await page.getByLabel('Language').selectOption('zh')
  await page.getByRole('link', { name: '概览' }).waitFor()
  await page.getByLabel('配色').selectOption('dark')
  await page.reload()
  await page.getByRole('link', { name: '概览' }).waitFor()
  t.deepEqual(await page.evaluate('[document.documentElement.lang, getComputedStyle(document.body).backgroundColor]'), [
    'zh-CN',
    'rgb(18, 22, 28)'
  ])
})

longTest('an outage is said, and the old data stay', async (t) => {
  const fake = await startFake(t)
  const { page } = await open(t, `${fake.url}#/cluster`)
  await page.getByRole('heading', { name: 'Nodes' }).waitFor()
  fake.broken = 503
  await page.getByText('The server returned 503: no leader').waitFor()
  t.true(await page.getByRole('heading', { name: 'Nodes' }).isVisible())
  fake.broken = 0
  await page.getByRole('button', { name: 'Retry' }).click()
  await page.getByText('The server returned 503').waitFor({ state: 'detached' })
})

longTest('without problems the overview says so', async (t) => {
  const fake = await startFake(t)
  fake.isFine = true
  const { page } = await open(t, fake.url)
  await page.getByText('No problems').waitFor()
  t.is(await page.locator('[role=table]').count(), 0)
})

longTest('a trace is linked if its address is configured, and copied otherwise', async (t) => {
  const trace = data.details().at(-1)!.trace
  const [plain, linked] = [await startFake(t), await startFake(t, '', 'https://traces.example/{trace}?x=1')]
  const { page } = await open(t, `${plain.url}${at(data.DIRTY)}`)
  await page.getByRole('button', { name: 'Copy trace ID' }).click()
  await page.getByText('Copied').waitFor()
  await page.goto(`${linked.url}${at(data.DIRTY)}`)
  const link = page.getByRole('link', { name: 'Open in tracing backend' })
  t.is(await link.getAttribute('href'), `https://traces.example/${trace}?x=1`)
})

longTest('problems are translated by their codes and values', async (t) => {
  const { page } = await open(t, (await startFake(t)).url)
  await page.getByLabel('Language').selectOption('zh')
  t.regex(
    await page.locator('.problems li', { hasText: '分片没有主节点' }).first().innerText(),
    /分片 \d.*请检查节点 n3.*请启动/s
  )
})

test('the latency chart shows a single slow sample', async (t) => {
  const { url } = await startFake(t)
  const { page } = await open(t, `${url}#/locks`)
  const idle = { begun: 0, committed: 0, rolledBack: 0, failures: 0, noAnswer: 0, p50: null }
  const items = [null, 2_500, null].map((p99, i) => ({ ...idle, p99, age: 15_000 - i * 5_000 }))
  await page.route('**/api/v1/rates*', (route) => route.fulfill({ json: { items } }))
  await page.getByRole('link', { name: 'Overview' }).click()
  const canvas = page.locator('.chart', { hasText: 'Latency' }).locator('canvas')
  // Axes and labels are gray, and p99 is amber.
  const hasAmber = (one: any) => {
    const { data } = one.getContext('2d').getImageData(0, 0, one.width, one.height)
    return data.some((red: number, i: number) => i % 4 === 0 && red > data[i + 2] + 80 && data[i + 3] === 255)
  }
  await t.notThrowsAsync(eventually(() => canvas.evaluate(hasAmber), 'a point in the chart'))
})

test('a chart labels its time axis for every length of its data', async (t) => {
  const { url } = await startFake(t)
  const { page } = await open(t, `${url}#/locks`)
  // The axis is drawn on a canvas, so this notes each time that is written within the plot.
  await page.evaluate(`{
    const { fillText } = CanvasRenderingContext2D.prototype
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      if (/\\d[:-]\\d/.test(text) && x <= this.canvas.width - 20) this.canvas.dataset.time = text
      fillText.call(this, text, x, y)
    }
  }`)
  // The data begins just after a round time, so a step that is longer than the data has no tick in it.
  const start = new Date(2024, 5, 1, 0, 0, 5).getTime()
  const idle = { begun: 1, committed: 1, rolledBack: 0, failures: 0, noAnswer: 0, p50: 1, p99: 1 }
  for (const seconds of [10, 50, 140, 280, 800, 3_400, 20_000, 80_000, 600_000]) {
    const items = () => [0, seconds].map((after) => ({ ...idle, age: Date.now() - start - after * 1_000 }))
    await page.route('**/api/v1/rates*', (route) => route.fulfill({ json: { items: items() } }))
    await page.getByRole('link', { name: 'Overview' }).click()
    await t.notThrowsAsync(page.locator('.chart canvas[data-time]').nth(2).waitFor(), `${seconds} s`)
    await page.getByRole('link', { name: 'Locks', exact: true }).click()
    await page.getByRole('heading', { name: 'Locks' }).waitFor()
  }
})
