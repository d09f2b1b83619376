// The problem of a coordinator that is on hold.
import test from 'ava'
import { GatewayMetrics } from '../../../gateway/clients/metrics.ts'
import { findProblems, withOneHold } from '../../../plugin/problems/rules.ts'
import { errorMessage } from '../../../tc-core/base/errors.ts'

test('the alert counts the transactions of all nodes, also if they have equally many', (t) => {
  const hold = { since: 1_000, undecided: 2, decided: 1, paused: 0 }
  const ofNode = findProblems({ transactions: { now: 0, stuck: [], oldest: [], holders: [], hold } })
  const [first, ...rest] = withOneHold([...ofNode, ...ofNode])
  t.regex(first!.detail, /^Open transactions: 4 undecided, 2 decided, 0 paused.*after 1970-01-01T00:00:01/)
  t.deepEqual([rest, withOneHold([])], [[], []])
})

test('a request that the hold refuses is no further problem, unlike one for a transaction that stays paused', (t) => {
  const refusalsAfter = (message: string) => {
    const metrics = new GatewayMetrics()
    metrics.answered(1, { exception: 'Unknown', message, code: undefined }, 0, undefined)
    return [...metrics.attempts.take().values()].map(({ refusals }) => refusals?.count)
  }
  t.deepEqual(refusalsAfter(errorMessage('SEATA_ON_HOLD')), [undefined])
  t.deepEqual(refusalsAfter(errorMessage('SEATA_TRANSACTION_ON_HOLD', 'x')), [1])
})
