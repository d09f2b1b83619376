// When a leader that waits for its store tells the others to take over.
import test from 'ava'
import { ReplicaStatus } from '../../../../tc-core/cluster/leadership/replica-status.ts'
import type { Replica } from '../../../../tc-core/replica/replica.ts'

test('a stalled leader gives up after 200 ms, but the time in which it was too busy to look does not count', (t) => {
  const givesUpAfter = (turnMs: number) => {
    const status = new ReplicaStatus({ role: 'leader', index: 1, leading: false } as Replica, 1)
    for (let ms = 0; ; ms += turnMs) {
      status.observeService(1 + ms, 0)
      if (status.isFailing(1 + ms)) return ms
    }
  }
  t.deepEqual([10, 50, 300].map(givesUpAfter), [200, 200, 1_200])
})
