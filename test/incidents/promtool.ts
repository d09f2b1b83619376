// Gives the samples of an incident to the real promtool, with the shipped rules and the queries of the dashboards.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { wrongFigures } from './figures.ts'
import { expectedOf } from './judge.ts'
import { type Recording, STEP_MS } from './record.ts'

const RULE_FILE = join(import.meta.dirname, '../../examples/prometheus/rules.yml')
export const RULES = readFileSync(RULE_FILE, 'utf8')
const CLAIM_FAILURE = 'SeataUnavailable|SeataClusterDown|SeataOverloaded|SeataCallersFailing'

/** Queries that must have no result at the end of the recording. */
function* objections(recording: Recording, seconds: number): Iterable<string> {
  const { incident } = recording
  const range = `${seconds}s`
  const fired = (names: string) => `max_over_time(ALERTS{alertstate="firing",alertname=~"${names}"}[${range}])`
  for (const rule of incident.rules ?? []) yield `absent(${fired(rule)})`
  if (!incident.fails || incident.severity === 'warning')
    yield fired(expectedOf(recording) || incident.rules ? CLAIM_FAILURE : '.+')
  yield 'ALERTS{alertname=~"SeataUnavailable|SeataAtRisk|SeataDataInDanger|SeataCallersFailing|Seata.*Down"}'
  yield* wrongFigures(recording, seconds)
}

function seriesOf({ scrapes, site }: Recording, used: ReadonlySet<string>): { series: string; values: string }[] {
  const all = new Map<string, string[]>()
  for (const [i, { metrics, ofService }] of scrapes.entries())
    for (const [job, instance, page] of [
      ...site.servers.map(
        ({ name }) => ['seata', name, `up ${Number(metrics.has(name))}\n${metrics.get(name) ?? ''}`] as const
      ),
      ['stock', 'stock', ofService] as const
    ]) {
      for (const [, name, labels = '', value] of page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
        if (!used.has(name!)) continue
        const series = `${name}{job="${job}",instance="${instance}",${labels}}`
        if (!all.has(series)) all.set(series, Array(scrapes.length).fill('stale'))
        all.get(series)![i] = Number(value).toFixed(3)
      }
    }
  return [...all].map(([series, values]) => ({ series, values: values.join(' ') }))
}

export function violationsInPrometheus(recording: Recording, folder: string): string[] {
  const seconds = ((recording.scrapes.length - 1) * STEP_MS) / 1_000
  const queries = [...objections(recording, seconds)]
  const interval = `${STEP_MS}ms`
  const test = {
    interval,
    input_series: seriesOf(recording, new Set([RULES, ...queries].join().match(/\w+/g))),
    promql_expr_test: queries.map((expr) => ({ expr, eval_time: `${seconds}s`, exp_samples: [] }))
  }
  const file = join(folder, 'incident.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [RULE_FILE], evaluation_interval: interval, tests: [test] }))
  const { status, stdout, stderr, error } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  if (error) throw error
  return status === 0 ? [] : (stdout + stderr).replace(/\s+/g, ' ').split(/(?=expr: )/)
}
