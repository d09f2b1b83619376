// The clock of a process: constant while code runs without a break, and never outdated afterwards.
import test from 'ava'
import { exactNow, systemRuntime, unixNow } from '../../../tc-core/base/runtime.ts'

/** Blocks for at least this long. */
function busy(ms: number): void {
  const end = performance.now() + ms
  while (performance.now() < end);
}

test('the time is constant while code runs without a break, and new afterwards', async (t) => {
  await new Promise(setImmediate)
  const before = exactNow()
  busy(3)
  t.is(exactNow(), before)
  await null
  const after = exactNow()
  t.true(after >= before + 3, `${after - before}`)
  busy(3)
  await new Promise(setImmediate)
  t.true(exactNow() >= after + 3)
  const earlier = Date.now()
  await null
  const now = systemRuntime.now()
  t.true(now > earlier - 1000 && now < Date.now() + 1000)
})

test('the monotonic clock has whole ms and starts high, so 0 is always long ago', async (t) => {
  const before = systemRuntime.steady()
  t.true(Number.isInteger(before) && before > 3_600_000)
  await systemRuntime.sleep(20)
  const passed = systemRuntime.steady() - before
  t.true(passed >= 18, `${passed}`)
})

test('the exact time and the time of the turn come from the same clock, and never contradict each other', async (t) => {
  await new Promise(setImmediate)
  const turn = systemRuntime.now()
  busy(5)
  const exact = unixNow()
  t.true(Number.isInteger(turn) && exact >= turn + 5, `${exact - turn}`)
  await new Promise(setImmediate)
  t.true(systemRuntime.now() >= Math.floor(exact))
})
