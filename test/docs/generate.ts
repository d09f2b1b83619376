// Makes the pages that follow from tables: docs/configuration.md, docs/seata-settings.md, docs/errors.md, the settings in docs/cluster.md, and what docs/clients.md,
// docs/performance.md and the README show of the last runs of all clients and of the bench.
// `npm run docs` writes them, a test compares.
import { readFileSync, writeFileSync } from 'node:fs'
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
import { type Cell, savedResults } from '../interop/matrix.ts'
import { SCENARIOS, SETTINGS } from '../interop/rounds.ts'
import { readmePage } from './gains.ts'
import { growthPicture, performancePage, ratiosPicture } from './performance.ts'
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

export function configurationPage(): string {
  const limits = OPTIONS.filter(
    (option) =>
      option.key.startsWith('max') && option.key !== 'maxCommitRetryTimeout' && option.key !== 'maxRollbackRetryTimeout'
  )
  const others = OPTIONS.filter((option) => !limits.includes(option) && !option.isObsolete)
  const head = ['key', 'flag', 'variable', 'default', 'allowed', 'effect', 'available in']
  return `# Configuration

Each option can be set in four ways. If it is set more than once, the first in this order wins:

1. a flag: \`fastify-seata start --port 8092\`
2. an environment variable: \`SEATA_PORT=8092\`
3. a key of a YAML or JSON file: \`--config FILE\` or \`SEATA_CONFIG\`. The files and variables of Seata's own server work as well: see
   [Seata's settings](seata-settings.md)

In a Fastify app the keys are the options of \`app.register(seata, { … })\`, beside Fastify's own \`prefix\`, \`logLevel\` and \`logSerializers\`.

    # seata.yml
    host: 0.0.0.0
    advertise: seata.example.com:8091
    kv: sqlite:/var/lib/seata

    fastify-seata start --config seata.yml --port 8092

One file can serve \`start\`, \`node\` and \`gateway\`: each command ignores the options of the others. An invalid value or an unknown key stops the start
with a message that names it.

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

## Stores

| URL | store | use it for |
| --- | --- | --- |
| \`sqlite:DIR\` | SQLite with a write-ahead log, in its own thread; part of Node.js | one machine (the default) |
| \`lmdb:DIR\` | LMDB | one machine, if you prefer LMDB; it is slower |
| \`etcd://HOST:PORT,…\`, \`etcds://…\` | etcd, over gRPC | clusters |
| \`redis://HOST:PORT,…\`, \`rediss://…\` | a Redis-compatible store with consensus, or one plain Redis or Valkey that flushes every write | clusters |
| \`memory:\` | none; the data is gone when the process ends | tests |

With every store but \`memory:\` an answer is sent only after its data is flushed to disk. [Stores](kv.md) has the options of each
URL, lists the products that are safe, and shows how to start etcd.

A directory belongs to one coordinator at a time: see [two processes on one store](operating.md#two-processes-on-one-store). The nodes of a cluster share a
store.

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

[Secrets](secrets.md) have rules of their own. An empty variable counts as not set. Variables that Kubernetes sets for a Service named \`seata\` (\`SEATA_PORT=tcp://…\`) are ignored. The first line of the log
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

export function errorsPage(): string {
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
  tcc: 'TCC, with branches that refuse once',
  parallel: 'forty transactions at once',
  at: 'AT: insert, update, delete, undo',
  lock: 'AT locks: conflict, retry, SELECT FOR UPDATE',
  timeout: 'timeouts',
  order: 'order of phase two',
  xa: 'XA',
  saga: 'SAGA: report, state machine',
  'batching the other way': 'request batching on for the TM, off for the RM',
  reconnect: 'coordinator restarted during transactions',
  cluster: 'cluster, leaders killed during transactions',
  'registry raft': 'registry `raft`, gateway killed during transactions'
}

function cellText(cell: Cell | null | undefined): string {
  if (cell === undefined) return ''
  if (cell === null) return '–'
  return cell.failed > 0 ? `**${cell.failed} failed**, ${cell.passed}` : String(cell.passed)
}

/** Clients by kind and version, features as rows. */
export function clientMatrix(): string {
  const results = savedResults()
  const number = (client: string) => parseVersion(client.replace(/^\D+/, ''))
  const isJava = (client: string) => /^\d/.test(client)
  const clients = Object.keys(results).sort((a, b) => Number(isJava(b)) - Number(isJava(a)) || number(a) - number(b))
  const features = [...SCENARIOS, ...SETTINGS.map(({ feature }) => feature), 'cluster', 'registry raft'].filter(
    // These check the coordinator, not the client.
    (feature) => feature !== 'gateways' && feature !== 'dirty'
  )
  const rows = features.map((feature) => [
    FEATURES[feature] ?? feature,
    ...clients.map((client) => cellText(results[client]![feature]))
  ])
  return tableOf(['', ...clients.map((client) => (isJava(client) ? `Java ${client}` : client))], rows)
}

const MATRIX = /(<!-- matrix -->\n)[\s\S]*(<!-- \/matrix -->)/

export function clientsPage(page: string): string {
  return page.replace(MATRIX, (_, begin, end) => `${begin}\n${clientMatrix()}\n\n${end}`)
}

const SETTINGS_TABLE = /(<!-- settings -->\n)[\s\S]*(<!-- \/settings -->)/

/** With the settings that all nodes share. */
export function clusterPage(page: string): string {
  const rows = SETTING_NAMES.map((name) => {
    const { initial, min, max, text } = CLUSTER_SETTINGS[name]
    return [`\`${name}\``, String(initial), `${min} to ${max}`, text]
  })
  const table = tableOf(['setting', 'at first', 'possible', 'meaning'], rows)
  return page.replace(SETTINGS_TABLE, (_, begin, end) => `${begin}\n${table}\n\n${end}`)
}

if (process.argv[1] === import.meta.filename) {
  const docs = join(import.meta.dirname, '../../docs')
  writeFileSync(join(docs, 'configuration.md'), configurationPage())
  writeFileSync(join(docs, 'seata-settings.md'), seataSettingsPage())
  writeFileSync(join(docs, '../plugin/config/plugin-options.ts'), pluginOptionsFile())
  writeFileSync(join(docs, 'errors.md'), errorsPage())
  const clients = join(docs, 'clients.md')
  writeFileSync(clients, clientsPage(readFileSync(clients, 'utf8')))
  const cluster = join(docs, 'cluster.md')
  writeFileSync(cluster, clusterPage(readFileSync(cluster, 'utf8')))
  const readme = join(docs, '../README.md')
  writeFileSync(readme, readmePage(readFileSync(readme, 'utf8')))
  const performance = join(docs, 'performance.md')
  writeFileSync(performance, performancePage(readFileSync(performance, 'utf8')))
  for (const [name, picture] of Object.entries({ performance: ratiosPicture(), growth: growthPicture() })) {
    if (picture !== null) writeFileSync(join(docs, `${name}.svg`), picture)
  }
}
