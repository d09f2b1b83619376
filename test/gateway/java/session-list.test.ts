// A list that is read page by page while it changes: if the reading says that it is complete, no session is missing that was there all the time.
import test from 'ava'
import type { JavaSession } from '../../../gateway/java/console-client.ts'
import type { JavaMode } from '../../../gateway/java/java-url.ts'
import { PAGE_SIZE, readList } from '../../../gateway/java/session-list.ts'
import { random } from '../../tc-core/core/random.ts'
import { session, tablePage } from './fake-console.ts'

interface Scenario {
  readonly mode: JavaMode
  /** Of the sessions at the start, so many were created in the same second. */
  readonly perSecond: number
  /** So many sessions end, and as many are added, between two queries of the store. */
  readonly churn: number
}

async function read({ mode, perSecond, churn }: Scenario, seed: number) {
  const r = random(seed)
  let created = 0
  const create = () => session(4, { gmtCreate: mode === 'db' ? 1_000 * (1 + Math.floor(created++ / perSecond)) : null })
  const list = Array.from({ length: 150 + r.below(150) }, create)
  const lasting = new Set<JavaSession>(list)
  const change = () => {
    for (let n = 0; n < churn; n++) {
      if (r.next() < 0.8) lasting.delete(list.splice(r.below(list.length), 1)[0]!)
      if (r.next() < 0.8) list.push(create())
    }
  }
  const page = async (number: number, size: number) => {
    change()
    const before = list.length
    const items =
      mode === 'db' ? tablePage(list, number, size, () => r.next()) : list.slice((number - 1) * size, number * size)
    change()
    return { items, total: mode === 'db' ? list.length : before }
  }
  let passes = 0
  const { sessions, isComplete } = await readList(mode, await page(1, PAGE_SIZE), page, () => ++passes >= 12)
  const seen = new Set(sessions)
  return { isComplete, missed: [...lasting].filter((one) => !seen.has(one)).length }
}

for (const [name, scenario, isProven] of [
  ['file: sessions come and go', { mode: 'file', perSecond: 1, churn: 5 }, true],
  ['redis: sessions come and go', { mode: 'redis', perSecond: 1, churn: 5 }, true],
  ['db: sessions come and go, ten a second', { mode: 'db', perSecond: 10, churn: 3 }, true],
  ['db: all are of one second', { mode: 'db', perSecond: 1_000, churn: 0 }, undefined],
  ['db: all are of one second, and come and go', { mode: 'db', perSecond: 1_000, churn: 3 }, false]
] as const) {
  test(name, async (t) => {
    let proven = 0
    for (let seed = 1; seed <= 5; seed++) {
      const { isComplete, missed } = await read(scenario, seed)
      if (isComplete) t.is(missed, 0, `seed ${seed}`)
      proven += Number(isComplete)
    }
    if (isProven === undefined) t.true(proven > 0)
    else t.is(proven, isProven ? 5 : 0)
  })
}

test('redis: a list with more pages than the console gives is not complete', async (t) => {
  const numbers: number[] = []
  const isComplete = async (total: number) => {
    const page = async (number: number) => ({ items: [], total: numbers.push(number) && total })
    return (await readList('redis', { items: [], total }, page, () => false)).isComplete
  }
  t.deepEqual([await isComplete(99_900), await isComplete(99_901), Math.max(...numbers)], [true, false, 999])
})

test('db: a session that is counted and is on no page is looked for in 500 requests', async (t) => {
  const full = {
    items: Array.from({ length: PAGE_SIZE }, () => session(4, { gmtCreate: 1_000 })),
    total: PAGE_SIZE + 1
  }
  let requests = 1
  const page = async (number: number) => (requests++ && number === 1 ? full : { ...full, items: [] })
  t.false((await readList('db', full, page, () => false)).isComplete)
  t.is(requests, 500)
})

test('db: a session that has ended does not make up for one that was missed', async (t) => {
  const [ended, missed, ...others] = Array.from({ length: PAGE_SIZE + 2 }, () => session(4, { gmtCreate: 1_000 }))
  const first = { items: [ended!, ...others.slice(1)], total: PAGE_SIZE + 2 }
  const page = async (number: number, size: number) => ({
    items: others.slice((number - 1) * size, number * size),
    total: [missed, ...others].length
  })
  t.false((await readList('db', first, page, () => true)).isComplete)
})
