// Rates and latencies of the last hour: those before the page was opened from GET /api/v1/rates, then every 5 s from GET /metrics.
import { signal } from '@preact/signals'
import { get } from './http.js'

/** @typedef {{ name: string, labels: Record<string, string>, value: number }} Sample */

/**
 * Prometheus' text format.
 * @param {string} text
 * @returns {Sample[]}
 */
export function parseMetrics(text) {
  const samples = []
  for (const [, name = '', labels = '', value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
    const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)]
    const texts = pairs.map(([, key = '', raw = '']) => [key, raw.replace(/\\(.)/g, (_, c) => (c === 'n' ? '\n' : c))])
    samples.push({ name, labels: Object.fromEntries(texts), value: Number(value) })
  }
  return samples
}

/** What the curves need of one reading: totals, and the counts of the histogram of durations by upper limit. */
/** @typedef {{ at: number, begun: number, committed: number, rolledBack: number, failures: number, noAnswer: number, buckets: Map<number, number> }} Reading */

/** @param {string} outcome of a phase-two call; a number is the status that the RM answered */
const isNoAnswer = (outcome) => outcome !== 'undefined' && Number.isNaN(Number(outcome))

/**
 * @param {readonly Sample[]} samples
 * @param {number} at
 * @returns {Reading}
 */
export function readingOf(samples, at) {
  const reading = { at, begun: 0, committed: 0, rolledBack: 0, failures: 0, noAnswer: 0, buckets: new Map() }
  for (const { name, labels, value } of samples) {
    if (name === 'seata_gateway_requests_total') {
      if (labels.outcome === 'failed') reading.failures += value
      else if (labels.type === 'GlobalBegin') reading.begun += value
      else if (labels.type === 'GlobalCommit') reading.committed += value
      else if (labels.type === 'GlobalRollback') reading.rolledBack += value
    } else if (name === 'seata_gateway_request_duration_seconds_bucket') {
      const limit = labels.le === '+Inf' ? Number.POSITIVE_INFINITY : Number(labels.le)
      reading.buckets.set(limit, (reading.buckets.get(limit) ?? 0) + value)
    } else if (name === 'seata_gateway_rm_calls_total' && isNoAnswer(labels.outcome ?? '')) {
      reading.noAnswer += value
    }
  }
  return reading
}

/**
 * The duration in ms below which a share of the requests between two readings was answered. Null if there were none.
 * @param {Map<number, number>} before
 * @param {Map<number, number>} after
 * @param {number} share
 */
export function quantile(before, after, share) {
  const limits = [...after.keys()].sort((a, b) => a - b)
  const counts = limits.map((limit) => (after.get(limit) ?? 0) - (before.get(limit) ?? 0))
  const total = counts.at(-1) ?? 0
  if (total <= 0) return null
  const wanted = total * share
  const at = counts.findIndex((count) => count >= wanted)
  const [low, high] = [limits[at - 1] ?? 0, limits[at] ?? 0]
  if (high === Number.POSITIVE_INFINITY) return low * 1_000
  const below = counts[at - 1] ?? 0
  return (low + ((high - low) * (wanted - below)) / ((counts[at] ?? 0) - below)) * 1_000
}

/** @typedef {{ at: number, begun: number, committed: number, rolledBack: number, failures: number, noAnswer: number, p50: number | null, p99: number | null }} Point */

/**
 * Null if the counters went back, because the process was restarted.
 * @param {Reading} before
 * @param {Reading} after
 * @returns {Point | null}
 */
export function pointOf(before, after) {
  const seconds = (after.at - before.at) / 1_000
  const keys = /** @type {const} */ (['begun', 'committed', 'rolledBack', 'failures', 'noAnswer'])
  if (seconds <= 0 || keys.some((key) => after[key] < before[key])) return null
  const [begun = 0, committed = 0, rolledBack = 0, failures = 0, noAnswer = 0] = keys.map(
    (key) => (after[key] - before[key]) / seconds
  )
  const [p50, p99] = [0.5, 0.99].map((share) => quantile(before.buckets, after.buckets, share))
  return { at: after.at, begun, committed, rolledBack, failures, noAnswer, p50: p50 ?? null, p99: p99 ?? null }
}

const EVERY_MS = 5_000
const HOUR_MS = 60 * 60 * 1_000

export const points = signal(/** @type {readonly Point[]} */ ([]))

/** Begins with the first page, so that the curves are there when the overview is opened. */
export function watchMetrics() {
  /** @type {Reading | null} */
  let last = null
  const read = async () => {
    try {
      const reading = readingOf(parseMetrics(await get('metrics')), Date.now())
      const point = last && pointOf(last, reading)
      last = reading
      if (point) points.value = [...points.value.filter(({ at }) => at > point.at - HOUR_MS), point]
    } catch {
      // The next reading covers the gap.
    }
  }
  readHour()
  read()
  setInterval(read, EVERY_MS)
}

async function readHour() {
  try {
    /** @type {{ items: readonly (Omit<Point, 'at'> & { age: number })[] }} */
    const { items } = await get('api/v1/rates')
    const now = Date.now()
    const earlier = items.map(({ age, ...point }) => ({ ...point, at: now - age }))
    const first = points.value[0]?.at ?? now
    points.value = [...earlier.filter(({ at }) => at < first), ...points.value]
  } catch {
    // Then the curves begin now.
  }
}
