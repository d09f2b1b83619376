// What the alerts learn from the console of Java servers.
import test from 'ava'
import { JavaTransactions } from '../../../gateway/operations/java-transactions.ts'
import { javaSource } from '../../../plugin/alerts/java-source.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'

const HOUR_MS = 3_600_000

test('a long transaction that has just been decided is not stuck', async (t) => {
  const sessions = [
    { xid: 'java:8091:1', status: GlobalStatus.AsyncCommitting, timeout: 2 * HOUR_MS },
    { xid: 'java:8091:2', status: GlobalStatus.CommitRetrying, timeout: 2 * HOUR_MS },
    { xid: 'java:8091:3', status: GlobalStatus.AsyncCommitting, timeout: 60_000 }
  ].map((one) => ({ ...one, transactionServiceGroup: 'shop', beginTime: Date.now() - HOUR_MS }))
  const list = new JavaTransactions({ name: 'java', sessions: async () => ({ sessions, total: 3 }) }, systemRuntime)
  const { overviews } = await javaSource([list]).look([])
  const stuck = overviews.get(0)!.retrying.map(({ xid }) => xid)
  t.deepEqual(stuck.sort(), ['java:8091:2', 'java:8091:3'])
})
