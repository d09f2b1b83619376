// The rule for times, with given records: which durations are known, and who gets the time before a change of leader.
import test from 'ava'
import { otlpOf } from '../../../plugin/admin/traces/otlp.ts'
import { traceOf } from '../../../plugin/admin/traces/recorded.ts'
import { contactsOf } from '../../../plugin/admin/traces/resource-map.ts'
import { treeOf } from '../../../plugin/admin/traces/tree.ts'
import { waterfallOf } from '../../../plugin/admin/traces/waterfall.ts'
import { detailIn, lineOf } from '../../../tc-core/history/lines.ts'
import type { TransactionDetail, TransactionEvent } from '../../../tc-core/operator/operator.ts'
import { VETO } from '../../../tc-core/wire/own-client.ts'

const T = 1_800_000_000_000
const LEADER = { kind: 'leader', at: 12_000 } as const
const DONE = { kind: 'answer', branch: 'pay', at: 20_000, took: 10, status: 'PhaseTwo_Committed' } as const
const refusal = (at: number, status = 'PhaseTwo_CommitFailed_Retryable', branch = 'pay') =>
  ({ kind: 'answer', branch, at, took: 5, status }) as const
const absence = (at: number) => ({ kind: 'no-answer', branch: 'pay', at, took: 0, text: 'not-connected' }) as const
const action = (at: number, name: string) => ({ kind: 'action', at, text: `${name} by ann: a test` }) as const

/** A line as every release has stored it. It ends after 20 s. */
function stored(events: readonly TransactionEvent[], more: Partial<TransactionDetail> = {}, mode = 'TCC') {
  const branchList = Object.entries({ pay: mode, stock: 'AT' }).map(([id, mode]) => {
    return { id, mode, resource: `${id}-db`, client: `${id}:127.0.0.1:1`, status: 'PhaseTwo_Committed' }
  })
  const summary = { xid: 'h:1:1', application: 'shop', status: 'Committed', cause: { kind: 'requested' }, branches: 2 }
  const times = { begun: T, ended: T + 20_000, events: events.map((event) => ({ ...event, at: T + event.at })) }
  return detailIn(JSON.stringify({ ...summary, ...times, branchList, ...more }))
}

const trace = (detail: TransactionDetail) => traceOf(detail, undefined, T + 99_000)
function shares(detail: TransactionDetail): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const { kind, service, ms } of waterfallOf(trace(detail), []).shares)
    sums[service || kind] = (sums[service || kind] ?? 0) + ms
  return sums
}
const registered = ['pay', 'stock'].map((branch) => ({ kind: 'register', branch, at: 1 }) as const)

test('a phase two that a new leader has repeated gives a duration only if it cannot have been over', (t) => {
  for (const [isKnown, ...events] of [
    [false, LEADER],
    [false, { kind: 'decision', at: 37 }, LEADER],
    [false, refusal(5_000), LEADER],
    [false, LEADER, absence(13_000)],
    [false, LEADER, action(13_000, 'retry')],
    [false, LEADER, refusal(13_000, 'PhaseTwo_CommitFailed_XAER_NOTA_Retryable')],
    [false, LEADER, refusal(13_000, undefined, 'stock')],
    [false, { kind: 'failed', at: 5_000 }, action(6_000, 'retry'), LEADER],
    [true, LEADER, { kind: 'decision', at: 13_000 }],
    [true, LEADER, refusal(13_000)],
    [true, { kind: 'failed', at: 5_000 }, LEADER],
    [true, action(5_000, 'pause'), LEADER]
  ] as const) {
    const detail = stored([...events, DONE])
    const [known, about] = [isKnown ? 20_000 : undefined, JSON.stringify(events)]
    t.like(detail, { duration: known, detailsLost: isKnown ? undefined : true }, about)
    t.is(waterfallOf(trace(detail), []).ms, known ?? null, about)
    t.deepEqual(detailIn(lineOf(detail)), detail, about)
  }
  t.is(stored([LEADER, { kind: 'decision', at: 13_000 }, DONE], { declared: true }).duration, undefined)
  t.is(stored([{ kind: 'failed', at: 5_000 }, LEADER, DONE], {}, 'AT').duration, undefined)
})

test('a commit that the caller did not wait for gives no duration after a change of leader', (t) => {
  for (const events of [
    [LEADER, refusal(13_000)],
    [action(5_000, 'pause'), LEADER]
  ]) {
    const detail = stored([...events, DONE])
    const branchList = detail.branchList.map((branch) => ({ ...branch, unseenCommit: branch.id === 'pay' }))
    t.like(detailIn(lineOf({ ...detail, branchList })), { duration: undefined, detailsLost: true })
  }
})

test('nobody gets the time until the new leader has heard from a service', (t) => {
  t.deepEqual(shares(stored([LEADER, refusal(19_000), DONE])), { unknown: 12_000, pay: 8_000 })
  t.deepEqual(shares(stored([LEADER, absence(15_000), refusal(19_000), DONE])), { unknown: 15_000, pay: 5_000 })
  const decided = { kind: 'decision', at: 19_990 } as const
  t.deepEqual(shares(stored([LEADER, decided, DONE])), { unknown: 19_990, pay: 10 })
  const work = 'shop=0&stock=990&pay=8000&the+coordinator=11000'
  t.deepEqual(shares(stored([LEADER, { ...decided, work }, DONE])), { coordinator: 11_000, pay: 8_010, stock: 990 })
})

test('the coordinator gets neither a pause nor the work of an engine', (t) => {
  const start = [...registered, { kind: 'decision', at: 1 } as const]
  t.like(shares(stored([...start, DONE])), { coordinator: 19_989 })
  t.like(shares(stored([...start, action(2, 'pause'), action(19_000, 'resume'), DONE])), { unknown: 19_989 })
  t.like(shares(stored(start, {}, 'SAGA')), { unknown: 19_999 })
  t.like(shares(stored(registered, {}, 'SAGA')), { unknown: 19_999 })
})

test('the graph has neither a veto nor a made-up latency', (t) => {
  const { branchList } = stored([])
  const veto = { ...branchList[1]!, resource: VETO.resourceId }
  const events = [registered[1]!, refusal(5_000), LEADER, refusal(19_000), DONE]
  const one = trace(stored(events, { branchList: [branchList[0]!, veto] }))
  t.deepEqual(
    contactsOf(one, treeOf(one), []).map(({ resource, ms }) => `${resource} ${ms}`),
    ['pay-db null', 'pay-db 5', 'pay-db 10']
  )
})

test('an OTLP file has the marks and the unknown time of its page', (t) => {
  const detail = stored([LEADER, refusal(19_000), action(20_000, 'give-up')], { unconfirmed: true })
  const [root] = (otlpOf(trace(detail)) as any).resourceSpans[0].scopeSpans[0].spans
  t.like(Object.fromEntries(root.attributes.map(({ key, value }: any) => [key, Object.values(value)[0]])), {
    'seata.given_up': true,
    'seata.unconfirmed': true,
    'seata.unknown.ms': '12000'
  })
})
