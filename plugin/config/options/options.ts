// The option table: flag, environment variable, YAML and plugin key, default, limits and description of every option. `Config`, the checks and --help
// are derived from it. `npm run docs` writes docs/reference/configuration.md and ../plugin-options.ts from it.

import { DEFAULT_POLICY, DEFAULT_SNAPSHOTS } from '../../../tc-core/base/defaults.ts'
import { DEFAULT_LIMITS, MAX_LOCK_PARTS } from '../../../tc-core/base/limits.ts'
import { STORE_FORMS, storePattern } from '../../../tc-core/base/store-kinds.ts'
import { DEFAULT_HISTORY } from '../../../tc-core/history/settings.ts'
import { DEFAULT_NAMES, MAX_NAMES } from '../../../tc-core/telemetry/counted-names.ts'
import { MAX_XID_BYTES } from '../../../tc-core/wire/xid.ts'
import { type Command, hasOption, type Option } from './option.ts'
import { ROUTES_OPTION } from './routes.ts'
import type { Unit } from './units.ts'

export * from './option.ts'

/** The rest of an XID is a colon and the transaction id. */
export const MAX_ADVERTISE_LENGTH = MAX_XID_BYTES - 20

const MAX = Number.MAX_SAFE_INTEGER
/** A hundred years. */
const MAX_DAYS = 36_500
const PORT = '([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])'
const HOST = '[^\\s,/|]+'
const WEB_HOST = '(\\[[0-9A-Fa-f:.]+\\]|[A-Za-z0-9_.-]+)(:[0-9]{1,5})?'
const NETWORK_STORE = storePattern('servers', '\\S+')
const URL_PATTERN = '^(https?://.+)?$'
const TLS_MODES = ['optional', 'required', 'verified'] as const
export const FORMAT_NAMES = ['json', 'dingtalk', 'wecom', 'feishu', 'slack', 'alertmanager'] as const
export type FormatName = (typeof FORMAT_NAMES)[number]

/** The commands that hold fragments, and those that accept clients. */
const CORE = ['start', 'node'] as const
const FRONT = ['start', 'gateway'] as const

/** A text that is empty unless it is given. */
function text<const Row extends Partial<Option> & Pick<Option, 'key' | 'doc'>>(row: Row) {
  return { ...row, type: 'string', default: '' } as const
}

function file<Key extends string>(key: Key, doc: string) {
  return text({ key, form: 'the path of a file', doc })
}

function integer<Key extends string>(
  key: Key,
  value: number,
  minimum: number,
  maximum: number,
  doc: string,
  of?: readonly Command[],
  unit?: Unit
) {
  return { key, type: 'integer', default: value, minimum, maximum, doc, of, unit } as const
}

function limit<Key extends keyof typeof DEFAULT_LIMITS>(key: Key, of: readonly Command[], doc: string, unit?: Unit) {
  return integer(key, DEFAULT_LIMITS[key], 1, 2 ** 31 - 1, doc, of, unit)
}

