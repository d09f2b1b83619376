// Whether people with disabilities can use every page in every state, as far as axe can tell: with dialogs, menus, empty lists and failures.
import test from 'ava'
import type { Page } from 'playwright-core'
import { longTest } from '../support/long-test.ts'
import { closeBrowser, open, type View, violations } from './browser.ts'
import * as data from './fake-data.ts'
import { type Fake, startFake } from './fake-server.ts'
import { at, PAGES } from './places.ts'

test.after.always(closeBrowser)

interface State {
  readonly hash: string
  /** What the server does. */
  readonly server?: (fake: Fake) => void
  readonly enter?: (page: Page) => Promise<unknown>
  /** There when the state is reached. Texts depend on the language. */
  readonly shown: string
}

const click = (selector: string) => (page: Page) => page.locator(selector).first().click()
const typed = (selector: string, text: string) => (page: Page) => page.locator(selector).fill(text)
const answer = (path: string, json: object) => (page: Page) =>
  page.route(`**/${path}`, (route) => route.fulfill({ status: 409, json })).then(() => {})
const inOrder =
  (...steps: ((page: Page) => Promise<unknown>)[]) =>
  async (page: Page) => {
    for (const step of steps) await step(page)
  }

const openAll = async (page: Page) => {
  await page.locator('main details').first().waitFor()
  await page.evaluate("document.querySelectorAll('details').forEach((one) => { one.open = true })")
}

const REFUSED = {
  xid: data.DIRTY,
  refused: { code: 'busy', text: 'busy' },
  dangerous: false,
  status: { before: 'RollbackFailed', after: 'RollbackFailed' },
  branches: [],
  rows: [],
  rowCount: 0
}
/** Opens the dialog for all transactions of the list, and lets it count them. */
const countMany = inOrder(
  (page) =>
    page
      .route('**/api/v1/act', (route) => {
        const refused = [{ xid: data.DIRTY, text: 'an RM is at work' }]
        const items = data.details().filter(({ xid }) => xid === data.RETRYING)
        const counted = {
          matches: 2,
          xids: [data.DIRTY, data.RETRYING],
          items,
          refused,
          dangerous: 1,
          confirm: 'give-up 2',
          unavailable: [1]
        }
        const lines = [{ xid: data.RETRYING, refused: null }]
        const isDry = route.request().postDataJSON().dryRun === true
        return route.fulfill({
          body: isDry ? JSON.stringify(counted) : lines.map((line) => JSON.stringify(line)).join('\n')
        })
      })
      .then(() => {}),
  click('main:has([role=table]) .tools > button'),
  (page) => page.locator('dialog select').selectOption('give-up')
)

const broken = (fake: Fake) => {
  fake.broken = 503
}
const atJava = (fake: Fake) => {
  fake.details = fake.details.map((one) => ({ ...one, server: 'java:raft://10.0.0.5:8091', actions: [] }))
}

