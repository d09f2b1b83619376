// The rates of the last hour, from the gateway's real metrics.
import test from 'ava'
import { GatewayMetrics } from '../../../../gateway/clients/metrics.ts'
import { MAX_RATES, Rates, SAMPLE_MS } from '../../../../plugin/admin/events/rates.ts'
import { TestClock } from '../../../support/clock.ts'
import { startApi } from '../api/app.ts'

const none = () => 0
const [BEGIN, COMMIT, ROLLBACK] = [1, 7, 9]

function start() {
  const metrics = new GatewayMetrics()
  const clock = new TestClock()
  const families = metrics.families({ connections: none, waiting: none, parked: none, calls: none })
  return { metrics, clock, rates: new Rates(families, clock) }
}

test('rates are per second, and answer times are those of the ten seconds alone', (t) => {
  const { metrics, clock, rates } = start()
  t.deepEqual(rates.items, [])
  for (let i = 0; i < 50; i++) metrics.answered(BEGIN, null, 3, undefined)
  clock.pass(SAMPLE_MS)
  for (let i = 0; i < 20; i++) metrics.answered(BEGIN, null, 0.0015, undefined)
  for (let i = 0; i < 10; i++) metrics.answered(COMMIT, null, 0.0015, undefined)
  metrics.answered(ROLLBACK, null, 0.0015, undefined)
  metrics.rejected(BEGIN, 'FailedToSendBranchCommitRequest' as never)
  for (const outcome of ['no-answer', 'not-connected', '5']) metrics.called('commit', outcome)
  clock.pass(SAMPLE_MS)
  clock.pass(SAMPLE_MS)
  const [first, second, quiet] = rates.items
  t.deepEqual([first!.age, first!.begun], [2 * SAMPLE_MS, 5])
  t.true(first!.p50! > 2_000 && first!.p50! < 5_000)
  const { p50, p99, ...counts } = second!
  t.deepEqual(counts, { age: SAMPLE_MS, begun: 2, committed: 1, rolledBack: 0.1, failures: 0.1, noAnswer: 0.2 })
  t.true(p50! > 1 && p50! < p99! && p99! <= 2)
  t.deepEqual([quiet!.begun, quiet!.p50, quiet!.p99], [0, null, null])
})

test('an hour is kept, and a clock that jumps changes nothing', (t) => {
  const { clock, rates } = start()
  clock.pass(2 * MAX_RATES * SAMPLE_MS)
  clock.today -= 86_400_000
  clock.pass(SAMPLE_MS)
  const ages = rates.items.map(({ age }) => age)
  t.deepEqual(
    ages,
    Array.from({ length: MAX_RATES }, (_, i) => (MAX_RATES - 1 - i) * SAMPLE_MS)
  )
  rates.close()
  t.is(clock.timers, 0)
})

test('the gateway serves them', async (t) => {
  const { get } = await startApi(t)
  t.deepEqual(await get('/rates'), { status: 200, body: { items: [] } })
  const { body } = await get('/openapi.json')
  t.truthy(body.paths['/api/v1/rates'])
})
