// Deadlines and pauses between retries.
import { getEventListeners } from 'node:events'
import test from 'ava'
import { backoff, pause, withDeadline } from '../../../tc-core/base/timing.ts'
import { TestClock } from '../../support/clock.ts'

test('work that ends in time settles the result, and leaves no timer', async (t) => {
  const clock = new TestClock()
  const work = Promise.withResolvers<string>()
  const result = withDeadline(clock, 100, work.promise, () => 'late')
  clock.pass(99)
  work.resolve('done')
  t.is(await result, 'done')
  await t.throwsAsync(withDeadline(clock, 100, Promise.reject(new Error('failed'))), { message: 'failed' })
  t.is(clock.timers, 0)
})

test('at the deadline, onTimeout decides, and a later failure of the work is ignored', async (t) => {
  const clock = new TestClock()
  const work = Promise.withResolvers<string>()
  const results = Promise.allSettled([
    withDeadline(clock, 100, work.promise),
    withDeadline(clock, 100, work.promise, () => 'late'),
    withDeadline(clock, 100, work.promise, () => {
      throw new Error('too late')
    })
  ])
  clock.pass(100)
  work.reject(new Error('failed'))
  t.deepEqual(await results, [
    { status: 'fulfilled', value: undefined },
    { status: 'fulfilled', value: 'late' },
    { status: 'rejected', reason: new Error('too late') }
  ])
})

test('the pause doubles up to its limit, however many failures there are', (t) => {
  t.deepEqual(
    [0, 1, 2, 3, 4, 5_000].map((failures) => backoff(failures, 100, 500)),
    [0, 100, 200, 400, 500, 500]
  )
})

test('a pause ends after its time or at an abort, and leaves nothing behind', async (t) => {
  const clock = new TestClock()
  const stopping = new AbortController()
  const [short, long] = [pause(clock, 100, stopping.signal), pause(clock, 200, stopping.signal)]
  clock.pass(100)
  await short
  t.is(getEventListeners(stopping.signal, 'abort').length, 1)
  stopping.abort()
  await Promise.all([long, pause(clock, 100, stopping.signal)])
  t.is(clock.timers, 0)
})
