// Which transactions a process reports to people.
import test from 'ava'
import { TroubledTransactions } from '../../../plugin/alerts/transactions.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { OperateResult } from '../../../tc-core/wire/messages/index.ts'
import { bodyOf } from '../../gateway/fake-upstream.ts'
import { summary } from '../../gateway/operations/fake-fragments.ts'
import { eventually } from '../../support/eventually.ts'

test('a transaction that is retried is reported after a minute, and by the next leader at once', async (t) => {
  let answers = 0
  const request = (link: LinkRequest) => {
    answers++
    const json = JSON.stringify({ failed: [summary('failed', 1)], retrying: [summary('a', 2), summary('b', 3)] })
    link.answer(bodyOf({ type: OperateResult.code, json }))
  }
  let now = 1
  const runtime = {
    ...systemRuntime,
    steady: () => now,
    timer: (_: number, then: () => void) => systemRuntime.timer(1, then)
  }
  const transactions = new TroubledTransactions({
    fragments: () => [{ fragment: 0, role: 'leader' }],
    request,
    runtime
  })
  t.teardown(() => transactions.close())
  const found = () => transactions.findings.map(({ subject }) => subject).join()
  await eventually(() => answers > 3)
  t.is(found(), 'failed')
  transactions.reported = new Set(['b'])
  await eventually(() => found() !== 'failed')
  t.is(found(), 'failed,b', 'a transaction that people know of seems to be solved after a failover')
  now += 60_000
  await eventually(() => found() === 'failed,a,b')
})
