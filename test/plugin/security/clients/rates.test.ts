// How many transactions may begin per second: by application, group and address, and of all together.
import test from 'ava'
import { MAX_BUCKETS, Rate } from '../../../../plugin/security/clients/rates.ts'
import { begin } from '../../../gateway/fake-upstream.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { startWith, tm } from './clients.ts'

const beginner = (applicationId: string, address = '10.0.0.1', transactionServiceGroup = 'g') => ({
  ...{ applicationId, transactionServiceGroup, address }
})

/** How many may begin now. */
function taken(rate: Rate, who: ReturnType<typeof beginner>, now: number): number {
  let count = 0
  while (rate.take(who, now)) count++
  return count
}

test('limit: new transactions per second, with bursts after a pause', (t) => {
  const rate = new Rate({ perSecond: 10, burst: 30 })
  const orders = beginner('orders')
  t.is(taken(rate, orders, 1_000), 30)
  t.is(taken(rate, orders, 1_099), 0)
  t.is(taken(rate, orders, 1_100), 1)
  t.is(taken(rate, orders, 2_100), 10)
  // A request that arrived earlier takes nothing away.
  t.is(taken(rate, orders, 1_500), 0)
  t.is(taken(rate, orders, 3_100), 10)
  t.is(taken(rate, orders, 60_000), 30)
  t.is(taken(new Rate({ perSecond: 5 }), orders, 1_000), 5)
  t.is(taken(new Rate({ perSecond: 0.5 }), orders, 1_000), 1)
})

test('each application, group or address has a rate of its own, or all share one', (t) => {
  const [a, b] = [beginner('a', '10.0.0.1', 'g1'), beginner('b', '10.0.0.2', 'g2')]
  for (const each of [undefined, 'application', 'group', 'address'] as const) {
    const rate = new Rate({ perSecond: 3, ...(each && { each }) })
    t.deepEqual([taken(rate, a, 1), taken(rate, b, 1), taken(rate, a, 1)], [3, 3, 0], each)
  }
  const all = new Rate({ perSecond: 3, each: 'all' })
  t.deepEqual([taken(all, a, 1), taken(all, b, 1)], [3, 0])
  const some = new Rate({ perSecond: 3, applications: ['a*'], groups: ['g1'], networks: ['10.0.0.0/24'] })
  t.true(some.concerns(a))
  for (const other of [b, beginner('a', '10.0.0.1', 'g2'), beginner('a', '10.0.1.1', 'g1')])
    t.false(some.concerns(other))
})

slowTest('limit: a million names take up no memory, and are limited together', (t) => {
  const rate = new Rate({ perSecond: 1, burst: 2 })
  const known = beginner('known')
  t.is(taken(rate, known, 1_000), 2)
  let began = 0
  for (let i = 0; i < 1_000_000; i++) if (rate.take(beginner(`name-${i}`), 1_000)) began++
  // Each of those with a rate of their own, and two of all others.
  t.is(began, MAX_BUCKETS - 1 + 2)
  t.is(rate.size, MAX_BUCKETS)
  // Those that have rested are forgotten, and nobody gains by it.
  t.is(taken(rate, known, 1_500), 0)
  t.is(taken(rate, beginner('late'), 3_000), 2)
  t.is(rate.size, 1)
})

test('a begin above the rate gets the answer that Java knows, and other requests pass', async (t) => {
  const rates = [{ perSecond: 0.001, burst: 3 }]
  const { from, gateway, upstream, log } = await startWith(
    t,
    { rates },
    {},
    { perSecond: 0.001, burst: 5, each: 'all' }
  )
  const [one, two] = [await from(), await from()]
  await one.request(tm(), { id: 1 })
  await two.request(tm({ applicationId: 'pay' }), { id: 1 })
  for (let id = 2; id < 5; id++) t.like(await one.request(begin, { id }), { resultCode: 1 })
  const refused = await one.request(begin, { id: 6 })
  t.like(refused, { type: 2, resultCode: 0, transactionExceptionCode: 1 })
  t.regex(refused.msg, /^TransactionException\[rate limit exception/)
  const merged = await one.request({ type: 59, messages: [begin], msgIds: [7] }, { id: 7 })
  t.regex((merged.messages as { msg: string }[] | undefined)?.[0]?.msg ?? merged.msg, /rate limit exception/)
  t.like(await one.request({ type: 7, xid: '10.1.1.1:8091:1', extraData: '' }, { id: 8 }), { resultCode: 1 })
  // What one limit refuses does not count for the other.
  for (let id = 2; id < 4; id++) t.like(await two.request(begin, { id }), { resultCode: 1 })
  t.like(await two.request(begin, { id: 4 }), { resultCode: 0 })
  t.is(upstream.requests.length, 6)
  const counted = gateway.clients.families.find(({ name }) => name === 'seata_gateway_rate_limited_total')!
  t.deepEqual(counted.samples(), [{ labels: {}, value: 3 }])
  const limits = log.lines.map(({ fields }) => (fields as { limit?: string }).limit)
  t.deepEqual(limits, ['0.001 per second for each application'])
})

test('a rate that did not change goes on when the rules change, and a new one holds at once', async (t) => {
  const slow = { perSecond: 0.001, burst: 1 }
  const { from, admission } = await startWith(t, { rates: [slow] })
  const client = await from()
  await client.request(tm(), { id: 1 })
  const begins = async () => (await client.request(begin, { id: 2 })).resultCode === 1
  t.deepEqual([await begins(), await begins()], [true, false])
  admission.change({ rates: [slow, { perSecond: 50 }] })
  t.false(await begins())
  admission.change({})
  t.true(await begins())
  admission.change({ rates: [{ ...slow, burst: 2 }] })
  t.deepEqual([await begins(), await begins(), await begins()], [true, true, false])
})
