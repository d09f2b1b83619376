// A capture returns the items of one moment while the collection changes.
import test from 'ava'
import { Capture } from '../../../../tc-core/core/snapshot/capture.ts'
import { IS_MEASURING, stopwatch } from '../../../support/measuring.ts'

interface Item {
  readonly sequence: number
  value: number
}

/** A live collection, and a capture of it. */
function capture(size: number) {
  const live = new Map(Array.from({ length: size }, (_, n): [number, Item] => [n + 1, { sequence: n + 1, value: 0 }]))
  const items = live.values()
  let ahead: Item | undefined
  const after = (sequence: number) => {
    while (!ahead || ahead.sequence <= sequence || live.get(ahead.sequence) !== ahead) {
      ahead = items.next().value
      if (!ahead) return null
    }
    return ahead
  }
  return { live, captured: new Capture<Item>({ after }, size, (item) => ({ ...item })) }
}

/** All remaining items. */
function rest(captured: Capture<Item>): Item[] {
  const items: Item[] = []
  for (let item = captured.next(); item; item = captured.next()) items.push(item)
  return items
}

test('everything comes once, in order and as it was, whatever changes, goes and comes meanwhile', (t) => {
  const { live, captured } = capture(50)
  const change = (sequence: number) => {
    const item = live.get(sequence)!
    captured.keep(item)
    item.value++
    return item
  }
  const items: Item[] = []
  for (let turn = 0; turn < 20; turn++) {
    // Items far ahead and just ahead, some twice, some already returned. Every other one is removed.
    for (const sequence of [50 - turn, turn + 2, turn + 1, 1]) if (live.has(sequence)) change(sequence)
    if (turn % 2 === 0) live.delete(50 - turn)
    live.set(100 + turn, { sequence: 100 + turn, value: 0 })
    items.push({ ...captured.next()! })
  }
  items.push(...rest(captured))
  t.deepEqual(
    items,
    Array.from({ length: 50 }, (_, n) => ({ sequence: n + 1, value: 0 }))
  )
})

for (const [order, place] of [
  ['in order', (n: number) => n + 1],
  ['the last one first', (n: number, size: number) => size - n]
] as const) {
  test(`each of many things that change ${order} before their turn costs the same`, (t) => {
    const size = IS_MEASURING ? 400_000 : 20_000
    const { live, captured } = capture(size)
    // If the cost grew with their number, this would take minutes.
    const within = stopwatch(t)
    for (let n = 0; n < size; n++) captured.keep(live.get(place(n, size))!)
    t.is(rest(captured).length, size)
    within(10_000)
  })
}
