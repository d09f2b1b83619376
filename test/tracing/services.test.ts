// Which service a trace names, from the record of a transaction with given times.
import test from 'ava'
import { traceOf } from '../../plugin/admin/traces/recorded.ts'
import { waterfallOf } from '../../plugin/admin/traces/waterfall.ts'
import { detailIn } from '../../tc-core/history/lines.ts'
import type { TransactionDetail, TransactionEvent } from '../../tc-core/operator/operator.ts'

const T = 1_800_000_000_000
const NOW = 216_000
const DONE = 'PhaseTwo_Committed'
const DECISION = { kind: 'decision', at: 1_000 } as const

/** @param branches by service: the mode, and the time of the registration if it is known */
function view(
  branches: Record<string, [string, number?]>,
  events: TransactionEvent[] = [DECISION],
  more: Partial<TransactionDetail> = {}
) {
  const list = Object.entries(branches)
  const registrations = list.flatMap(([branch, [, at]]) => (at ? { kind: 'register', branch, at } : []))
  const record = {
    ...{ xid: 'h:1:1', application: 'orders', status: 'Committed', begun: T, ended: T + 5_000, branches: list.length },
    branchList: list.map(([id, [mode]]) => ({ id, mode, resource: `${id}-db`, client: `${id}:127.0.0.1:1` })),
    events: [...registrations, ...events].map((event) => ({ ...event, at: T + event.at })),
    ...more
  }
  return waterfallOf(traceOf(detailIn(JSON.stringify(record)), undefined, T + NOW), [])
}

test('time belongs to the next AT branch or to the preceding other one, and to both if it may be either', (t) => {
  const text = (...args: Parameters<typeof view>) => view(...args).cause.text.replace(/: 900 of 1,000 ms.*/, '')
  t.is(text({ stock: ['AT', 50], account: ['AT', 950] }), 'account, phase one')
  t.is(text({ account: ['TCC', 50], stock: ['TCC', 950] }), 'account, phase one')
  t.is(text({ account: ['XA', 50], stock: ['XA', 950] }), 'account or stock, phase one')
  t.is(text({ pay: ['TCC', 50], stock: ['AT', 950] }), 'pay or stock, phase one')
  t.is(text({ stock: ['AT', 50], pay: ['TCC', 950] }), 'orders, or a service without a branch')
  t.is(text({ stock: ['AT', 900] }, [{ kind: 'refused', at: 880 }, DECISION]), 'stock, phase one or lock wait')
  t.is(
    text({ stock: ['AT'], account: ['AT', 900] }, [{ kind: 'leader', at: 800 }, DECISION]),
    'After a restart or failover, 900 of 1,000 ms are unknown'
  )
})

test('a report names one service, and an inference names all candidates', (t) => {
  const text = (work: string) =>
    view({ stock: ['TCC', 50], pay: ['TCC', 950] }, [{ ...DECISION, work }]).cause.text.replace(/: \d+ of 1,000 ms/, '')
  const inferred = 'stock, phase one. This is inferred, and could also be'
  t.is(text('orders=40&stock=20&pay=940'), 'pay, phase one')
  t.is(text('orders=40&stock=20&pay=880t&pay=60'), 'pay, its caller or the network between them')
  t.is(text('orders=40&stock=20&bank=880u&pay=60'), 'bank, or a service that it called')
  t.is(text('orders=40&java=960u'), `${inferred} java, pay, or the coordinator`)
  t.regex(text('orders=40&stock=20&http://pay=940u'), /^pay, phase one\. .* also be http:\/\/pay, or the coordinator$/)
  for (const work of ['', 'orders=x', 'orders=940&pay=60'])
    t.is(text(work), `${inferred} orders, pay, or the coordinator`)
})

test('each service has one lane with both phases, and nobody waits for the cleanup of AT', (t) => {
  const { ms, lanes } = view({ stock: ['AT', 100], pay: ['TCC', 300] }, [
    DECISION,
    { kind: 'answer', branch: 'pay', at: 1_200, took: 200, status: DONE },
    { kind: 'answer', branch: 'stock', at: 5_000, took: 4_000, status: DONE }
  ])
  t.is(ms, 1_200)
  t.deepEqual(
    lanes.map(({ service, ms, bars }) => `${service} ${ms}: ${bars.map(({ phase }) => phase)}`),
    ['orders 200: work', 'stock 100: work,cleanup', 'pay 900: work,commit']
  )
})

test('a transaction that hangs is as long as it is old', (t) => {
  t.like(view({ stock: ['AT', 16] }, [], { status: 'Begin', stage: 'open', ended: null }), { state: 'open', ms: NOW })
})

test('a rollback that cannot finish is stuck, unlike a declined payment', (t) => {
  const failure = { kind: 'no-answer', branch: 'pay', at: 200_000, text: 'not-connected' } as const
  const live = { status: 'RollbackRetrying', stage: 'rolling-back', ended: null, attempts: 9 } as const
  t.like(view({ pay: ['TCC', 5] }, [DECISION, failure], live), {
    state: 'stuck',
    outcome: 'failed',
    cause: { text: 'pay has not finished phase two of pay-db: not-connected' },
    shares: [{ service: 'pay', ms: NOW - 1_000 }]
  })
  t.like(view({}, [DECISION], { status: 'Rollbacked' }), { state: 'rolled-back', outcome: 'failed' })
})

test('the pause before a retry belongs to the XA branch that has failed, not to one that was called beside it', (t) => {
  const { shares } = view({ stock: ['XA', 5], pay: ['XA', 10] }, [
    DECISION,
    { kind: 'answer', branch: 'pay', at: 1_010, took: 9, status: DONE },
    { kind: 'no-answer', branch: 'stock', at: 1_100, took: 100, text: 'connection-lost' },
    { kind: 'answer', branch: 'stock', at: 5_000, took: 10, status: DONE }
  ])
  t.like(shares[0], { kind: 'rm', service: 'stock', ms: 4_000 })
})

test('a reported wait for the coordinator is charged to no service, even if the report lacks one', (t) => {
  for (const work of ['orders=40&pay=10&the+coordinator=900&pay=50', 'orders=50&the+coordinator=900&orders=50'])
    t.is(view({ pay: ['TCC', 50] }, [{ ...DECISION, work }]).cause.text, 'The coordinator took 900 of 1,000 ms')
})

test('a timeout names the calls that were open, and otherwise no service', (t) => {
  const open = 'Its call to http://pay was still open'
  const hint = (work: string) =>
    view({ stock: ['AT', 50] }, [{ ...DECISION, work }], {
      status: 'TimeoutRollbacked',
      timeout: 1_000
    }).cause.text.split('. ')[1]
  t.is(
    hint('orders=40&stock=20&http://pay=940u&open+http://pay=0'),
    `${open}, and may have been waiting for the coordinator`
  )
  t.is(hint('orders=40&stock=900&http://pay=60u&open+http://pay=0'), `${open}, but stock had already taken 900 ms`)
  t.is(hint('orders=300&stock=300&the+coordinator=400&open+the+coordinator=0'), 'It was waiting for the coordinator')
  t.is(
    hint('orders=40&the+coordinator=900&http://pay=60u&open+http://pay=0'),
    'It had waited 900 ms for the coordinator or its store'
  )
  t.regex(hint('orders=990&stock=8&the+coordinator=2&open+the+coordinator=0')!, /but orders had already taken 990/)
  for (const work of ['', 'orders=40&http://stock=960u'])
    t.is(hint(work), 'It may have waited for another service, or for the coordinator')
})