const STATES: Readonly<Record<string, State>> = {
  ...Object.fromEntries(Object.entries(PAGES).map(([name, hash]) => [name, { hash, shown: '[role=table]' }])),
  'an action': { hash: at(data.DIRTY), enter: click('.actions .main'), shown: 'dialog .plan' },
  'a dangerous action': { hash: at(data.DIRTY), enter: click('.actions .danger'), shown: 'dialog .notice.warn' },
  'a refused action': {
    hash: at(data.DIRTY),
    enter: inOrder(answer('plan', REFUSED), click('.actions .main')),
    shown: 'dialog .notice.bad'
  },
  'an action that is done': {
    hash: at(data.RETRYING),
    enter: inOrder(
      click('.actions .main'),
      typed('dialog .field:nth-child(1) input', 'Kim'),
      typed('dialog .field:nth-child(2) input', 'why'),
      click('dialog [type=submit]')
    ),
    shown: 'main .notice.good'
  },
  'all that opens on the page of a transaction': {
    hash: at(data.DIRTY),
    enter: openAll,
    shown: '.guide details[open]'
  },
  'a transaction at Java servers': { hash: at(data.DIRTY), server: atJava, shown: 'main .notice.info' },
  'an unknown transaction': { hash: at('10.0.0.1:8091:1'), shown: 'main > p' },
  'a failed page of a transaction': { hash: at(data.DIRTY), server: broken, shown: 'main .notice.bad' },
  'actions on many': {
    hash: '#/transactions?stage=failed',
    enter: click('main:has([role=table]) .tools > button'),
    shown: 'dialog select'
  },
  'actions on many that are counted': {
    hash: '#/transactions?stage=failed',
    enter: countMany,
    shown: 'dialog details[open]'
  },
  'actions on many that are done': {
    hash: '#/transactions?stage=failed',
    enter: inOrder(
      countMany,
      typed('dialog [autocomplete=username]', 'Kim'),
      typed('dialog [maxlength="500"]', 'why'),
      typed('dialog [autocomplete=off]', 'give-up 1'),
      click('dialog [type=submit]')
    ),
    shown: 'dialog .notice.good'
  },
  'a choice of columns': { hash: '#/transactions', enter: click('.tools .menu summary'), shown: '.menu[open] input' },
  'a list that is being read': {
    hash: '#/transactions',
    enter: inOrder((page) => page.route('**/transactions?**', () => {}).then(() => {}), click('.tabs a:last-child')),
    // The old list, or that there is none yet.
    shown: 'main [aria-busy=true]'
  },
  'an export': {
    hash: '#/transactions',
    enter: inOrder(
      (page) => page.route('**/transactions?**', () => {}).then(() => {}),
      click('.tools > button:last-child')
    ),
    shown: '.tools [role=status] + button'
  },
  'more filters': { hash: '#/transactions', enter: click('.filter .more summary'), shown: '.more[open] input' },
  'transactions of Java servers': { hash: '#/transactions', server: atJava, shown: 'table .badge:nth-child(2)' },
  'no transaction': { hash: '#/transactions?name=nothing', shown: '.empty[aria-busy=false]' },
  'no ended transaction': { hash: '#/transactions?ended=true&xid=nothing', shown: '.empty[aria-busy=false]' },
  'no lock': { hash: '#/locks?key=nothing', shown: '.empty[aria-busy=false]' },
  'no event': { hash: '#/events?text=nothing', shown: '.empty[aria-busy=false]' },
  'release of a row': { hash: '#/locks', enter: click('table button'), shown: 'dialog .plan' },
  'a node to drain': { hash: '#/cluster', enter: click('.row-actions button'), shown: 'dialog input' },
  'a node to remove': { hash: '#/cluster', enter: click('.row-actions button:last-child'), shown: 'dialog code' },
  'details of applications': {
    hash: '#/applications',
    enter: openAll,
    shown: 'details[open]'
  },
  'no problems': {
    hash: '',
    server: (fake) => {
      fake.isFine = true
    },
    shown: '.fine'
  },
  ...Object.fromEntries(
    ['', 'transactions', 'locks', 'applications', 'cluster', 'events'].map((page) => [
      `a failed page: ${page || 'overview'}`,
      { hash: `#/${page}`, server: broken, shown: 'main .notice.bad' }
    ])
  ),
  'no such page': { hash: '#/nothing', shown: 'main h1' }
}

const PHONE = { width: 360, height: 740 }
/** Each colour, language and size. With ALL=1 also each combination. */
const VIEWS: readonly View[] = [
  {},
  { ...PHONE, dark: true, locale: 'zh-CN' },
  ...(process.env.ALL
    ? [
        { dark: true },
        { locale: 'zh-CN' },
        { dark: true, locale: 'zh-CN' },
        PHONE,
        { ...PHONE, dark: true },
        { ...PHONE, locale: 'zh-CN' }
      ]
    : [])
]

for (const view of VIEWS) {
  const name = [view.width ? 'phone' : 'desktop', view.dark ? 'dark' : 'light', view.locale ?? 'English'].join(', ')
  longTest(`all states: ${name}`, async (t) => {
    const fake = await startFake(t)
    const usual = { ...fake }
    const { page } = await open(t, fake.url, view)
    let isOdd = false
    const found: Record<string, unknown> = {}
    for (const [state, { hash, server, enter, shown }] of Object.entries(STATES)) {
      Object.assign(fake, usual)
      server?.(fake)
      await page.unrouteAll()
      // What was seen of a server in trouble must be forgotten. Otherwise another page is enough, which is quicker.
      if (server || isOdd) await page.goto('about:blank')
      else {
        await page.goto(`${fake.url}#/nothing`)
        await page.locator('main > p > a[href="#/overview"]').waitFor()
      }
      isOdd = server !== undefined
      await page.goto(`${fake.url}${hash}`)
      try {
        await enter?.(page)
        await page.locator(shown).first().waitFor()
        const wrong = await violations(page)
        const wide = Number(await page.evaluate('document.documentElement.scrollWidth - innerWidth'))
        if (wide > 0) wrong.push(`it is ${wide} pixels too wide`)
        if (wrong.length > 0) found[state] = wrong
      } catch (error) {
        found[state] = (error as Error).message
      }
    }
    t.deepEqual(found, {})
  })
}
