// The simulator: one run with faults, and its virtual time. `npm run test:sim` has more runs.
import test from 'ava'
import { slowTest } from '../support/slow-test.ts'
import { outcomesOf, seeds } from './pool.ts'
import { Time } from './time.ts'

slowTest('a run with faults has no breach', async (t) => {
  const [outcome] = await outcomesOf(seeds(1_000_001, 1), 1)
  t.is(outcome!.breach, null, `npm run sim -- --seed ${outcome!.seed} --trace`)
  t.true(outcome!.counts.committed! > 10)
})

test('all ticks and promises are completed between two events, and cancelled events do not run', async (t) => {
  const time = new Time()
  const seen: string[] = []
  time.at(1, () => {
    void (async () => {
      for (let n = 0; n < 1_000; n++) await null
      process.nextTick(() => void Promise.resolve().then(() => queueMicrotask(() => seen.push('rest'))))
    })()
  })
  time.at(1, () => seen.push('next'))
  time.at(0.5, () => seen.push('before'))
  time.at(2, () => seen.push('never')).run = null
  await time.run(() => false)
  t.deepEqual(seen, ['before', 'rest', 'next'])
  t.is(time.events, 3)
})