const TABLE = [
  {
    key: 'host',
    type: 'string',
    holds: 'host',
    default: '127.0.0.1',
    // A single colon would separate a port.
    pattern: '^([^\\s/:]+|[^\\s/:]*:[^\\s/:]*:[^\\s/]*)$',
    form: 'an address or host name, without a port',
    doc: 'Address to listen on. 0.0.0.0 opens the ports to the network.'
  },
  integer(
    'port',
    8091,
    0,
    65535,
    'Port for Seata clients. Default: the HTTP port plus 1,000. 0 takes a free port.',
    FRONT
  ),
  {
    ...integer('httpPort', 7091, 0, 65535, 'Port for HTTP; the second default is for nodes. 0 takes a free port.'),
    defaults: { node: 7191 },
    commandOnly: true
  },
  ROUTES_OPTION,
  text({
    key: 'routesAddress',
    holds: 'address',
    pattern: `^(${HOST}:(0|${PORT}))?$`,
    form: 'HOST:PORT',
    doc: 'Serves the HTTP routes at an address of their own, and adds none to the app. The port 0 takes a free one.',
    of: []
  }),
  text({
    key: 'name',
    pattern: '^[A-Za-z0-9_.-]{0,64}$',
    form: 'up to 64 letters, digits, dots, dashes and underscores',
    doc: 'Name of this process. The name of a node must be unique in the cluster and stay the same after a restart. Default: the host name.',
    of: ['node', 'gateway']
  }),
  {
    key: 'link',
    type: 'string',
    holds: 'address',
    default: '127.0.0.1:9091',
    pattern: `^${HOST}:(0|${PORT})$`,
    form: 'HOST:PORT',
    doc: 'Address on which a node listens for gateways and other nodes. Default: 127.0.0.1, with the HTTP port plus 1,900.',
    of: ['node']
  },
  text({
    key: 'nodes',
    holds: 'addresses',
    pattern: `^(${HOST}:${PORT}(,${HOST}:${PORT})*)?$`,
    form: 'HOST:PORT,HOST:PORT,…',
    doc: 'Link addresses of one or more nodes; the gateway learns the others from them. With this option the plugin is a gateway and has no store.',
    of: ['gateway']
  }),
  text({
    key: 'upstream',
    holds: 'urls',
    doc: 'Java servers that serve transactions behind this gateway: `java:MODE://HOST:PORT,…` with MODE file, raft, db or redis. See [Java servers](guides/java/migration.md#java-servers-behind-a-gateway).',
    of: FRONT
  }),
  text({
    key: 'registry',
    holds: 'urls',
    form: 'nacos://HOST:PORT and other URLs',
    doc: 'Service registries in which the gateway registers as a Seata server does: URLs, separated by spaces. See [registries](guides/java/registries.md).',
    of: FRONT
  }),
  text({
    key: 'discoveryGroups',
    holds: 'names',
    pattern: '^([^\\s,]{1,100}(,[^\\s,]{1,100})*)?$',
    form: 'NAME,NAME,…',
    doc: 'The groups that clients with `registry.type = "raft"` may ask for, besides `default`. Without this option, every name is served.',
    of: FRONT
  }),
  text({
    key: 'discoveryAddress',
    holds: 'address',
    pattern: `^(${HOST}:${PORT})?$`,
    form: 'HOST:PORT',
    doc: 'A fixed address of the HTTP port of all servers, such as a Service of Kubernetes. Java clients with discovery ask there when all servers that they know are gone.',
    of: FRONT
  }),
  integer(
    'shutdownWait',
    13,
    0,
    3_600,
    'Seconds for which a stopping peer or gateway still serves Java and Go clients that find it by a registry or by discovery. Ctrl-C does not wait.',
    FRONT,
    'seconds'
  ),
  text({
    key: 'traceUrl',
    pattern: '^(https?://.*\\{trace\\}.*)?$',
    form: 'a URL with {trace}',
    doc: 'URL of a trace in your tracing system, with `{trace}` in place of its id. The web pages link to it.',
    of: FRONT
  }),
  text({
    key: 'advertise',
    holds: 'place',
    pattern: `^(${HOST}:(0|${PORT}))?$`,
    form: 'HOST:PORT of at most 44 characters',
    doc: 'Address that clients use to reach the coordinator; it is part of every XID. The port 0 stands for the one that it listens on. For a node: the link address that others use. Default: the address on which it listens, or the first address of the machine if it listens on all.'
  }),
  {
    key: 'kv',
    type: 'string',
    holds: 'store',
    default: 'sqlite:./data',
    pattern: `^${storePattern()}$`,
    form: STORE_FORMS,
    doc: 'The store that holds the log.',
    of: CORE
  },
  {
    key: 'peers',
    type: 'boolean',
    default: false,
    doc: 'Serves together with all processes that have this option and the same store. It is on by default with MySQL and PostgreSQL. See [peers](guides/operate/peers.md).',
    of: ['start']
  },
  {
    key: 'needsSharedStore',
    type: 'boolean',
    default: false,
    doc: "Says that other servers must see the same row locks, so that a store in a folder is a problem. Seata's modes db and redis set it unless `kv` is given.",
    of: ['start']
  },
  text({
    key: 'peerLink',
    holds: 'address',
    pattern: `^(${HOST}:(?!65535)(0|${PORT}))?$`,
    form: 'HOST:PORT',
    doc: 'Address at which other peers reach this one. They use the next port too. Default: they use the port for Seata clients.',
    of: ['start']
  }),
  text({
    key: 'stores',
    holds: 'urls',
    pattern: `^(${NETWORK_STORE}( ${NETWORK_STORE})*)?$`,
    form: 'URLs of etcd or Redis-compatible stores or of databases, separated by spaces',
    doc: 'Further stores besides `kv`, in any order. See [several stores](reference/stores.md#several-stores).',
    of: ['node']
  }),
  text({
    key: 'storeId',
    pattern: '^([0-9a-f]{4}(-[0-9a-f]{4}){3}(\\.[1-9][0-9]{0,14})?)?$',
    form: 'four groups of four hex digits, such as 3f9a-07c2-e415-b86d, perhaps with a dot and a generation',
    doc: 'The id that the store must have, as `storeId` in /health/detail shows it. An emptied or wrong store is then refused at the start.'
  }),
  text({
    key: 'join',
    holds: 'addresses',
    pattern: `^(${HOST}(,${HOST})*)?$`,
    form: 'HOST,HOST,… or HOST:PORT,HOST:PORT,…',
    doc: 'With the store `etcd:DIR`: the nodes with which the cluster begins, this one too, by host or by link address. The node listens on its own address in this list unless `host` and `link` are set. See [stores](reference/stores.md#etcd-started-by-the-nodes).',
    of: ['node']
  }),
  integer(
    'etcdPort',
    0,
    0,
    65_534,
    'With the store `etcd:DIR`: port on which every member of etcd serves nodes; the next one is for other members. 0: the port of the link plus 1,000, and plus 2,000.',
    ['node']
  ),
  text({
    key: 'etcdCertName',
    doc: 'With the store `etcd:DIR` and `tlsCa`: etcd accepts only certificates with this DNS name or IP address. Empty: the node finds one that the certificates of all nodes have. `*`: every certificate of `tlsCa`. See [stores](reference/stores.md#who-may-use-this-etcd).',
    of: ['node']
  }),
  {
    key: 'cluster',
    type: 'string',
    default: 'default',
    pattern: '^[A-Za-z0-9_.-]{1,64}$',
    form: 'up to 64 letters, digits, dots, dashes and underscores',
    doc: 'Name of the cluster. It is part of every key in the store.'
  },
  text({
    key: 'clusterKey',
    holds: 'secret',
    doc: 'Secret that operators need to change anything over HTTP, and shared by all nodes and gateways: links without it are refused. If it is empty, everybody is accepted. Prefer the variable, because other users of the machine can see flags.'
  }),
  {
    key: 'workers',
    type: 'string',
    default: '1',
    pattern: '^(auto|[1-9][0-9]?)$',
    form: 'auto, or a whole number, 1 to 99',
    commandOnly: true,
    doc: 'Number of processes that share the ports, the store and the work of this one. auto: one less than there are cores, and a single process on one or two cores. See [workers](reference/processes.md#workers).'
  },
  {
    key: 'tls',
    type: 'string',
    default: 'optional',
    values: TLS_MODES,
    doc: 'With a certificate: `optional` accepts plain connections as well, `required` only encrypted ones, and `verified` only those with a certificate of `tlsCa`.'
  },
  text({
    key: 'tlsClients',
    values: [...TLS_MODES, ''],
    form: `one of ${TLS_MODES.join(', ')}`,
    doc: 'Like `tls`, for Seata clients alone. Those in Java and Go need `optional` or a tunnel. Default: as `tls`.',
    of: ['start', 'gateway']
  }),
  file(
    'tlsCert',
    'Certificate of this process, with its chain (PEM). All ports accept encrypted connections then. Read again when it changes.'
  ),
  file('tlsKey', 'Private key of the certificate (PEM). Default: it is in the file of the certificate.'),
  file(
    'tlsCa',
    'Certificates of the authorities that sign those of other processes and of clients (PEM). Default: those that Node.js trusts.'
  ),
  file(
    'access',
    'Users, tokens and rules for clients (YAML or JSON). Without it, everybody who reaches a port may use it. Read again when it changes.'
  ),
  text({
    key: 'participants',
    form: 'the path of a file',
    doc: 'Lets services take part in transactions [over plain HTTP](guides/http-participants.md): their names, URLs and secrets (YAML or JSON). Read again when it changes.',
    of: FRONT
  }),
  {
    key: 'participantsGroup',
    type: 'string',
    default: 'default_tx_group',
    pattern: '^[^\\s:,]{1,128}$',
    form: 'a name without spaces, colons and commas',
    doc: 'The transaction group of the transactions that services begin over HTTP.',
    of: FRONT
  },
  file(
    'auditLog',
    'Records every action and every refused access here, as lines of JSON. `-` writes them to the standard output.'
  ),
  text({
    key: 'allowedHosts',
    holds: 'addresses',
    pattern: `^(${WEB_HOST}(,${WEB_HOST})*)?$`,
    form: 'NAME,NAME:PORT,…',
    doc: 'Further names under which browsers reach this server, such as that of a proxy. Without logins, requests from pages of other origins are refused.'
  }),
  {
    key: 'checkHost',
    type: 'boolean',
    default: false,
    doc: 'Also refuses requests whose `Host` is neither an IP address, nor a name of this machine, nor in `allowedHosts`. This applies to programs too.'
  },
  text({
    key: 'acceptedClusterKey',
    holds: 'secret',
    doc: 'Another cluster key that is accepted too, to change the key while the cluster runs.'
  }),
  text({
    key: 'alertUrl',
    // It may contain a token.
    holds: 'secret-url',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Sends [alerts](guides/operate/on-call.md#alerts) there: to a webhook, a chat robot or Alertmanager. Set it on all nodes and gateways.'
  }),
  {
    key: 'alertFormat',
    type: 'string',
    default: 'auto',
    values: ['auto', ...FORMAT_NAMES],
    doc: 'The [format of alerts](guides/operate/on-call.md#alerts). auto: that of the chat robot in `alertUrl`, otherwise json.'
  },
  text({
    key: 'alertSecret',
    holds: 'secret',
    doc: 'Secret that signs alerts. Prefer the variable, because other users of the machine can see flags.'
  }),
  text({
    key: 'consoleUrl',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts and traces link to it. Default for alerts: that of this process, if it has one.'
  }),
  {
    key: 'learner',
    type: 'boolean',
    default: false,
    doc: 'Makes the node a learner: it follows every fragment and never leads, until it is promoted or started without this option.',
    of: ['node']
  },
  {
    ...integer(
      'fragments',
      1,
      1,
      128,
      'Number of fragments of a new cluster: by default 1 for a single process, and 8 for nodes. An existing cluster keeps its number.',
      CORE
    ),
    defaults: { node: 8 }
  },
  integer(
    'lockParts',
    1,
    1,
    MAX_LOCK_PARTS,
    'Number of parts into which the row locks of every table are divided, in a new cluster. Rarely needed: the cluster spreads busy tables by itself.',
    CORE
  ),
  integer(
    'replicas',
    3,
    1,
    9,
    'Number of nodes that hold a copy of each fragment, if there are as many. Counts for a new cluster only: see [settings](guides/operate/cluster.md#settings).',
    ['node']
  ),
  {
    key: 'shardingStrategy',
    type: 'string',
    default: 'consistent-hash',
    values: ['consistent-hash', 'range'],
    // Transactions are spread evenly in any case.
    doc: 'No effect.',
    isObsolete: true,
    of: FRONT
  },
  {
    key: 'beginAffinity',
    type: 'string',
    default: 'rows',
    values: ['rows', 'none'],
    doc: 'Where transactions begin. rows: in the fragment that holds the row locks which earlier transactions of the same name needed, unless it is busy. none: in any fragment.',
    of: FRONT
  },
  {
    key: 'logLevel',
    type: 'string',
    default: 'info',
    values: ['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent'],
    commandOnly: true,
    doc: 'Minimum level of log lines (JSON on stderr).'
  },
  {
    key: 'consoleTraces',
    type: 'boolean',
    default: true,
    doc: 'Keeps recent spans in memory for the page [Traces](guides/operate/tracing.md) of the console. A gateway does so only if it serves the console.'
  },
  integer(
    'countedNames',
    DEFAULT_NAMES,
    0,
    MAX_NAMES,
    'Transaction names that a process counts separately, for the page [Traces](guides/operate/tracing.md) and for metrics. Further names are counted together. 0: nothing is counted.'
  ),
  {
    key: 'traceKeep',
    type: 'string',
    holds: 'words',
    default: 'rollback,timeout,slow',
    pattern: '^(none|(rollback|timeout|slow)(,(rollback|timeout|slow))*)$',
    form: 'none, or some of rollback,timeout,slow',
    doc: 'Transactions that are traced even if sampling leaves them out, from the moment at which they roll back, time out or turn out to be slow.'
  },
  integer(
    'traceLimit',
    100,
    0,
    MAX,
    'Maximum number of traced transactions for each second and process. The same limit applies separately to traceKeep.'
  ),
  integer(
    'traceSlow',
    10_000,
    1,
    MAX,
    'Duration in ms from which traceKeep treats a transaction as slow.',
    undefined,
    'ms'
  ),
  integer(
    'retryPeriod',
    DEFAULT_POLICY.retryPeriod,
    10,
    MAX,
    'Delay in ms before phase two of a transaction is retried.',
    CORE,
    'ms'
  ),
  integer(
    'maxCommitRetryTimeout',
    DEFAULT_POLICY.maxCommitRetryTimeout,
    -1,
    MAX,
    'Time in ms after the begin at which an unfinished commit is given up. -1: never.',
    CORE,
    'ms'
  ),
  integer(
    'maxRollbackRetryTimeout',
    DEFAULT_POLICY.maxRollbackRetryTimeout,
    -1,
    MAX,
    'Time in ms after the begin at which an unfinished rollback is given up. -1: never.',
    CORE,
    'ms'
  ),
  {
    key: 'rollbackFailedUnlockEnable',
    type: 'boolean',
    default: DEFAULT_POLICY.rollbackFailedUnlockEnable,
    doc: 'Unlock the rows of a rollback that is given up. Other transactions may then read or change dirty data.',
    of: CORE
  },
  {
    key: 'rollbackFailedXa',
    type: 'boolean',
    default: DEFAULT_POLICY.rollbackFailedXa,
    doc: 'Roll back instead of committing if a Java client from 2.4 to 2.6 has reported a failed XA branch. See [XA](reference/compatibility.md#xa-with-java-24-to-26).',
    of: CORE
  },
  {
    key: 'separateApplications',
    type: 'boolean',
    default: DEFAULT_POLICY.separateApplications,
    doc: 'An application may end only transactions that it began, and report only on its own branches. See [rules for clients](guides/operate/access.md#what-applications-can-do-to-each-other).',
    of: CORE
  },
  {
    key: 'loadControl',
    type: 'string',
    default: DEFAULT_POLICY.loadControl,
    holds: 'transactions',
    form: 'transaction names with commas between them, each with an optional limit such as =1, * for all, or empty for none',
    doc: 'Transactions that take turns because they want the same [hot row](guides/operate/hot-rows.md). With `purchase=1`, one transaction named `purchase` runs at a time. For a name without a number, the coordinator searches for a limit once it sees lock conflicts. At a gateway, the option applies only to Java servers.'
  },
  integer(
    'lockWait',
    DEFAULT_POLICY.lockWait,
    0,
    // Five times as much must stay below the time for which a fragment waits for a home.
    800,
    'Lets a branch wait in a queue for a locked row while its holder has had it for less than this many ms. 0: it is refused at once. See [hot rows](guides/operate/hot-rows.md).',
    CORE,
    'ms'
  ),
  integer(
    'xaerNotaRetryTimeout',
    DEFAULT_POLICY.xaerNotaRetryTimeout,
    0,
    MAX,
    'Time in ms after the transaction timeout from which an XA branch that its database does not know counts as done.',
    CORE,
    'ms'
  ),
  integer(
    'rpcTcRequestTimeout',
    DEFAULT_POLICY.rpcTcRequestTimeout,
    100,
    MAX,
    'Timeout in ms for a phase-two request to an RM.',
    CORE,
    'ms'
  ),
  integer('undoLogSaveDays', 7, 1, 32767, 'Number of days for which AT resources keep undo logs.', FRONT, 'days'),
  integer(
    'undoLogDeletePeriod',
    86_400_000,
    1000,
    2 ** 31 - 1,
    'Interval in ms of the requests to delete old undo logs.',
    FRONT,
    'ms'
  ),
  integer(
    'snapshotInterval',
    DEFAULT_SNAPSHOTS.ms / 1000,
    1,
    86_400,
    'Maximum number of seconds between two snapshots.',
    CORE,
    'seconds'
  ),
  integer(
    'snapshotRecords',
    DEFAULT_SNAPSHOTS.records,
    1,
    MAX,
    'Maximum number of log records between two snapshots.',
    CORE
  ),
  integer(
    'snapshotBytes',
    DEFAULT_SNAPSHOTS.bytes,
    1,
    MAX,
    'Maximum size of the log in bytes between two snapshots.',
    CORE,
    'bytes'
  ),
  integer(
    'historyDays',
    DEFAULT_HISTORY.days,
    0,
    MAX_DAYS,
    'How long ended transactions can be looked up, in days. 0: not at all.',
    CORE,
    'days'
  ),
  integer(
    'historyBytes',
    DEFAULT_HISTORY.bytes,
    0,
    MAX,
    'Space for ended transactions in the store, in bytes, for all fragments together. Half of it is for those that failed, were rolled back or were slow. 0: none are kept.',
    CORE,
    'bytes'
  ),
  limit(
    'maxTransactions',
    CORE,
    'Live transactions in one fragment. Further begins go to other fragments, or are refused. For nodes, it counts for a new cluster only, like `replicas`.'
  ),
  limit('maxBranches', CORE, 'Branches of one transaction. Further ones are refused.'),
  limit('maxLockKeys', CORE, 'Rows in the lock key of one branch. A branch with more is refused.'),
  limit(
    'maxNameBytes',
    CORE,
    'Bytes of a transaction name, an application id or a transaction service group. Longer transaction names are cut; begins with a longer id or group are refused.',
    'bytes'
  ),
  limit(
    'maxApplicationDataBytes',
    CORE,
    'Bytes of the application data of a branch. A branch with more is refused.',
    'bytes'
  ),
  limit('maxOutcomes', CORE, 'Ended transactions of a fragment whose outcome is kept for repeated requests.'),
  limit('maxClients', FRONT, 'Connections of Seata clients. Further ones are closed.'),
  limit(
    'maxInFlight',
    FRONT,
    'Unanswered requests of one connection. At the limit the connection is not read (backpressure).'
  ),
  limit(
    'maxWaiting',
    FRONT,
    'Unanswered requests of all connections. At the limit begins are refused, so that running transactions can end. Keep it below `maxInFlight`; otherwise a single connection is held back first.'
  ),
  integer(
    'beginRate',
    0,
    0,
    2 ** 31 - 1,
    'New transactions per second of all clients together. Further ones are refused. 0: no limit. [Rules for clients](guides/operate/access.md#rates) can limit single applications.',
    FRONT
  ),
  integer(
    'beginBurst',
    0,
    0,
    2 ** 31 - 1,
    'With `beginRate`: how many transactions may begin at once after a pause. 0: as many as in a second.',
    FRONT
  ),
  limit('maxParked', FRONT, 'Requests that wait while their fragment has no leader. Further ones are refused.')
] as const satisfies readonly Option[]

export const OPTIONS: readonly Option[] = TABLE

type Row = (typeof TABLE)[number]
type Types = { integer: number; boolean: boolean; string: string }

/** The value of each option, after it has been parsed and checked. */
export type Config = {
  [One in Row as One['key']]: One extends { values: readonly (infer Value)[] } ? Value : Types[One['type']]
}

/** The options that a command or the plugin has. */
export function optionsFor(kind: Command | 'plugin'): Option[] {
  return OPTIONS.filter((option) => hasOption(kind, option))
}
