// Makes the pages and tables that follow from the code, or from saved results of tests and benchmarks. `npm run docs` writes them, and a test compares.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  allowedOf,
  type Command,
  defaultOf,
  flagOf,
  hasOption,
  OPTIONS,
  type Option,
  variableOf
} from '../../plugin/config/options/options.ts'
import { ERRORS } from '../../tc-core/base/errors.ts'
import { CLUSTER_SETTINGS, SETTING_NAMES } from '../../tc-core/cluster/metadata/cluster-settings.ts'
import { exceptionOrdinal } from '../../tc-core/wire/messages/codes.ts'
import { parseVersion, V2_0_0 } from '../../tc-core/wire/messages/version.ts'
import { savedResults } from '../interop/matrix.ts'
import { SCENARIOS, SETTINGS } from '../interop/rounds.ts'
import { ROOT, read } from './markdown.ts'
import { fullTables, gains, hotRow } from './performance.ts'
import { pluginOptionsFile } from './plugin-options.ts'
import { seataSettingsPage } from './seata-settings.ts'
import { tableOf } from './table.ts'

const COMMANDS: readonly Command[] = ['start', 'node', 'gateway']

function optionRow(option: Option): string[] {
  const commands = COMMANDS.filter((command) => hasOption(command, option))
  const byDefault = [...new Set(commands.map((command) => String(defaultOf(command, option))))]
  const standard = byDefault.map((value) => (value === '' ? '' : `\`${value}\``)).join(', ')
  const where = [...commands, ...(hasOption('plugin', option) ? ['plugin'] : [])].join(', ')
  return [
    `\`${option.key}\``,
    ...[flagOf(option), variableOf(option)].map((name) => (commands.length === 0 ? '' : `\`${name}\``)),
    standard,
    allowedOf(option),
    option.doc,
    where
  ]
}

function configurationPage(): string {
  const limits = OPTIONS.filter(
    (option) =>
      option.key.startsWith('max') && option.key !== 'maxCommitRetryTimeout' && option.key !== 'maxRollbackRetryTimeout'
  )
  const others = OPTIONS.filter((option) => !limits.includes(option) && !option.isObsolete)
  const head = ['key', 'flag', 'variable', 'default', 'allowed', 'effect', 'available in']
  return `# Configuration

If an option is set more than once, the first in this order wins:

1. a flag: \`fastify-seata start --port 8092\`
2. an environment variable: \`SEATA_PORT=8092\`
3. a key of a YAML or JSON file: \`--config FILE\` or \`SEATA_CONFIG\`. The files and variables of Seata's own server work as well: see
   [Seata's settings](seata-settings.md)

In a Fastify app the keys are the options of \`app.register(seata, { … })\`, beside Fastify's own \`prefix\`, \`logLevel\` and \`logSerializers\`.

One file can serve \`start\`, \`node\` and \`gateway\`: each command ignores the options of the others. An invalid value or an unknown key stops the start
with a message that names it. [Stores](kv.md) explains the values of \`kv\`.

## Options

${tableOf(head, others.map(optionRow))}

## Limits

At a limit the client gets a clear error (see [errors](errors.md)), and nothing else is affected.

${tableOf(head, limits.map(optionRow))}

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

The same rules apply to flags, variables, the file and the plugin's options.

| kind | accepted |
| --- | --- |
| names | \`--http-port\`, \`--httpPort\`, \`--http_port\`; the same forms in the file |
| numbers | \`8091\`, \`"8091"\`, \`8_091\`, \`1e6\`. Commas and points are refused, because they are ambiguous |
| sizes | \`65536\`, \`64KB\`, \`1.5GB\`, \`64Mi\`. As in Spring, a KB has 1,024 bytes |
| durations | a number in the unit of the option, or \`250ms\`, \`30s\`, \`5m\`, \`1h\`, \`7d\`, \`PT1M30S\` |
| booleans | \`true\`, \`yes\`, \`on\`, \`1\`, and their opposites |
| addresses | IPv6 with or without brackets; \`--host '*'\` listens on all interfaces |
| lists | separated by commas or spaces, or a YAML list |
| stores | \`sqlite:./data\`, \`sqlite://./data\`, \`./data\`, \`~/data\`, \`memory\` |
| the file | YAML, JSON, Java properties or HOCON, in UTF-8 or UTF-16. Several files are separated by commas; the last one that has a key counts |

[Secrets](security.md#secrets) have rules of their own. An empty variable counts as not set. Variables that Kubernetes sets for a Service named \`seata\` (\`SEATA_PORT=tcp://…\`) are ignored. The first line of the log
lists the given options as they were understood, with the absolute folder of an embedded store.
`
}

function errorRows(answers: boolean): string[][] {
  return Object.entries(ERRORS)
    .filter(([, entry]) => 'exception' in entry === answers)
    .map(([code, entry]) => {
      const text = `\`${entry.text.replaceAll('%s', '…')}\``
      if (!('exception' in entry)) return [`\`${code}\``, entry.effect, text]
      return [
        `\`${code}\``,
        `${entry.exception} (${exceptionOrdinal(entry.exception, V2_0_0)})`,
        `${entry.wrapper}[${text}]`
      ]
    })
}

function errorsPage(): string {
  return `# Errors

Each error has a code. Clients do not see it: they get an answer in the form of their protocol.

## Answers to clients

The client gets a failed result with this exception code and text. The number is that of clients from 2.0 on; older clients get the number that their
version uses, and never one that they cannot read.

${tableOf(['code', 'exception code', 'text'], errorRows(true))}

Java's TM looks only at the global status in the results of commit, rollback and status requests. A failed result has this status:

| the coordinator | commit | rollback, status |
| --- | --- | --- |
| knows the transaction | its status | its status |
| does not know it | \`Finished\`: the TM raises \`CommitHeuristic\`, and does not take it for a success | \`UnKnown\` |

## Other effects

${tableOf(['code', 'effect', 'text'], errorRows(false))}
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

/** What each file should contain, by its path. */
export const GENERATED: Readonly<Record<string, (path: string) => string>> = {
  'README.md': (path) => filled(path, { gains: () => gains('en') }),
  'README.zh-CN.md': (path) => filled(path, { gains: () => gains('zh') }),
  'docs/clients.md': (path) => filled(path, { matrix: testedClients }),
  'docs/cluster.md': (path) => filled(path, { settings: clusterSettings }),
  'docs/configuration.md': configurationPage,
  'docs/errors.md': errorsPage,
  'docs/performance.md': (path) => filled(path, { comparison: () => gains('en', true), sale: hotRow }),
  'docs/seata-settings.md': seataSettingsPage,
  'plugin/config/plugin-options.ts': pluginOptionsFile,
  'test/bench/results/README.md': (path) => filled(path, { results: fullTables })
}

if (process.argv[1] === import.meta.filename) {
  for (const [path, make] of Object.entries(GENERATED)) writeFileSync(join(ROOT, path), make(path))
}
