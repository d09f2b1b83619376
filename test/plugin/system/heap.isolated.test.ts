// The V8 options for the heap, as the amount of live data changes.
import test from 'ava'
import { tuneHeap } from '../../../plugin/system/heap.ts'
import { collectGarbage } from '../../support/garbage.ts'

test('a small heap may grow much before it is collected, and a large one as V8 decides', async (t) => {
  // V8's observer for collections does not keep a process alive.
  const busy = setInterval(() => {}, 1000)
  t.teardown(() => clearInterval(busy))
  const told: string[] = []
  let heard = () => {}
  tuneHeap((flag) => {
    told.push(flag)
    heard()
  }, 4)
  const collected = () => {
    const next = new Promise<void>((then) => (heard = then))
    collectGarbage()
    return next
  }
  t.is(told.shift(), '--no-allocation-site-pretenuring')
  t.deepEqual(told, ['--heap-growing-percent=400'])
  const alive: number[][] = Array.from({ length: 100 }, () => new Array(131_072).fill(1.5))
  await collected()
  t.deepEqual(told.slice(1), ['--heap-growing-percent=0'])
  t.is(alive.length, 100)
  alive.length = 0
  await collected()
  t.deepEqual(told.slice(2), ['--heap-growing-percent=400'])
})

test('with few cores, the young generation is collected without helper threads', (t) => {
  const told: string[] = []
  tuneHeap((flag) => void told.push(flag), 2)
  t.is(told[0], '--no-parallel-scavenge')
})
