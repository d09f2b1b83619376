// The pages show what clients have sent as text, and run none of it; nor does a spreadsheet. test/plugin/security/text.process.ts looks at everything else.
import { readFile } from 'node:fs/promises'
import test from 'ava'
import { sendEverywhere, TEXTS } from '../plugin/security/texts.ts'
import { closeBrowser, open } from './browser.ts'
import { startCoordinator } from './coordinator.ts'

const PAGES = ['overview', 'transactions', 'transactions?ended=true', 'locks', 'applications', 'events', 'cluster']

test.after.always(closeBrowser)

test.serial('the pages show texts of clients, and run none of them', async (t) => {
  const { app, url } = await startCoordinator(t)
  const xids: string[] = []
  for (const text of Object.values(TEXTS)) xids.push((await sendEverywhere(app.seata.address!.port, text)).xid)
  const { page, problems } = await open(t, url)
  for (const path of [...PAGES, ...xids.map((xid) => `transactions/${encodeURIComponent(xid)}`)]) {
    await page.goto(`${url}#/${path}`)
    // The network counts as idle only once for each load, and a new hash is no load.
    await page.reload()
    await page.locator('main h1').waitFor()
    await page.waitForLoadState('networkidle')
    t.notRegex(await page.title(), /evil/, path)
    t.is(await page.locator('main :is(script, img, iframe)').count(), 0, path)
    const text = await page.locator('main').innerText()
    t.notRegex(text, /[\u202e\u2067\u009b]/, `${path}: marks that change other text are shown as such`)
  }
  t.deepEqual(problems, [])

  await page.goto(`${url}#/transactions`)
  const [file] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Export as CSV' }).click()
  ])
  t.regex(file.suggestedFilename(), /^[\w-]+\.csv$/)
  const cells = cellsOf(await readFile(await file.path(), 'utf8'))
  t.true(cells.includes(`'${TEXTS.formula}`), 'the formula is there, as text')
  t.deepEqual(
    cells.filter((cell) => /^[=+@\t\r-]/.test(cell)),
    []
  )
})

/** Read as a spreadsheet does. */
function cellsOf(csv: string): string[] {
  return [...csv.slice(1).matchAll(/(?:^|,|\r\n)(?:"((?:[^"]|"")*)"|([^",\r\n]*))/g)].map(
    ([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain
  )
}
