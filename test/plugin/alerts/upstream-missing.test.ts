// Gateways with Java servers sign the record of groups. A missing name proves nothing while that cannot be done.
import test from 'ava'
import { GroupAssignments } from '../../../gateway/migration/group-assignments.ts'
import type { GroupRecord, GroupState } from '../../../tc-core/link/group-state.ts'
import { TestClock } from '../../support/clock.ts'
import { silentLog } from '../../support/log.ts'

test('the gateways with Java servers are unknown while the record cannot be read', async (t) => {
  const runtime = new TestClock()
  const gateway = { id: '1', name: 'g1', url: '', localUrl: '', network: '' }
  const state = { number: 1, places: [], move: null, gateways: [gateway] } as unknown as GroupState
  let isAway = false
  const record: GroupRecord = {
    change: async () => (isAway ? Promise.reject(new Error('no answer')) : { state }),
    openTransactions: async () => []
  }
  const assignments = new GroupAssignments({ record, runtime, logger: silentLog, configured: () => 'java' })
  t.teardown(() => assignments.close())
  await assignments.join(gateway)
  for (isAway of [false, true, false]) {
    await runtime.advance(6_000)
    t.deepEqual(assignments.gateways, isAway ? null : [gateway])
  }
})
