// The delay of the event loop on the metrics page.
import { Registry } from '@prometheus-io/client'
import test from 'ava'
import { addNodeMetrics } from '../../plugin/telemetry/node-metrics.ts'
import { TestClock } from '../support/clock.ts'

function start() {
  const [registry, clock] = [new Registry(), new TestClock()]
  addNodeMetrics(registry, clock)
  /** In whole ms, by statistic. */
  const scrape = async () => {
    const found = (await registry.metrics()).matchAll(/^nodejs_eventloop_lag_(\w+)_seconds (.*)/gm)
    return Object.fromEntries(found.map(([, name, seconds]) => [name, Math.round(Number(seconds) * 1_000)]))
  }
  return { clock, scrape }
}

test('the period of the timer is no delay, and without a tick since the last scrape there is no value', async (t) => {
  const { clock, scrape } = start()
  t.deepEqual(await scrape(), {})
  await clock.advance(300)
  t.deepEqual(await scrape(), { min: 0, max: 0, mean: 0, stddev: 0, p50: 0, p90: 0, p99: 0 })
  t.deepEqual(await scrape(), {})
})

test('a stall that begins right after a scrape shows in the next one, and only there', async (t) => {
  const { clock, scrape } = start()
  await clock.advance(110)
  await scrape()
  clock.skip(290)
  await clock.advance(150)
  t.like(await scrape(), { min: 0, max: 200, p99: 200 })
  await clock.advance(100)
  t.like(await scrape(), { max: 0 })
})
