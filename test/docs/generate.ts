// Makes the tables that follow from the code, or from saved results of tests and benchmarks. `npm run docs` writes them, and a test compares.
import { writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { grouped } from '../../plugin/config/options/groups.ts'
import {
  allowedOf,
  type Command,
  defaultOf,
  hasOption,
  OPTIONS,
  type Option
} from '../../plugin/config/options/options.ts'
import { CLUSTER_SETTINGS, SETTING_NAMES } from '../../tc-core/cluster/metadata/cluster-settings.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { savedResults } from '../interop/matrix.ts'
import { GRPC, SCENARIOS, SETTINGS } from '../interop/rounds.ts'
import { COMMAND_TABLES } from './commands.ts'
import { withMessages } from './errors.ts'
import { longRunChart } from './long-run-chart.ts'
import { ROOT, read } from './markdown.ts'
import { ORDER_TABLES, orderSummary } from './order-tables.ts'
import { BENCHMARK_TABLES, comparison, gains, MODES, runs } from './performance.ts'
import { pluginOptionsFile } from './plugin-options.ts'
import { ignoredSettings, usedSettings } from './seata-settings.ts'
import { tableOf } from './table.ts'

const COMMANDS: readonly Command[] = ['start', 'node', 'gateway']

/** The page says once that numbers are whole. */
function valuesOf(option: Option): string {
  if (option.key === 'loadControl')
    return 'a comma-separated list of `NAME` or `NAME=LIMIT`. The name `*` matches all transactions. An empty value turns load control off'
  if (option.type === 'string' && option.values) return allowedOf(option).replace(/(?<=one of |, )[\w-]+/g, '`$&`')
  return allowedOf(option).replace(/^a whole number(?: of( \w+))?, (-?\d+(?: to \d+)?)/, '$2$1')
}

function optionRow(option: Option): string[] {
  const commands = COMMANDS.filter((command) => hasOption(command, option))
  const defaults = [...Map.groupBy(commands, (command) => String(defaultOf(command, option)))]
  const standard = defaults.map(([value, some], i) => value && `\`${value}\`${i > 0 ? ` for ${some.join(', ')}` : ''}`)
  const where = [...commands, ...(hasOption('plugin', option) ? ['plugin'] : [])]
  const isEverywhere = where.length > COMMANDS.length
  return [
    `\`${option.key}\``,
    option.doc,
    option.key === 'peers' ? '`true` if the store is MySQL or PostgreSQL, otherwise `false`' : standard.join('; '),
    valuesOf(option),
    isEverywhere ? 'all' : where.join(', ')
  ]
}

/** One table for each group that --help has. */
function optionTables(): string {
  const headings = grouped(OPTIONS)
  const head = ['option', 'meaning', 'default', 'allowed values', 'applies to']
  return [...Map.groupBy(headings.keys(), (option) => headings.get(option))]
    .map(([heading, options]) => `### ${heading}\n\n${tableOf(head, options.map(optionRow))}`)
    .join('\n\n')
}

/** What each feature is, beside its name in the programs. */
const FEATURES: Readonly<Record<string, string>> = {
  tm: 'begin, commit, rollback, status',
  tcc: 'TCC',
  parallel: 'parallel transactions',
  at: 'AT',
  lock: 'lock conflicts',
  timeout: 'timeouts',
  order: 'order of phase two',
  xa: 'XA',
  saga: 'SAGA',
  'batching the other way': 'request batching',
  reconnect: 'restart of the coordinator',
  cluster: 'failover',
  'registry raft': 'discovery'
}

/** The features that have passed, grouped by the clients with which they did. */
function testedClients(): string {
  const results = savedResults()
  const number = (client: string) => parseVersion(client.replace(/^\D+/, ''))
  const isJava = (client: string) => /^\d/.test(client)
  const clients = Object.keys(results).sort((a, b) => Number(isJava(b)) - Number(isJava(a)) || number(a) - number(b))
  const features = [
    ...SCENARIOS,
    ...[GRPC, ...SETTINGS].map(({ feature }) => feature),
    'cluster',
    'registry raft'
  ].filter(
    // These check the coordinator, not the client.
    (feature) => feature !== 'gateways' && feature !== 'dirty'
  )
  const passedWith = (feature: string) => {
    const passed = clients.filter((client) => results[client]![feature]?.failed === 0)
    const java = passed.filter(isJava)
    return [`Java ${java.join(', ')}`, ...passed.filter((one) => !isJava(one))].join('; ')
  }
  const rows = [...Map.groupBy(features, passedWith)].map(([passed, some]) => [
    some.map((feature) => FEATURES[feature] ?? feature).join(', '),
    passed
  ])
  return tableOf(['features', 'clients with which their tests pass'], rows)
}

/** The settings that all nodes share. */
function clusterSettings(): string {
  const rows = SETTING_NAMES.map((name) => {
    const { initial, min, max, text } = CLUSTER_SETTINGS[name]
    return [`\`${name}\``, String(initial), `${min} to ${max}`, text.replaceAll('"', '`')]
  })
  return tableOf(['setting', 'default', 'allowed', 'meaning'], rows)
}

/** A page with new text between `<!-- NAME -->` and `<!-- /NAME -->`. */
function filled(path: string, parts: Readonly<Record<string, () => string>>): string {
  const marked = /(<!-- (\w+) -->\n).*?(<!-- \/\2 -->)/gs
  return read(path).replace(marked, (_, begin, name, end) => `${begin}\n${parts[name]!()}\n\n${end}`)
}

/** Links in the source are relative to docs/. This makes them relative to the page that shows them. */
function withLinksFrom(page: string, text: string): string {
  return text.replace(/(?<=\]\()[\w/-]+\.md/g, (target) => posix.relative(posix.dirname(page), `docs/${target}`))
}

/** What each file should contain, by its path. */
export const GENERATED: Readonly<Record<string, (path: string) => string>> = {
  'README.md': (path) => filled(path, { gains: () => gains('en'), order: () => orderSummary('en') }),
  'README.zh-CN.md': (path) => filled(path, { gains: () => gains('zh'), order: () => orderSummary('zh') }),
  'docs/reference/compatibility.md': (path) => filled(path, { matrix: testedClients }),
  'docs/guides/operate/cluster.md': (path) => filled(path, { settings: clusterSettings }),
  'docs/images/long-run.svg': longRunChart,
  'docs/reference/commands.md': (path) => filled(path, COMMAND_TABLES),
  'docs/reference/configuration.md': (path) => filled(path, { options: () => withLinksFrom(path, optionTables()) }),
  'docs/reference/errors.md': (path) => withMessages(read(path)),
  'docs/reference/performance.md': (path) => filled(path, { comparison, runs: () => runs(MODES), ...ORDER_TABLES }),
  'docs/reference/seata-settings.md': (path) =>
    filled(path, { used: () => withLinksFrom(path, usedSettings()), ignored: ignoredSettings }),
  'examples/helm/options.txt': () => OPTIONS.map(({ key }) => `${key}\n`).join(''),
  // npm would leave a symbolic link out of the package.
  'examples/helm/rules.yml': () => read('examples/prometheus/rules.yml'),
  'plugin/config/plugin-options.ts': pluginOptionsFile,
  'test/bench/results/README.md': (path) => filled(path, BENCHMARK_TABLES)
}

if (process.argv[1] === import.meta.filename) {
  for (const [path, make] of Object.entries(GENERATED)) writeFileSync(join(ROOT, path), make(path))
}
