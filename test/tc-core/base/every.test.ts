// Periodic work never overlaps itself.
import test from 'ava'
import { every } from '../../../tc-core/base/runtime.ts'
import { TestClock } from '../../support/clock.ts'

test('rounds are skipped while the last one runs', async (t) => {
  const clock = new TestClock()
  const start = clock.steady()
  const rounds: number[] = []
  every(clock, 100, async () => {
    rounds.push(clock.steady() - start)
    if (rounds.length === 1) await clock.sleep(250)
  })
  await clock.advance(550)
  t.deepEqual(rounds, [100, 400, 500])
})
