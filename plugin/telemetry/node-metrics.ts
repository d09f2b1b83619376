// The standard metrics of Node.js, from the Prometheus client: the event loop, memory and garbage collection.

import { createHistogram } from 'node:perf_hooks'
import { collectDefaultMetrics, type Gauge, type Registry } from '@prometheus-io/client'
import { MAX_I32 } from '../../tc-core/base/limits.ts'
import { backgroundClock, type Clock, every, systemRuntime } from '../../tc-core/base/runtime.ts'
import { untraced } from '../../tc-core/base/untraced.ts'

/** How often a timer measures the event loop's delay. */
const SAMPLE_MS = 100

type Timers = Pick<Clock, 'timer' | 'steady'>

export function addNodeMetrics(
  registry: Registry,
  clock: Timers = { ...backgroundClock, steady: systemRuntime.steady }
): void {
  // Neither of the client's two timers needs to run, because their metrics are removed or replaced below.
  collectDefaultMetrics({
    register: registry,
    eventLoopMonitoringPrecision: MAX_I32,
    eventLoopUtilizationTimeout: MAX_I32
  })
  // The client puts the type into the names of its two metrics of utilization, which `promtool check metrics` refuses.
  for (const type of ['histogram', 'summary']) registry.removeSingleMetric(`nodejs_eventloop_utilization_${type}`)
  measureDelays(registry, clock)
}

/**
 * Fills the client's gauges of the event loop's delay. Its own monitor wakes an idle process 100 times a second. With a
 * longer period, it would count that period as a delay, and miss a stall that begins soon after a scrape.
 */
function measureDelays(registry: Registry, clock: Timers): void {
  const delays = createHistogram()
  let tickedAt = clock.steady()
  const tick = () => {
    const now = clock.steady()
    // The histogram takes only positive integers, here ns.
    delays.record(Math.max(1, (now - tickedAt - SAMPLE_MS) * 1e6))
    tickedAt = now
  }
  untraced(() => every(clock, SAMPLE_MS, tick))
  const gaugeOf = (name: string) => registry.getSingleMetric(`nodejs_eventloop_lag_${name}`) as Gauge
  // At a scrape, the client asks this one gauge to set all the others.
  const first = gaugeOf('seconds') as Gauge & { collect(): void }
  const { collect } = first
  first.collect = () => {
    collect()
    const { count, min, max, mean, stddev } = delays
    const [p50, p90, p99] = [delays.percentile(50), delays.percentile(90), delays.percentile(99)]
    for (const [name, ns] of Object.entries({ min, max, mean, stddev, p50, p90, p99 }))
      if (count > 0) gaugeOf(`${name}_seconds`).set(ns / 1e9)
      else gaugeOf(`${name}_seconds`).remove()
    delays.reset()
  }
}
