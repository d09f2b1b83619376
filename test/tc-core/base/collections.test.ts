// Compares SlotMap and Bag with a Map and a Set, and checks that short-lived values do not get into V8's old generation.
import { getHeapSpaceStatistics } from 'node:v8'
import test from 'ava'
import { Bag, RecentMap, SlotMap } from '../../../tc-core/base/collections.ts'
import { collectGarbage } from '../../support/garbage.ts'
import { measurement } from '../../support/measuring.ts'
import { runs } from '../../support/runs.ts'
import { slowTest } from '../../support/slow-test.ts'
import { random } from '../core/random.ts'

slowTest('SlotMap behaves like a Map, including its order, under random changes', (t) => {
  const r = random(5)
  const table = new SlotMap<number, object>()
  const map = new Map<number, object>()
  for (let round = 0; round < 20; round++) {
    const adds = round % 2 === 0 ? 0.8 : 0.2
    for (let i = 0; i < 1000; i++) {
      const key = r.below(4000)
      if (r.next() < adds) {
        const value = { key, i }
        table.set(key, value)
        map.set(key, value)
      } else t.is(table.delete(key), map.delete(key))
      t.is(table.get(key), map.get(key))
      t.is(table.has(key), map.has(key))
    }
    t.is(table.size, map.size)
    t.deepEqual([...table], [...map])
    t.deepEqual([...table.keys()], [...map.keys()])
    t.deepEqual([...table.values()], [...map.values()])
  }
  for (const key of [...map.keys()]) t.true(table.delete(key))
  t.is(table.size, 0)
  table.set(1, {})
  t.is(table.size, 1)
})

test('a RecentMap keeps the last entries, and forgets older ones', (t) => {
  const map = new RecentMap<number, string | null>(10)
  for (let i = 0; i < 100; i++) {
    map.set(i, `${i}`)
    for (let kept = Math.max(0, i - 9); kept <= i; kept++) t.is(map.get(kept), `${kept}`)
    t.is(map.get(i - 20), undefined)
  }
  map.set(95, null)
  t.is(map.get(95), null, 'the newest value counts')
  map.delete(95)
  map.delete(99)
  t.is(map.get(95), undefined)
  t.is(map.get(99), undefined)
})

test('an iteration over a SlotMap includes entries added meanwhile, and skips deleted ones', (t) => {
  const table = new SlotMap<string, string>()
  for (const key of ['a', 'b', 'c']) table.set(key, key)
  const seen: string[] = []
  for (const value of table.values()) {
    seen.push(value)
    if (value === 'a') {
      table.delete('b')
      table.set('d', 'd')
    }
  }
  t.deepEqual(seen, ['a', 'c', 'd'])
})

slowTest('iterations over a busy SlotMap continue like those over a Map, however long they pause', (t) => {
  for (let seed = 1; seed <= runs(4, 20); seed++) {
    const r = random(seed)
    const table = new SlotMap<number, number>()
    const map = new Map<number, number>()
    const begin = () => [table[Symbol.iterator](), map.entries()] as const
    const iterations = [begin(), begin(), begin()]
    const [found, expected]: [unknown[], unknown[]] = [[], []]
    for (let i = 0; i < 30_000; i++) {
      // Some keys stay for long, and others return often.
      const key = r.below(r.next() < 0.99 ? seed : 3 * seed)
      if (r.next() < 0.5) for (const one of [table, map]) one.set(key, i)
      else for (const one of [table, map]) one.delete(key)
      // A peak begins, and ends later with everything else.
      if (i % 10_000 === 5_000)
        for (let more = 1; more <= 3_000; more++) for (const one of [table, map]) one.set(-more, i)
      if (i % 10_000 === 6_000) for (const gone of [...map.keys()]) for (const one of [table, map]) one.delete(gone)
      const n = [0.2, 0.01, 0.001].findLastIndex((share) => r.next() < share)
      if (n < 0) continue
      const [own, other] = iterations[n]!.map((iteration) => iteration.next())
      found.push(own!.value)
      expected.push(other!.value)
      if (other!.done) iterations[n] = begin()
    }
    t.deepEqual(found, expected, `seed ${seed}`)
  }
})

test('a Bag contains what was added, and deletes each item only once', (t) => {
  const r = random(6)
  const bag = new Bag<{ place: number }>()
  const set = new Set<{ place: number }>()
  const all = Array.from({ length: 200 }, () => ({ place: 0 }))
  for (let i = 0; i < 5000; i++) {
    const item = r.pick(all)
    if (set.has(item)) t.is(bag.delete(item), set.delete(item))
    else if (r.next() < 0.5) t.false(bag.delete(item))
    else {
      bag.add(item)
      set.add(item)
    }
    t.is(bag.all().length, set.size)
  }
  t.true(bag.all().every((item) => set.has(item)))
})

const oldBytes = () => getHeapSpaceStatistics().find((space) => space.space_name === 'old_space')!.space_used_size

measurement('the tables of a busy SlotMap do not fill the old generation', (t) => {
  const table = new SlotMap<number, true>()
  collectGarbage()
  const before = oldBytes()
  let most = before
  for (let i = 1; i <= 500_000; i++) {
    table.set(i, true)
    table.delete(i - 32)
    if (i % 10_000 === 0) most = Math.max(most, oldBytes())
  }
  t.true(most - before < 2 * 2 ** 20, `${most - before} bytes`)
})

measurement('short-lived values of a SlotMap do not reach the old generation', (t) => {
  const table = new SlotMap<number, object>()
  collectGarbage()
  const before = oldBytes()
  for (let i = 0; i < 40_000; i++) {
    table.set(i, { i, of: new Array(256).fill(i) })
    table.delete(i - 32)
  }
  t.true(oldBytes() - before < 6 * 2 ** 20, `${oldBytes() - before}`)
})
