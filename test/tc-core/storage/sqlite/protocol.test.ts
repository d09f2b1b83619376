// The counters that the process shares with its database thread have 32 bits.
import test from 'ava'
import { CallerSide, newShared, ThreadSide } from '../../../../tc-core/storage/sqlite/protocol.ts'

test('the count of flushes never turns negative, because it could not be sent to workers', (t) => {
  const shared = newShared(1_024)
  const [caller, thread] = [new CallerSide(shared), new ThreadSide(shared)]
  const counts = [2 ** 31 - 1, 1, 2 ** 31 - 1, 1].map((times) => {
    thread.countFlushes(times)
    return caller.flushes
  })
  t.deepEqual(counts, [2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 0])
})
