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
    ...integer(
      'httpPort',
      7091,
      0,
      65535,
      'Port for the web console, the HTTP API and health checks. 0 takes a free port.'
    ),
    defaults: { node: 7191 },
    commandOnly: true
  },
  ROUTES_OPTION,
  text({
    key: 'routesAddress',
    holds: 'address',
    pattern: `^(${HOST}:(0|${PORT}))?$`,
    form: 'HOST:PORT',
    doc: 'Serves the HTTP routes at this separate address, instead of adding them to your app. The port 0 takes a free port.',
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
    doc: 'Addresses of one or more nodes, as in their option `link`. The gateway learns the other nodes from them. With this option, the plugin runs only a gateway and opens no store.',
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
    doc: 'Restricts the group names that clients with `registry.type = "raft"` may ask for. The name `default` is always allowed. Without this option, the server answers for every name.',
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
    'Seconds for which a server keeps serving after SIGTERM, so that Java and Go clients can switch to another. It applies if they find the servers through a registry or discovery. Ctrl-C does not wait.',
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
    doc: 'Address at which clients reach this server, or at which other processes reach this node. It is announced in registries and is part of every XID. The port 0 stands for the port that the process listens on. Default: the address on which it listens, or the first address of the machine if it listens on all.'
  }),
  {
    key: 'kv',
    type: 'string',
    holds: 'store',
    default: 'sqlite:./data',
    pattern: `^${storePattern()}$`,
    form: STORE_FORMS,
    doc: 'The store in which the coordinator keeps its data. See [stores](reference/stores.md).',
    of: CORE
  },
  {
    key: 'peers',
    type: 'boolean',
    default: false,
    doc: 'Forms one coordinator with all other processes that have this option and the same store. It is on by default with MySQL and PostgreSQL. See [peers](guides/operate/peers.md).',
    of: ['start']
  },
  {
    key: 'needsSharedStore',
    type: 'boolean',
    default: false,
    doc: "Declares that this server is one of several, so that it reports a private store in a local folder as a problem. You rarely set it yourself: it is turned on if Seata's settings have the mode db or redis and you give no `kv`.",
    of: ['start']
  },
  text({
    key: 'peerLink',
    holds: 'address',
    pattern: `^(${HOST}:(?!65535)(0|${PORT}))?$`,
    form: 'HOST:PORT',
    doc: 'A separate address at which other peers connect to this one. They use this port and the next higher one. Default: they use the port for Seata clients.',
    of: ['start']
  }),
  text({
    key: 'stores',
    holds: 'urls',
    pattern: `^(${NETWORK_STORE}( ${NETWORK_STORE})*)?$`,
    form: 'URLs of etcd or Redis-compatible stores or of databases, separated by spaces',
    doc: 'Additional stores over which the cluster spreads its writes, besides `kv`. Their order does not matter. See [several stores](reference/stores.md#several-stores).',
    of: ['node']
  }),
  text({
    key: 'storeId',
    pattern: '^([0-9a-f]{4}(-[0-9a-f]{4}){3}(\\.[1-9][0-9]{0,14})?)?$',
    form: 'four groups of four hex digits, such as 3f9a-07c2-e415-b86d, perhaps with a dot and a generation',
    doc: 'Refuses to start unless the store has this id, which protects against an emptied or wrong store. /health/detail shows the id as `storeId`.'
  }),
  text({
    key: 'join',
    holds: 'addresses',
    pattern: `^(${HOST}(,${HOST})*)?$`,
    form: 'HOST,HOST,… or HOST:PORT,HOST:PORT,…',
    doc: 'With the store `etcd:DIR`: the nodes that found the cluster, as hosts or as their `link` addresses. Give every node the same list. Unless you set `host` and `link`, a node listens on its own address from this list. See [stores](reference/stores.md#etcd-started-by-the-nodes).',
    of: ['node']
  }),
  integer(
    'etcdPort',
    0,
    0,
    65_534,
    'With the store `etcd:DIR`: the port on which etcd serves the nodes. The members of etcd use the next higher port among themselves. With 0, these are the port of `link` plus 1,000 and plus 2,000.',
    ['node']
  ),
  text({
    key: 'etcdCertName',
    doc: 'With the store `etcd:DIR` and `tlsCa`: etcd accepts only certificates with this DNS name or IP address. If it is not set, the nodes choose a name that all their certificates share. With `*`, etcd accepts every certificate that `tlsCa` has signed. See [stores](reference/stores.md#who-may-use-this-etcd).',
    of: ['node']
  }),
  {
    key: 'cluster',
    type: 'string',
    default: 'default',
    pattern: '^[A-Za-z0-9_.-]{1,64}$',
    form: 'up to 64 letters, digits, dots, dashes and underscores',
    doc: 'Name of the cluster. Coordinators with different names keep separate data, even in the same store.'
  },
  text({
    key: 'clusterKey',
    holds: 'secret',
    doc: 'Secret with which all peers, nodes and gateways authenticate each other. Changes over HTTP then need this key or a login. Without it, nodes accept every process, and peers use a key from their store. Prefer the variable, because other users of the machine can see flags.'
  }),
  {
    key: 'workers',
    type: 'string',
    default: '1',
    pattern: '^(auto|[1-9][0-9]?)$',
    form: 'auto, or a whole number, 1 to 99',
    commandOnly: true,
    doc: 'Number of worker processes that share the ports, the store and the work of this command. With auto, it is the number of cores minus one, and at least one. Peers cannot have workers. See [workers](reference/processes.md#workers).'
  },
  {
    key: 'tls',
    type: 'string',
    default: 'optional',
    values: TLS_MODES,
    doc: 'Whether connections must be encrypted, once `tlsCert` is set. `optional` also accepts plain connections, and `required` refuses them. `verified` also requires a client certificate that `tlsCa` has signed.'
  },
  text({
    key: 'tlsClients',
    values: [...TLS_MODES, ''],
    form: `one of ${TLS_MODES.join(', ')}`,
    doc: 'Overrides `tls` for the connections of Seata clients. Java and Go clients have no TLS, so they need `optional` or a tunnel. Default: the value of `tls`.',
    of: ['start', 'gateway']
  }),
  file(
    'tlsCert',
    'PEM file with the certificate of this process and its chain. With it, all ports accept TLS. The process reloads the file when it changes.'
  ),
  file(
    'tlsKey',
    'PEM file with the private key of the certificate. Default: the key is read from the file of `tlsCert`.'
  ),
  file(
    'tlsCa',
    'PEM file with the certificate authorities that this process trusts for other processes and for clients. Default: those that Node.js trusts.'
  ),
  file(
    'access',
    'YAML or JSON file with [users, tokens and rules for clients](guides/operate/access.md). Without it, everybody who reaches a port may use it. The process reloads the file when it changes.'
  ),
  text({
    key: 'participants',
    form: 'the path of a file',
    doc: 'YAML or JSON file with the names, callback URLs and secrets of services that take part [over plain HTTP](guides/http-participants.md). The process reloads the file when it changes.',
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
    "File in which the process records operators' actions, logins and refused requests, as JSON lines. `-` writes them to the standard output."
  ),
  text({
    key: 'allowedHosts',
    holds: 'addresses',
    pattern: `^(${WEB_HOST}(,${WEB_HOST})*)?$`,
    form: 'NAME,NAME:PORT,…',
    doc: 'Additional host names under which people open the web console, such as that of a proxy. A server without logins refuses requests from web pages under any name that it does not know.'
  }),
  {
    key: 'checkHost',
    type: 'boolean',
    default: false,
    doc: 'Refuses every HTTP request whose `Host` is not an IP address, a name of this machine, or listed in `allowedHosts`. This protects against DNS rebinding, and applies to programs as well as browsers.'
  },
  text({
    key: 'acceptedClusterKey',
    holds: 'secret',
    doc: 'A second cluster key that this process accepts, so that you can [replace the key](guides/operate/security.md#the-cluster-key) without downtime.'
  }),
  text({
    key: 'alertUrl',
    // It may contain a token.
    holds: 'secret-url',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'URL of the webhook, chat bot or Alertmanager that receives [alerts](guides/operate/on-call.md#send-alerts). Set it on all peers, nodes and gateways.'
  }),
  {
    key: 'alertFormat',
    type: 'string',
    default: 'auto',
    values: ['auto', ...FORMAT_NAMES],
    doc: 'The [format in which alerts are sent](guides/operate/on-call.md#send-alerts). With auto, the process recognizes chat bots by `alertUrl`, and uses json for other receivers.'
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
    doc: 'Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts and traces link to it. If it is not set, an alert links to the console of the process that sends it, if that has one.'
  }),
  {
    key: 'learner',
    type: 'boolean',
    default: false,
    doc: 'Makes this node keep a copy of every fragment without ever leading one. It becomes an ordinary node when you promote it, or start it without this option.',
    of: ['node']
  },
  {
    ...integer(
      'fragments',
      1,
      1,
      128,
      'Number of shards into which a new cluster divides its transactions. An existing cluster ignores this option, and adds fragments by itself.',
      CORE
    ),
    defaults: { node: 8 }
  },
  integer(
    'lockParts',
    1,
    1,
    MAX_LOCK_PARTS,
    'Splits the row locks of every table into this many parts, which different fragments can manage. It applies only to a new cluster. You rarely need it, because the cluster spreads busy tables by itself.',
    CORE
  ),
  integer(
    'replicas',
    3,
    1,
    9,
    'Number of nodes that hold a copy of each fragment in a new cluster. In an existing cluster, change the [setting of the same name](guides/operate/cluster.md#settings) instead.',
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
    doc: 'How a gateway chooses the fragment for a new transaction. With rows, it prefers the fragment that managed the row locks of earlier transactions with the same name, which saves messages between nodes. With none, it ignores where the locks are.',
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
    'Number of transaction names that a process counts separately, for the page [Traces](guides/operate/tracing.md) and for metrics. It counts further names together. 0 turns the counting off.'
  ),
  {
    key: 'traceKeep',
    type: 'string',
    holds: 'words',
    default: 'rollback,timeout,slow',
    pattern: '^(none|(rollback|timeout|slow)(,(rollback|timeout|slow))*)$',
    form: 'none, or some of rollback,timeout,slow',
    doc: 'Kinds of transactions that are traced even if sampling has left them out. Their trace starts at the moment when they roll back, time out or become slow.'
  },
  integer(
    'traceLimit',
    100,
    0,
    MAX,
    'Maximum number of transactions that each process traces per second. `traceKeep` may add up to the same number again.'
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
    'Time in ms, counted from the begin, after which the coordinator stops retrying a commit and leaves it to an operator. With -1, it retries forever.',
    CORE,
    'ms'
  ),
  integer(
    'maxRollbackRetryTimeout',
    DEFAULT_POLICY.maxRollbackRetryTimeout,
    -1,
    MAX,
    'Time in ms, counted from the begin, after which the coordinator stops retrying a rollback and leaves it to an operator. With -1, it retries forever.',
    CORE,
    'ms'
  ),
  {
    key: 'rollbackFailedUnlockEnable',
    type: 'boolean',
    default: DEFAULT_POLICY.rollbackFailedUnlockEnable,
    doc: 'Releases the row locks of a transaction whose rollback has failed. Other transactions may then build on data that should have been undone.',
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
    doc: 'Lets an application commit or roll back only the transactions that it began, and report the status of only its own branches. See [rules for clients](guides/operate/access.md#what-applications-can-do-to-each-other).',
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
    'Time in ms for which the coordinator keeps retrying an XA branch that its database does not know (XAER_NOTA). It starts when the timeout of the transaction passes, and is at least as long as that timeout. Afterwards, the coordinator treats the branch as finished.',
    CORE,
    'ms'
  ),
  integer(
    'rpcTcRequestTimeout',
    DEFAULT_POLICY.rpcTcRequestTimeout,
    100,
    MAX,
    'Time in ms that the coordinator waits for a service to commit or roll back a branch.',
    CORE,
    'ms'
  ),
  integer(
    'undoLogSaveDays',
    7,
    1,
    32767,
    'Age in days at which the coordinator tells services in AT mode to delete leftover undo logs.',
    FRONT,
    'days'
  ),
  integer(
    'undoLogDeletePeriod',
    86_400_000,
    1000,
    2 ** 31 - 1,
    'Interval in ms at which the coordinator tells services in AT mode to delete old undo logs.',
    FRONT,
    'ms'
  ),
  integer(
    'snapshotInterval',
    DEFAULT_SNAPSHOTS.ms / 1000,
    1,
    86_400,
    'Maximum number of seconds between two snapshots. A snapshot saves the current state, so that older log records can be deleted from the store.',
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
    'Takes a snapshot when the log has grown by this many bytes since the last one.',
    CORE,
    'bytes'
  ),
  integer(
    'historyDays',
    DEFAULT_HISTORY.days,
    0,
    MAX_DAYS,
    'Number of days for which you can look up ended transactions, unless `historyBytes` is used up first. 0 turns this history off.',
    CORE,
    'days'
  ),
  integer(
    'historyBytes',
    DEFAULT_HISTORY.bytes,
    0,
    MAX,
    'Space in bytes that the history of ended transactions may use in the store. Half of it is reserved for transactions that failed, were rolled back or were slow. 0 turns the history off.',
    CORE,
    'bytes'
  ),
  limit(
    'maxTransactions',
    CORE,
    'Maximum number of open transactions in one fragment. New ones then begin in other fragments, or are refused if all are full. In an existing cluster, change the [setting of the same name](guides/operate/cluster.md#settings) instead.'
  ),
  limit('maxBranches', CORE, 'Maximum number of branches in one transaction. The coordinator refuses further ones.'),
  limit(
    'maxLockKeys',
    CORE,
    'Maximum number of rows that one branch may lock. The coordinator refuses a branch with more.'
  ),
  limit(
    'maxNameBytes',
    CORE,
    'Maximum length in bytes of a transaction name, an application id or a transaction group. The coordinator shortens a longer transaction name, and refuses to begin transactions for a longer id or group.',
    'bytes'
  ),
  limit(
    'maxApplicationDataBytes',
    CORE,
    'Maximum size in bytes of the data that a client stores with a branch, such as the input of a TCC action. The coordinator refuses a branch with more.',
    'bytes'
  ),
  limit(
    'maxOutcomes',
    CORE,
    'Number of ended transactions whose outcome each fragment remembers, so that it can answer a repeated commit or rollback.'
  ),
  limit('maxClients', FRONT, 'Maximum number of client connections. The server closes further ones.'),
  limit(
    'maxInFlight',
    FRONT,
    'Maximum number of unanswered requests on one client connection. At this limit, the server stops reading from that connection until it has caught up.'
  ),
  limit(
    'maxWaiting',
    FRONT,
    'Number of unanswered requests, over all connections, at which the server refuses new transactions so that open ones can end. Keep it below `maxInFlight`, or a single busy connection is paused before this protection starts.'
  ),
  integer(
    'beginRate',
    0,
    0,
    2 ** 31 - 1,
    'Maximum number of transactions that all clients together may begin per second at this server. It refuses further ones. 0 means no limit. [Rules for clients](guides/operate/access.md#rates) can limit single applications.',
    FRONT
  ),
  integer(
    'beginBurst',
    0,
    0,
    2 ** 31 - 1,
    'With `beginRate`: how many transactions may begin at once after a quiet period. With 0, it equals `beginRate`.',
    FRONT
  ),
  limit(
    'maxParked',
    FRONT,
    'Maximum number of requests that may wait for a new leader during a failover or an outage of the store. The server refuses further ones.'
  )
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
