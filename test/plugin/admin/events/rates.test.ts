// The rates of the last hour, from the gateway's real metrics.
import test from 'ava'
import { GatewayMetrics } from '../../../../gateway/clients/metrics.ts'
import { combined, MAX_RATES, MAX_SAMPLES, Rates, SAMPLE_MS } from '../../../../plugin/admin/events/rates.ts'
import { TestClock } from '../../../support/clock.ts'
import { slowTest } from '../../../support/slow-test.ts'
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

slowTest('a day is kept, and a clock that jumps changes nothing', (t) => {
  const { clock, rates } = start()
  clock.pass(MAX_SAMPLES * SAMPLE_MS)
  clock.today -= 86_400_000
  clock.pass(SAMPLE_MS)
  const ages = rates.items.map(({ age }) => age)
  t.deepEqual(
    ages,
    Array.from({ length: MAX_SAMPLES }, (_, i) => (MAX_SAMPLES - 1 - i) * SAMPLE_MS)
  )
  t.is(combined([rates.items], MAX_SAMPLES * SAMPLE_MS).length, MAX_RATES)
  rates.close()
  t.is(clock.timers, 0)
})

slowTest('the gateway serves them', async (t) => {
  const { get } = await startApi(t)
  t.deepEqual(await get('/rates'), { status: 200, body: { items: [] } })
  t.deepEqual((await get('/rates?all=true&range=86400000')).body, { items: [], unavailable: [] })
  t.is((await get('/rates?range=86400001')).status, 400)
  const { body } = await get('/openapi.json')
  t.truthy(body.paths['/api/v1/rates'])
})

test('the rates of gateways are added up, and a sample that is late leaves no gap', (t) => {
  const rate = (age: number, failures: number, p99: number | null = null) => {
    return { age, begun: 1, committed: 0, rolledBack: 0, failures, noAnswer: 0, p50: p99, p99 }
  }
  const quiet = [rate(21_000, 0, 2), rate(11_000, 0), rate(1_000, 0, 2)]
  const late = [rate(20_001, 8, 9), rate(9_999, 6)]
  const shown = (range: number) => combined([quiet, late], range).map(({ age, failures, p99 }) => [age, failures, p99])
  t.deepEqual(shown(60_000), [
    [20_001, 8, 9],
    [10_000, 8, 9],
    [1_000, 6, 2]
  ])
  t.is(shown(20_000).length, 2)
  t.deepEqual(shown(24 * 3_600_000), [[1_000, 7, 9]], 'a long range has means')
})
