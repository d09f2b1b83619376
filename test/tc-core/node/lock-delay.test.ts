// Only busy nodes of large clusters let messages about locks wait for each other.
import test from 'ava'
import { Drained } from '../../../tc-core/core/model/lock-messages.ts'
import { delayOf } from '../../../tc-core/node/lock-delay.ts'

test('limit: the delay grows with the nodes, up to 10 ms', (t) => {
  const delays = (busy: number) =>
    [3, 6, 12, 24, 200].map((nodes) => delayOf({ type: Drained.code, version: 1 }, busy, nodes))
  t.deepEqual(delays(84), [0, 0, 0, 0, 0])
  t.deepEqual(delays(85), [0, 1, 2, 4, 10])
})
