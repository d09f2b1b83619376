// Options at their largest values: what they allow fits into the log, a snapshot, and messages to other fragments.
import test from 'ava'
import { OPTIONS } from '../../../plugin/config/options/options.ts'
import { DEFAULT_LIMITS, type Limits, MAX_BRANCH_BYTES, MAX_I32, MAX_TEXT_BYTES } from '../../../tc-core/base/limits.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { clientOf, Harness } from './harness.ts'

function largest(key: string): number {
  const option = OPTIONS.find((one) => one.key === key)
  return option?.type === 'integer' ? option.maximum : Number.NaN
}

/** All limits at their maximum, except the table of outcomes, which would take 10 GB. */
const LIMITS = Object.fromEntries(
  Object.keys(DEFAULT_LIMITS).map((key) => [key, key === 'maxOutcomes' ? 1000 : largest(key)])
) as unknown as Limits

function restartsAlike(h: Harness): boolean {
  const agreed = h.agrees
  h.restart()
  return agreed && h.agrees
}

test('the longest names', (t) => {
  const h = new Harness({ limits: LIMITS })
  const name = 'n'.repeat(MAX_TEXT_BYTES)
  h.client = { ...clientOf('2.6.0'), applicationId: 'a'.repeat(10_000), transactionServiceGroup: 'g'.repeat(10_000) }
  const xid = h.begin(MAX_I32, name)
  t.true(name.startsWith(h.state.sessions.get(xid)!.transactionName.slice(0, 1000)))
  t.true(restartsAlike(h))
  h.client = { ...h.client, applicationId: name }
  t.is(h.request({ type: 1, timeout: 1000, transactionName: 'x' })!.resultCode, 0)
})

test('the largest branch, and the largest report on it', (t) => {
  const h = new Harness({ limits: LIMITS })
  const xid = h.begin()
  const data = 'd'.repeat(MAX_BRANCH_BYTES - 3)
  const { branchId } = h.register(xid, BranchType.AT, { lockKey: 't:1', applicationData: data })
  t.is(h.register(xid, BranchType.AT, { lockKey: 't:22', applicationData: data }).resultCode, 0)
  t.is(h.report(xid, branchId!, 2, `${data}123`).resultCode, 1)
  t.is(h.report(xid, branchId!, 2, `${data}1234`).resultCode, 0)
  t.true(restartsAlike(h))
})

test('the longest time that an RM may take fits what a gateway is told', (t) => {
  const h = new Harness({ limits: LIMITS, rpcTcRequestTimeout: largest('rpcTcRequestTimeout') })
  const xid = h.begin()
  h.tcc(xid)
  h.commit(xid)
  t.is(h.calls[0]!.timeout, MAX_I32)
})
