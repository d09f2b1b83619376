// The metrics of this process in the format of Prometheus, or on request in that of OpenMetrics, which has exemplars.
// The Prometheus client formats them.

import { type OpenMetricsContentType, Registry } from '@prometheus-io/client'
import { safeLabel } from '../../tc-core/base/one-line.ts'
import { type Family, gauge, type Labels, type Sample } from '../../tc-core/telemetry/metrics.ts'
import { VERSION } from '../system/version.ts'
import { addNodeMetrics } from './node-metrics.ts'

const OPEN_METRICS = 'application/openmetrics-text'

const BUILD = gauge('seata_build_info', '1, with the running version as a label.', () => [
  { labels: { version: VERSION }, value: 1 }
])

/** Converts a family to the form in which the Prometheus client reads its own metrics. */
function metricOf({ name, help, type, samples }: Family): Metric {
  const values = () =>
    samples().map(({ suffix = '', labels, ...sample }) => ({
      ...sample,
      labels: safeLabels(labels),
      metricName: name + suffix
    }))
  return {
    name,
    help,
    type,
    aggregator: 'sum',
    get: async () => ({ name, help, type, aggregator: 'sum', values: values() })
  }
}

/**
 * Merges families with the same name, because a peer's gateway and node have some gauges in common. Among samples with
 * equal labels, the highest counts.
 */
function merged(families: readonly Family[]): Family[] {
  return [...Map.groupBy(families, ({ name }) => name).values()].map((same) => {
    const samples = () => {
      const all = Map.groupBy(
        same.flatMap((family) => family.samples()),
        ({ suffix, labels }) => JSON.stringify([suffix, labels])
      )
      return [...all.values()].map((equal) => equal.reduce((a, b) => (b.value > a.value ? b : a)))
    }
    return same.length === 1 ? same[0]! : { ...same[0]!, samples }
  })
}

/** Sanitizes the labels, which may contain names from clients. */
function safeLabels(labels: Labels): Labels {
  return Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [name, typeof value === 'string' ? safeLabel(value) : value])
  )
}

/** What the Prometheus client reads of a metric. In its type definitions, the metric types are numbers. */
interface Metric {
  readonly name: string
  readonly help: string
  readonly type: string
  readonly aggregator: string
  get(): Promise<{ readonly values: readonly Omit<Sample, 'suffix'>[] }>
}

/** The metric as OpenMetrics names it: only the samples of a counter end with `_total`, not its name. */
function openMetricOf(metric: Metric): Metric {
  const { help, type, aggregator } = metric
  if (type !== 'counter') return metric
  const name = metric.name.replace(/_total$/, '')
  const get = async () => {
    const values = (await metric.get()).values.map(({ labels, value }) => ({ labels, value }))
    return { name, help, type, aggregator, values }
  }
  return { name, help, type, aggregator, get }
}

/**
 * Returns a function that chooses the format by the header `accept`.
 * @param worker the label of this process among several workers
 */
export function registriesOf(families: readonly Family[], worker?: string) {
  const registry = new Registry()
  for (const family of [BUILD, ...merged(families)]) registry.registerMetric(metricOf(family) as never)
  addNodeMetrics(registry)
  const openMetrics = new Registry<OpenMetricsContentType>()
  openMetrics.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  for (const metric of registry.getMetricsAsArray())
    openMetrics.registerMetric(openMetricOf(metric as unknown as Metric) as never)
  if (worker) for (const one of [registry, openMetrics]) one.setDefaultLabels({ worker })
  return (accept = '') => (accept.includes(OPEN_METRICS) ? openMetrics : registry)
}
