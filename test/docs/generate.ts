// Makes the pages and tables that follow from the code, or from saved results of tests and benchmarks. `npm run docs` writes them, and a test compares.
import { writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import {
  allowedOf,
  type Command,
  defaultOf,
  hasOption,
  OPTIONS,
  type Option
} from '../../plugin/config/options/options.ts'
import { ERRORS } from '../../tc-core/base/errors.ts'
import { CLUSTER_SETTINGS, SETTING_NAMES } from '../../tc-core/cluster/metadata/cluster-settings.ts'
import { exceptionOrdinal } from '../../tc-core/wire/messages/codes.ts'
import { parseVersion, V2_0_0 } from '../../tc-core/wire/messages/version.ts'
import { savedResults } from '../interop/matrix.ts'
import { SCENARIOS, SETTINGS } from '../interop/rounds.ts'
import { commandsPage } from './commands.ts'
import { ROOT, read } from './markdown.ts'
import { fullTables, gains, hotRow } from './performance.ts'
import { pluginOptionsFile } from './plugin-options.ts'
import { seataSettingsPage } from './seata-settings.ts'
import { tableOf } from './table.ts'

const COMMANDS: readonly Command[] = ['start', 'node', 'gateway']

/** The page says once that numbers are whole. */
function valuesOf(option: Option): string {
  return allowedOf(option).replace(/^a whole number(?: of( \w+))?, (-?\d+(?: to \d+)?)/, '$2$1')
}

function optionRow(option: Option): string[] {
  const commands = COMMANDS.filter((command) => hasOption(command, option))
  const byDefault = [...new Set(commands.map((command) => String(defaultOf(command, option))))]
  const standard = byDefault.map((value) => (value === '' ? '' : `\`${value}\``)).join(', ')
  const where = [...commands, ...(hasOption('plugin', option) ? ['plugin'] : [])]
  const isEverywhere = where.length > COMMANDS.length
  return [`\`${option.key}\``, standard, valuesOf(option), option.doc, isEverywhere ? 'all' : where.join(', ')]
}

function configurationPage(): string {
  const limits = OPTIONS.filter(
    (option) =>
      option.key.startsWith('max') && option.key !== 'maxCommitRetryTimeout' && option.key !== 'maxRollbackRetryTimeout'
  )
  const others = OPTIONS.filter((option) => !limits.includes(option) && !option.isObsolete)
  const head = ['key', 'default', 'allowed', 'effect', 'available in']
  const withoutRange = (row: string[]) => row.toSpliced(head.indexOf('allowed'), 1)
  return `# Configuration

The name of an option's flag and variable follows from its key. If it is set more than once, the first in this order wins:

1. the flag: \`fastify-seata start --http-port 7092\`
2. the variable: \`SEATA_HTTP_PORT=7092\`
3. the key in the file of \`--config\` or \`SEATA_CONFIG\`: \`httpPort: 7092\`. [Seata's own files and variables](reference/seata-settings.md) work too

In a Fastify app the keys are the options of \`app.register(seata, { … })\`, beside Fastify's own \`prefix\`, \`logLevel\` and \`logSerializers\`.

One file can serve \`start\`, \`node\` and \`gateway\`: each command ignores the options of the others. An invalid value or an unknown key stops the start
with a message that names it. [Stores](reference/stores.md) explains the values of \`kv\`.

## Options

${tableOf(head, others.map(optionRow))}

## Limits

Each may be ${valuesOf(limits[0]!)}. At a limit, the client gets [an error](reference/errors.md).

${tableOf(withoutRange(head), limits.map(optionRow).map(withoutRange))}

These limits are fixed:

| what | limit |
| --- | --- |
| a frame | 8 MiB |
| lock key and application data of one branch, together | 512 KiB |
| an XID | 64 bytes, the maximum of XA |
| resource ids of one connection | 4 MiB |
| resource ids of a gateway | 128 MiB |
| incomplete requests of all connections of a gateway | 256 MiB; then the connections that hold most are closed |
| unread answers of one connection | 1 MiB; then it is not read until the client catches up. At 64 MiB it is closed |
| unread answers of all connections of a gateway | 512 MiB; then the connections that hold most are closed |

## Syntax of values

| kind | accepted |
| --- | --- |
| names | \`--http-port\`, \`--httpPort\`, \`--http_port\`; the same forms in the file |
| whole numbers | \`8091\`, \`"8091"\`, \`8_091\`, \`1e6\`. Commas and points are refused, because they are ambiguous |
| sizes | \`65536\`, \`64KB\`, \`1.5GB\`, \`64Mi\`. As in Spring, a KB has 1,024 bytes |
| durations | a number in the unit of the option, or \`250ms\`, \`30s\`, \`5m\`, \`1h\`, \`7d\`, \`PT1M30S\` |
| booleans | \`true\`, \`yes\`, \`on\`, \`1\`, and their opposites |
| addresses | IPv6 with or without brackets; \`--host '*'\` listens on all interfaces |
| lists | separated by commas or spaces, or a YAML list |
| stores | \`sqlite:./data\`, \`sqlite://./data\`, \`./data\`, \`~/data\`, \`memory\` |
| the file | YAML, JSON, Java properties or HOCON, in UTF-8 or UTF-16. Several files are separated by commas; the last one that has a key counts |

[Secrets](guides/operate/security.md#secrets) have rules of their own. An empty variable counts as not set. Variables that Kubernetes sets for a Service named \`seata\` (\`SEATA_PORT=tcp://…\`) are ignored. The first line of the log
lists the given options as they were understood.
`
}

function answerRows(): string[][] {
  return Object.entries(ERRORS).flatMap(([code, entry]) => {
    if (!('exception' in entry)) return []
    const exception = `${entry.exception} (${exceptionOrdinal(entry.exception, V2_0_0)})`
    return [[`\`${code}\``, exception, `${entry.wrapper}[\`${entry.text.replaceAll('%s', '…')}\`]`]]
  })
}

function effectRows(): string[][] {
  const others = Object.entries(ERRORS).flatMap(([code, entry]) => ('exception' in entry ? [] : { code, ...entry }))
  return [...Map.groupBy(others, ({ effect }) => effect)].map(([effect, errors]) => [
    effect,
    errors.map(({ code }) => `\`${code}\``).join(', ')
  ])
}

function errorsPage(): string {
  return `# Errors

## Answers to clients

Clients get Seata's exception code and the text, but not our code. Before Seata 2.0, some numbers differ.

${tableOf(['code', 'exception code', 'text'], answerRows())}

Java's TM looks only at the status in a result. For an unknown transaction, a failed commit has \`Finished\`, so the TM raises \`CommitHeuristic\`. A failed rollback or
status request has \`UnKnown\`. [Java before 1.7](reference/compatibility.md#java-before-17) and seata-go would miss that, and get other answers.

## Other effects

The message of these errors gives the cause.

${tableOf(['effect', 'codes'], effectRows())}
`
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
  const features = [...SCENARIOS, ...SETTINGS.map(({ feature }) => feature), 'cluster', 'registry raft'].filter(
    // These check the coordinator, not the client.
    (feature) => feature !== 'gateways' && feature !== 'dirty'
  )
  const passedWith = (feature: string) => {
    const passed = clients.filter((client) => results[client]![feature]?.failed === 0)
    const java = passed.filter(isJava)
    const isAll = java.length === clients.filter(isJava).length
    return [isAll ? 'all Java versions' : `Java ${java.join(', ')}`, ...passed.filter((one) => !isJava(one))].join('; ')
  }
  const rows = [...Map.groupBy(features, passedWith)].map(([passed, some]) => [
    some.map((feature) => FEATURES[feature] ?? feature).join(', '),
    passed
  ])
  return `${tableOf(['features', 'pass with'], rows)}\n\nThe Java versions are ${clients.filter(isJava).join(', ')}.`
}

/** The settings that all nodes share. */
function clusterSettings(): string {
  const rows = SETTING_NAMES.map((name) => {
    const { initial, min, max, text } = CLUSTER_SETTINGS[name]
    return [`\`${name}\``, String(initial), `${min} to ${max}`, text]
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
  'README.md': (path) => filled(path, { gains: () => gains('en') }),
  'README.zh-CN.md': (path) => filled(path, { gains: () => gains('zh') }),
  'docs/reference/compatibility.md': (path) => filled(path, { matrix: testedClients }),
  'docs/guides/operate/cluster.md': (path) => filled(path, { settings: clusterSettings }),
  'docs/reference/commands.md': commandsPage,
  'docs/reference/configuration.md': (path) => withLinksFrom(path, configurationPage()),
  'docs/reference/errors.md': (path) => withLinksFrom(path, errorsPage()),
  'docs/reference/performance.md': (path) => filled(path, { comparison: () => gains('en', true), sale: hotRow }),
  'docs/reference/seata-settings.md': (path) => withLinksFrom(path, seataSettingsPage()),
  'examples/helm/options.txt': () => OPTIONS.map(({ key }) => `${key}\n`).join(''),
  'plugin/config/plugin-options.ts': pluginOptionsFile,
  'test/bench/results/README.md': (path) => filled(path, { results: fullTables })
}

if (process.argv[1] === import.meta.filename) {
  for (const [path, make] of Object.entries(GENERATED)) writeFileSync(join(ROOT, path), make(path))
}
