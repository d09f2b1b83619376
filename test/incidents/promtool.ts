// Gives the samples of an incident to the real promtool, with the shipped rules and the queries of the dashboards.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { expectedOf } from './judge.ts'
import { type Recording, STEP_MS } from './record.ts'

const RULE_FILE = join(import.meta.dirname, '../../examples/prometheus/rules.yml')
export const RULES = readFileSync(RULE_FILE, 'utf8')
const CLAIM_FAILURE = 'SeataUnavailable|SeataClusterDown|SeataOverloaded|SeataCallersFailing'

/** The queries of all panels with this title. */
function queriesOf(dashboard: keyof typeof DASHBOARDS, title: string, range: string): string[] {
  const values: Record<string, string> = {
    namespace: '.*',
    cluster: 'seata',
    application: '.*',
    __rate_interval: range
  }
  const panels = DASHBOARDS[dashboard].panels.filter((panel) => panel.title === title)
  if (panels.length === 0) throw new Error(`there is no panel ${title}`)
  return panels.map(({ targets }) => (targets![0]!.expr as string).replace(/\$([a-z_]+)/g, (_, name) => values[name]!))
}

/** Queries that must have no result at the end of the recording. */
function* objections(recording: Recording, seconds: number): Iterable<string> {
  const { incident, scrapes } = recording
  const range = `${seconds}s`
  const fired = (names: string) => `max_over_time(ALERTS{alertstate="firing",alertname=~"${names}"}[${range}])`
  for (const rule of incident.rules ?? []) yield `absent(${fired(rule)})`
  if (!incident.fails) yield fired(expectedOf(recording) ? CLAIM_FAILURE : '.+')
  yield 'ALERTS{alertname=~"SeataUnavailable|SeataAtRisk|SeataCallersFailing|Seata.*Down"}'
  if (incident.losesCounts) return
  const differs = (rate: string, key: keyof Recording['scrapes'][0]['counts']) => {
    const count = scrapes.at(-1)!.counts[key] - scrapes[0]!.counts[key]
    // One order may be under way at a scrape.
    return `abs((sum(${rate}) or vector(0)) * ${seconds} - ${count}) > 1.5`
  }
  for (const query of queriesOf('transactions', 'Committed', range)) yield differs(query, 'committed')
  for (const query of queriesOf('transactions', 'Rolled back', range)) yield differs(query, 'rolledBack')
  for (const query of queriesOf('transactions', 'Errors reported to clients', range)) yield differs(query, 'refused')
  const [share, all] = ['Refused requests', 'Requests'].map((title) => queriesOf('cluster', title, range)[0])
  yield differs(`(${share}) * ${all}`, 'refused')
}

function seriesOf({ scrapes, site }: Recording, used: ReadonlySet<string>): { series: string; values: string }[] {
  const all = new Map<string, string[]>()
  for (const [i, { metrics }] of scrapes.entries())
    for (const { name: instance } of site.servers) {
      const page = `up ${Number(metrics.has(instance))}\n${metrics.get(instance) ?? ''}`
      for (const [, name, labels = '', value] of page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
        if (!used.has(name!)) continue
        const series = `${name}{job="seata",instance="${instance}",${labels}}`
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
