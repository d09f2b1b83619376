// The Chromium of this machine, driven by Playwright.

import { accessSync, constants, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { TestContext } from '../support/context.ts'
import { PATIENCE_MS } from '../support/eventually.ts'

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')

const FLAGS = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync'
]

function find(): string {
  const folders = (process.env.PATH ?? '').split(delimiter)
  for (const name of ['chromium', 'chromium-browser', 'google-chrome']) {
    for (const folder of folders) {
      const path = join(folder, name)
      try {
        accessSync(path, constants.X_OK)
        return path
      } catch {
        // Not here.
      }
    }
  }
  throw new Error('there is no Chromium on PATH: install the package chromium')
}

let browser: Promise<Browser> | undefined

/** One browser for all tests of a file; it ends with the process. */
function launch(): Promise<Browser> {
  return (browser ??= chromium.launch({ executablePath: find(), args: FLAGS }))
}

export async function closeBrowser(): Promise<void> {
  await (await browser)?.close()
  browser = undefined
}

export interface View {
  readonly width?: number
  readonly height?: number
  readonly dark?: boolean
  readonly locale?: string
}

/** A page in a context of its own. Problems that the browser reports fail the test: they include breaches of the Content-Security-Policy. */
export async function open(
  t: TestContext,
  url: string,
  { width = 1280, height = 900, dark = false, locale = 'en-GB' }: View = {}
): Promise<{ page: Page; problems: string[] }> {
  const context = await (await launch()).newContext({
    viewport: { width, height },
    colorScheme: dark ? 'dark' : 'light',
    locale,
    acceptDownloads: true
  })
  t.teardown(() => context.close())
  context.setDefaultTimeout(PATIENCE_MS)
  const page = await context.newPage()
  const problems: string[] = []
  page.on('pageerror', (error) => problems.push(String(error.stack ?? error)))
  page.on('console', (message) => {
    if (message.type() === 'error' || message.type() === 'warning')
      problems.push(`${message.text()} ${message.location().url}`.trim())
  })
  const own = new URL(url).origin
  page.on('request', (request) => {
    const { origin, protocol } = new URL(request.url())
    if (origin !== own && protocol.startsWith('http')) problems.push(`request to ${request.url()}`)
  })
  await page.goto(url)
  return { page, problems }
}

/**
 * What axe finds wrong for people with disabilities, with the elements. The browser runs axe outside of the page's Content-Security-Policy. While a dialog
 * is open, nothing else can be used.
 */
export async function violations(page: Page): Promise<string[]> {
  await page.evaluate(readFileSync(AXE, 'utf8'))
  return page.evaluate(`axe.run(document.querySelector('dialog[open]') ?? document).then(({ violations }) => violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => id + ': ' + html.slice(0, 200) + ' ' + failureSummary)))`)
}

/** Throws if the browser has no Chinese font. It then draws the same empty box for every Chinese character. */
export async function requireChineseFont(page: Page): Promise<void> {
  const [one, other] = await page.evaluate<string[]>(`['事', '务'].map((character) => {
    const canvas = document.createElement('canvas')
    const context = canvas.getContext('2d')
    context.font = '20px ' + getComputedStyle(document.body).fontFamily
    context.fillText(character, 0, 20)
    return canvas.toDataURL()
  })`)
  if (one === other) throw new Error('the browser has no Chinese font: install the package fonts-noto-cjk')
}

/** With SCREENSHOTS=1, saves the page as a picture of the manual. */
export async function picture(page: Page, name: string, maxHeight = 2_000): Promise<void> {
  if (process.env.SCREENSHOTS !== '1') return
  if (/\p{Script=Han}/u.test(await page.locator('main').innerText())) await requireChineseFont(page)
  await page.evaluate('document.activeElement.blur()')
  const height = await page.evaluate<number>(
    'Math.ceil(document.querySelector("main").lastElementChild.getBoundingClientRect().bottom) + 20'
  )
  const clip = { x: 0, y: 0, width: 1280, height: Math.min(maxHeight, height) }
  await page.screenshot({
    path: join(import.meta.dirname, `../../docs/images/console-${name}.png`),
    clip,
    fullPage: true
  })
}
