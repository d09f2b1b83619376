// The standard metrics of Node.js, from the Prometheus client: the event loop, memory and garbage collection.

import { collectDefaultMetrics, type Gauge, type Registry } from '@prometheus-io/client'
import { MAX_I32 } from '../../tc-core/base/limits.ts'

/** How often a timer measures the event loop's delay. The library's 10 ms would be most of an idle node's wake-ups. */
const SAMPLE_MS = 100

export function addNodeMetrics(registry: Registry): void {
  collectDefaultMetrics({
    register: registry,
    eventLoopMonitoringPrecision: SAMPLE_MS,
    eventLoopUtilizationTimeout: MAX_I32
  })
  // The client puts the type into the names of its two metrics of utilization, which `promtool check metrics` refuses.
  // So they are removed, and their timer need not run.
  for (const type of ['histogram', 'summary']) registry.removeSingleMetric(`nodejs_eventloop_utilization_${type}`)
  correctDelays(registry)
}

/**
 * The library reports the time between two samples, of which only what exceeds `SAMPLE_MS` is a delay. If there was no
 * sample since the last scrape, it reports a mean of NaN and a minimum of 292 years, so the values are left out then.
 */
function correctDelays(registry: Registry): void {
  const gaugeOf = (statistic: string) => registry.getSingleMetric(`nodejs_eventloop_lag_${statistic}_seconds`) as Gauge
  const readMean = gaugeOf('mean').get.bind(gaugeOf('mean'))
  for (const statistic of ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99']) {
    const gauge = gaugeOf(statistic)
    const read = gauge.get.bind(gauge)
    const period = statistic === 'stddev' ? 0 : SAMPLE_MS / 1_000
    gauge.get = async () => {
      const [metric, mean] = await Promise.all([read(), readMean()])
      const values = Number.isNaN(mean.values[0]!.value) ? [] : metric.values
      return { ...metric, values: values.map((one) => ({ ...one, value: Math.max(0, one.value - period) })) }
    }
  }
}
