// Callers that arrive during a run share the next one.
import test from 'ava'
import { SharedRuns } from '../../../tc-core/base/shared-runs.ts'

test('many calls during a run cause one more, also if that run fails', async (t) => {
  let count = 0
  const runs = new SharedRuns(async () => {
    if (++count === 1) throw new Error('down')
  })
  const [first, ...others] = Array.from({ length: 50 }, () => runs.run())
  await t.throwsAsync(first!, { message: 'down' })
  await Promise.all(others)
  t.deepEqual([count, runs.isRunning], [2, false])
})
