// The delay of the event loop on the metrics page.
import { type Gauge, Registry } from '@prometheus-io/client'
import test from 'ava'
import { addNodeMetrics } from '../../plugin/telemetry/node-metrics.ts'

const STATISTIC = /^nodejs_eventloop_lag_(\w+)_seconds (.*)/gm
const delaysOn = (page: string) => [...page.matchAll(STATISTIC)].map(([, name, value]) => `${name} ${value}`)

test('a delay that has not been measured has no value', async (t) => {
  const registry = new Registry()
  addNodeMetrics(registry)
  const page = await registry.metrics()
  t.deepEqual(delaysOn(page), [])
  t.regex(page, /^# TYPE nodejs_eventloop_lag_p99_seconds gauge$/m)
})

test('the period of the timer is no delay', async (t) => {
  const registry = new Registry()
  addNodeMetrics(registry)
  // This metric would replace the others' values with real ones.
  registry.removeSingleMetric('nodejs_eventloop_lag_seconds')
  const measured = { min: 0.099, max: 0.6, mean: 0.35, stddev: 0.25, p50: 0.1, p90: 0.6, p99: 0.6 }
  for (const [name, value] of Object.entries(measured))
    (registry.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`) as Gauge).set(value)
  t.deepEqual(delaysOn(await registry.metrics()), [
    'min 0',
    'max 0.5',
    `mean ${0.35 - 0.1}`,
    'stddev 0.25',
    'p50 0',
    'p90 0.5',
    'p99 0.5'
  ])
})
