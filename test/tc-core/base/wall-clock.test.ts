// Time for the log while the machine's wall clock is set ahead or back by seconds and hours.
import test from 'ava'
import { STEP_MS, WallClock } from '../../../tc-core/base/wall-clock.ts'

const EPOCH_MS = 1_800_000_000_000
const HOUR_MS = 3_600_000

/** A machine whose wall clock is set by `correct`. Every reading checks that only a large step sets time back. */
function machine(since = 5_000) {
  let steady = since
  let ahead = 0
  let last = 0
  let mayGoBack = false
  const clock = new WallClock(
    () => Math.floor(EPOCH_MS + steady + ahead),
    () => steady
  )
  const now = () => {
    const time = clock.at(steady)
    if (time < last && !mayGoBack) throw new Error(`${time} after ${last}`)
    last = time
    return time
  }
  return {
    now,
    correct: (ms: number) => {
      ahead += ms
      mayGoBack = ms < -STEP_MS
    },
    /** Lets time pass. Returns how much of it passed on the clock. */
    pass: (ms: number, step = 7.3) => {
      const [before, end] = [now(), steady + ms]
      while (steady < end) {
        steady = Math.min(end, steady + step)
        now()
      }
      return last - before
    },
    /** How far the clock is behind the wall clock (ms). */
    get behind() {
      return EPOCH_MS + steady + ahead - now()
    }
  }
}

const within = (value: number, low: number, high: number) => value >= low && value <= high

test('without a correction it is the wall clock', (t) => {
  const m = machine()
  t.is(Math.floor(m.now()), EPOCH_MS + 5_000)
  t.true(within(m.pass(60_000), 59_998, 60_002))
  t.true(within(m.behind, 0, 2))
})

for (const seconds of [3, -3, 9, -9]) {
  test(`a correction by ${seconds} s is applied gradually and complete after ${Math.abs(seconds) * 10} s`, (t) => {
    const m = machine()
    m.pass(1_000)
    m.correct(seconds * 1_000)
    for (let passed = 0; passed < Math.abs(seconds) * 10 - 1; passed++) {
      const second = m.pass(1_000)
      t.true(seconds > 0 ? within(second, 1_080, 1_120) : within(second, 880, 920), `a second that took ${second} ms`)
    }
    m.pass(2_000)
    t.true(within(m.behind, 0, 2), `${m.behind} ms off`)
    t.true(within(m.pass(10_000), 9_998, 10_002))
  })
}

test('after the machine slept, or when its clock was hours behind, the new time is used at once', (t) => {
  const m = machine()
  m.pass(1_000)
  m.correct(3 * HOUR_MS)
  t.true(within(m.pass(200), 3 * HOUR_MS + 150, 3 * HOUR_MS + 250))
  t.true(within(m.pass(10_000), 9_998, 10_002))
  t.true(within(m.behind, 0, 2))
})

test('when a clock was an hour ahead, the corrected time is used at once', (t) => {
  const m = machine()
  m.pass(1_000)
  m.correct(-HOUR_MS)
  m.pass(200)
  t.true(within(m.behind, 0, 2), `${m.behind} ms off`)
  t.true(within(m.pass(10_000), 9_998, 10_002))
})

test('the size of a correction depends on the time passed, not on the number of readings', (t) => {
  const m = machine()
  m.correct(5_000)
  t.true(within(m.pass(20_000, 20_000), 21_990, 22_010))
  t.true(within(m.pass(40_000, 20_000), 42_990, 43_010))
})

test('an interruption between the readings of the two clocks does not set the time back', (t) => {
  for (let interrupted = 1; interrupted <= 4; interrupted++) {
    let [steady, readings] = [0, 0]
    const wall = () => {
      const time = EPOCH_MS + steady
      if (++readings === interrupted) steady += 50
      return time
    }
    const clock = new WallClock(wall, () => steady)
    t.is(clock.at(steady), EPOCH_MS + steady)
    steady += 100
    clock.at(steady)
    t.is(clock.at(steady), EPOCH_MS + steady)
  }
})
