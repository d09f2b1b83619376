// Long work in slices: requests get their turn in between, and short work need not wait for long work.
import test from 'ava'
import { MAX_WORK, SliceScheduler } from '../../../../tc-core/replica/leader/slice-scheduler.ts'
import { TestClock } from '../../../support/clock.ts'

/** Deferred calls wait for `pass` as well. */
function fake() {
  const clock = new TestClock()
  clock.defer = (then) => void clock.timer(0, then)
  return { clock, pass: (ms: number) => clock.pass(ms) }
}

test('one slice in a turn, then a pause; all work advances', (t) => {
  const { clock, pass } = fake()
  const done: string[] = []
  const work = (name: string, slices: number) => () => {
    done.push(name)
    return --slices === 0
  }
  const scheduler = SliceScheduler.of(clock)
  t.is(SliceScheduler.of(clock), scheduler, 'all fragments of a process share it')
  scheduler.add(work('long', 3))
  scheduler.add(work('short', 1))
  t.deepEqual(done, [], 'not within the request')
  pass(0)
  t.deepEqual(done, ['long'])
  pass(1)
  t.deepEqual(done, ['long'], 'requests have their turn')
  for (let i = 0; i < 3; i++) pass(2)
  t.deepEqual(done, ['long', 'short', 'long', 'long'])
  t.is(clock.timers, 0, 'nothing is left')
  pass(1_000)
  scheduler.add(work('next', 1))
  pass(0)
  t.is(done.at(-1), 'next', 'and after a while the next one begins at once')
})

test('limit: work that waits', (t) => {
  const { clock, pass } = fake()
  const scheduler = SliceScheduler.of(clock)
  for (let i = 0; i < MAX_WORK; i++) t.true(scheduler.add(() => true))
  t.false(scheduler.add(() => true))
  pass(0)
  t.true(scheduler.add(() => true))
})
