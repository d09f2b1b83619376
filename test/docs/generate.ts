// Makes the pages and tables that follow from the code, or from saved results of tests and benchmarks. `npm run docs` writes them, and a test compares.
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
import { commandsPage } from './commands.ts'
import { errorsPage } from './errors.ts'
import { longRunChart } from './long-run-chart.ts'
import { ROOT, read } from './markdown.ts'
import { comparison, fullTables, gains, hotRow, measured } from './performance.ts'
import { pluginOptionsFile } from './plugin-options.ts'
import { seataSettingsPage } from './seata-settings.ts'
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
  const headings = grouped(OPTIONS.filter((option) => !option.isObsolete))
  const head = ['option', 'meaning', 'default', 'allowed values', 'applies to']
  return [...Map.groupBy(headings.keys(), (option) => headings.get(option))]
    .map(([heading, options]) => `### ${heading}\n\n${tableOf(head, options.map(optionRow))}`)
    .join('\n\n')
}

function configurationPage(): string {
  return `# Configuration

You can set each option in three ways. If you set an option in more than one way, the first in this list wins:

1. As a flag: \`fastify-seata start --http-port 7092\`.
2. As an environment variable: \`SEATA_HTTP_PORT=7092\`.
3. In a configuration file: \`httpPort: 7092\`. Give the file's path in \`--config\` or \`SEATA_CONFIG\`. You can also use
   [the files and variables of Seata's server](reference/seata-settings.md).

To run the coordinator in a Fastify app, pass the options to \`app.register(coordinator, { … })\`, where \`coordinator\` is
the default export of \`fastify-seata\`. The same object may contain Fastify's standard plugin options:
\`prefix\`, \`logLevel\` and \`logSerializers\`.

The commands \`start\`, \`node\` and \`gateway\` can share one configuration file, because each command ignores the
options that belong to the other commands.

If a value is invalid or an option is unknown, the process refuses to start, and tells you which option is wrong. After
a successful start, the first line of the log shows how the process has understood your options.

To try settings without a start, add \`--check\` to \`start\`, \`node\` or \`gateway\`. It prints each option with its
source, hides secrets, and adds the warnings about your settings. It reads Nacos and the files that the options name,
but opens no port and no store. The exit code is 0, or 2 if a setting is wrong.

Run the check on the server's machine or in its container, and as its user. It also fails for two equal ports, an
address of another machine, a folder that the user cannot write to, and a missing etcd. Only a start finds out whether
a port is free, whether the store answers, and whether the data in the store fits your settings.

## Options

In each table, the last column lists the commands that accept the option. In that column, *plugin* means a Fastify app
that registers the plugin. A *server* is any of our processes that accepts clients, and Seata's own coordinator is the
*Java server*. The [glossary](reference/glossary.md) explains the other terms.

${optionTables()}

## Limits

You can change the limits listed under [load and limits](#load-and-limits), but the limits in the following table are
fixed. A client that exceeds a limit gets [an error](reference/errors.md).

| what | limit |
| --- | --- |
| the size of one message from a client | 8 MiB |
| the size of one branch: the primary keys that it locks, plus the data that the client stores with it | 512 KiB |
| the length of an XID | 64 bytes, which is the most that XA allows |
| the total length of the resource ids (names of databases and TCC actions) that clients register | 4 MiB for one connection, and 128 MiB for one gateway |
| partly received requests at one gateway | 256 MiB. Above that, the gateway closes the connections that use the most memory |
| answers that one client has not read yet | At 1 MiB, the gateway stops reading that client's requests. At 64 MiB, the gateway closes the connection |
| the total size of unread answers, across all clients of one gateway | 512 MiB. Above that, the gateway closes the connections that use the most memory |
| fragments in a cluster | A new cluster can start with at most 128, and can grow to 1,024 |
| stores in a cluster | 32 |
| connections from gateways and other nodes to one node | 1,000 |
| unanswered requests from one gateway to one node | 100,000 |
| requests that one gateway queues during a failover | 64 MiB in total. The option \`maxParked\` also limits the number of these requests |
| commits and rollbacks in one fragment that wait for one resource of one service | At 10,000, that service gets no new branches for that resource |
| branches in one fragment that are waiting for another fragment to grant their row locks | 20,000 |
| data from one gateway that a node has not read yet | 32 MiB. Further requests wait at the gateway |

## Syntax of values

| kind | accepted forms |
| --- | --- |
| option names | \`--http-port\`, \`--httpPort\` or \`--http_port\`. The same spellings work in a file |
| whole numbers | \`8091\`, \`"8091"\`, \`8_091\` or \`1e6\`. Commas and periods, as in \`8,091\` or \`8.091\`, are refused because they are ambiguous |
| sizes | \`65536\`, \`64KB\`, \`1.5GB\` or \`64Mi\`. As in Spring, a KB has 1,024 bytes |
| durations | A plain number in the option's unit, or \`250ms\`, \`30s\`, \`5m\`, \`1h\`, \`7d\` or \`PT1M30S\` |
| booleans | \`true\`, \`yes\`, \`on\` or \`1\`, and their opposites |
| addresses | IPv6 addresses work with or without brackets. \`--host '*'\` listens on all interfaces |
| lists | Items separated by commas or spaces, or a YAML list |
| local stores | \`sqlite:./data\`, \`sqlite://./data\`, just a path such as \`./data\` or \`~/data\`, or \`memory\` |
| configuration files | YAML, JSON, Java properties or HOCON, in UTF-8 or UTF-16. Separate several files with commas; later files override earlier files |

These rules apply to environment variables:

- An empty variable counts as not set.
- If you have a Kubernetes Service named \`seata\`, Kubernetes sets variables such as \`SEATA_PORT=tcp://…\`. These
  variables look like options of fastify-seata, but the process recognizes and ignores them.
- Variables that hold [secrets](guides/operate/security.md#secrets) have some additional rules.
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
    const isAll = java.length === clients.filter(isJava).length
    return [isAll ? 'all Java versions' : `Java ${java.join(', ')}`, ...passed.filter((one) => !isJava(one))].join('; ')
  }
  const rows = [...Map.groupBy(features, passedWith)].map(([passed, some]) => [
    some.map((feature) => FEATURES[feature] ?? feature).join(', '),
    passed
  ])
  return `${tableOf(['features', 'clients with which their tests pass'], rows)}\n\nThe Java versions are ${clients.filter(isJava).join(', ')}.`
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
  'README.md': (path) => filled(path, { gains: () => gains('en') }),
  'README.zh-CN.md': (path) => filled(path, { gains: () => gains('zh') }),
  'docs/reference/compatibility.md': (path) => filled(path, { matrix: testedClients }),
  'docs/guides/operate/cluster.md': (path) => filled(path, { settings: clusterSettings }),
  'docs/images/long-run.svg': longRunChart,
  'docs/reference/commands.md': commandsPage,
  'docs/reference/configuration.md': (path) => withLinksFrom(path, configurationPage()),
  'docs/reference/errors.md': (path) => withLinksFrom(path, errorsPage()),
  'docs/reference/performance.md': (path) =>
    filled(path, {
      comparison: () => comparison(),
      long: () => measured('long'),
      snapshot: () => measured('snapshot', false),
      stock: () => measured('stock'),
      sale: hotRow
    }),
  'docs/reference/seata-settings.md': (path) => withLinksFrom(path, seataSettingsPage()),
  'examples/helm/options.txt': () => OPTIONS.map(({ key }) => `${key}\n`).join(''),
  // npm would leave a symbolic link out of the package.
  'examples/helm/rules.yml': () => read('examples/prometheus/rules.yml'),
  'plugin/config/plugin-options.ts': pluginOptionsFile,
  'test/bench/results/README.md': (path) => filled(path, { results: fullTables })
}

if (process.argv[1] === import.meta.filename) {
  for (const [path, make] of Object.entries(GENERATED)) writeFileSync(join(ROOT, path), make(path))
}
