// Which transactions a process reports to people.
import test from 'ava'
import { transactionGauges } from '../../../plugin/alerts/transaction-gauges.ts'
import { ledSource, TroubledTransactions } from '../../../plugin/alerts/transactions.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { OperateResult } from '../../../tc-core/wire/messages/index.ts'
import { bodyOf } from '../../gateway/fake-upstream.ts'
import { summary } from '../../gateway/operations/fake-fragments.ts'
import { TestClock } from '../../support/clock.ts'

test('a transaction that is retried is reported after a minute, and by the next leader at once', async (t) => {
  let answers = 0
  const request = (link: LinkRequest) => {
    answers++
    const json = JSON.stringify({
      stages: { failed: 1 },
      failed: [summary('failed', 1)],
      retrying: [summary('a', 2), summary('b', 3)]
    })
    link.answer(bodyOf({ type: OperateResult.code, json }))
  }
  const runtime = new TestClock()
  const transactions = new TroubledTransactions(
    ledSource({
      fragments: () => [{ fragment: 0, role: 'leader' }],
      request,
      runtime
    })
  )
  t.teardown(() => transactions.close())
  const found = () => transactions.findings.map(({ subject }) => subject).join()
  await runtime.until(() => answers > 3)
  t.is(found(), 'failed')
  transactions.reported = new Set(['b'])
  await runtime.until(() => found() !== 'failed')
  t.is(found(), 'failed,b', 'a transaction that people know of seems to be solved after a failover')
  await runtime.advance(60_000)
  t.is(found(), 'failed,a,b')
})

test('a failure is one event, and the gauges follow the state', async (t) => {
  const failed = [{ ...summary('x', 1_000), status: 'RollbackFailed', trouble: 'dirty', failed: 1_500 }]
  let overview = { stages: { failed: 1 }, failed, retrying: [summary('r', 3_000)], retryingCount: 250 }
  let answers = 0
  const request = (link: LinkRequest) => {
    answers++
    link.answer(bodyOf({ type: OperateResult.code, json: JSON.stringify(overview) }))
  }
  const runtime = new TestClock()
  const noted: object[] = []
  const fragments = () =>
    [0, 1].map((fragment) => ({ fragment, role: fragment === 0 ? 'leader' : 'follower' }) as const)
  const transactions = new TroubledTransactions(ledSource({ fragments, request, runtime }), (change) =>
    noted.push(change)
  )
  t.teardown(() => transactions.close())
  const gauges = transactionGauges('n1', transactions, () => 10_000)
  const values = () => gauges.flatMap((family) => family.samples().map(({ value }) => value))
  await runtime.until(() => answers > 3)
  t.deepEqual(values(), [1, 250, 0, 9, 7, 0])
  t.deepEqual(noted, [{ kind: 'transaction', event: 'rollback-failed', subject: 'x', text: 'dirty', at: 1_500 }])
  overview = { stages: { failed: 0 }, failed: [], retrying: [], retryingCount: 0 }
  await runtime.until(() => values().every((value) => value === 0))
})
