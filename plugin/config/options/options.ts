// The option table: flag, environment variable, YAML and plugin key, default, limits and description of every option. `Config`, the checks and --help
// are derived from it. `npm run docs` writes docs/configuration.md and ../plugin-options.ts from it.

import { DEFAULT_POLICY, DEFAULT_SNAPSHOTS } from '../../../tc-core/base/defaults.ts'
import { DEFAULT_LIMITS, MAX_LOCK_PARTS } from '../../../tc-core/base/limits.ts'
import { DEFAULT_HISTORY } from '../../../tc-core/history/settings.ts'
import { STORAGE_URLS } from '../../../tc-core/storage/common/port.ts'
import { MAX_XID_BYTES } from '../../../tc-core/wire/xid.ts'
import { ALERT_OPTIONS } from './alerts.ts'
import { ETCD_OPTIONS } from './managed-etcd.ts'
import { type Command, hasOption, type Option } from './option.ts'
import { ROUTES_OPTION } from './routes.ts'
import { SECURITY_OPTIONS } from './security.ts'
import { TRACE_OPTIONS } from './tracing.ts'
import type { Unit } from './units.ts'
import { WORKERS_OPTIONS } from './workers.ts'

export * from './option.ts'

/** The rest of an XID is a colon and the transaction id. */
export const MAX_ADVERTISE_LENGTH = MAX_XID_BYTES - 20

const MAX = Number.MAX_SAFE_INTEGER
/** A hundred years. */
const MAX_DAYS = 36_500
const PORT = '([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])'
const HOST = '[^\\s,/|]+'

/** The commands that hold fragments, and those that accept clients. */
const CORE = ['start', 'node'] as const
const FRONT = ['start', 'gateway'] as const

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
    ...integer('httpPort', 7091, 0, 65535, 'Port for HTTP (health, metrics, discovery). 0 takes a free port.'),
    defaults: { node: 7191 },
    commandOnly: true
  },
  ROUTES_OPTION,
  {
    key: 'routesAddress',
    type: 'string',
    holds: 'address',
    default: '',
    pattern: `^(${HOST}:(0|${PORT}))?$`,
    form: 'HOST:PORT',
    doc: 'Serves the HTTP routes at an address of their own, and adds none to the app. The port 0 takes a free one.',
    of: []
  },
  {
    key: 'name',
    type: 'string',
    default: '',
    pattern: '^[A-Za-z0-9_.-]{0,64}$',
    form: 'up to 64 letters, digits, dots, dashes and underscores',
    doc: 'Name of this process. The name of a node must be unique in the cluster and stay the same after a restart. Default: the host name.',
    of: ['node', 'gateway']
  },
  {
    key: 'link',
    type: 'string',
    holds: 'address',
    default: '127.0.0.1:9091',
    pattern: `^${HOST}:(0|${PORT})$`,
    form: 'HOST:PORT',
    doc: 'Address on which a node listens for gateways and other nodes. Default: 127.0.0.1, with the HTTP port plus 1,900.',
    commandOnly: true,
    of: ['node']
  },
  {
    key: 'nodes',
    type: 'string',
    holds: 'addresses',
    default: '',
    pattern: `^(${HOST}:${PORT}(,${HOST}:${PORT})*)?$`,
    form: 'HOST:PORT,HOST:PORT,…',
    doc: 'Link addresses of one or more nodes; the gateway learns the others from them. With this option the plugin is a gateway and has no store.',
    of: ['gateway']
  },
  {
    key: 'upstream',
    type: 'string',
    holds: 'urls',
    default: '',
    doc: 'Java servers that serve transactions behind this gateway: `java:MODE://HOST:PORT,…` with MODE file, raft, db or redis. Several URLs are separated by spaces. See [Java servers](java-servers.md).',
    of: FRONT
  },
  {
    key: 'registry',
    type: 'string',
    holds: 'urls',
    default: '',
    form: 'nacos://HOST:PORT and other URLs',
    doc: 'Service registries in which the gateway registers as a Seata server does: URLs, separated by spaces. See [registries](registries.md).',
    of: FRONT
  },
  {
    key: 'discoveryGroups',
    type: 'string',
    holds: 'names',
    default: '',
    pattern: '^([^\\s,]{1,100}(,[^\\s,]{1,100})*)?$',
    form: 'NAME,NAME,…',
    doc: 'The groups that clients with `registry.type = "raft"` may ask for, separated by commas. Others get an error, and the log names them. `default` is always one of them. Without this option, every name is served.',
    of: FRONT
  },
  {
    key: 'traceUrl',
    type: 'string',
    default: '',
    pattern: '^(https?://.*\\{trace\\}.*)?$',
    form: 'a URL with {trace}',
    doc: 'URL of a trace in your tracing system, with `{trace}` in place of its id. The web pages link to it.',
    of: FRONT
  },
  {
    key: 'advertise',
    type: 'string',
    holds: 'place',
    default: '',
    pattern: `^(${HOST}:(0|${PORT}))?$`,
    form: 'HOST:PORT of at most 44 characters',
    doc: 'Address that clients use to reach the coordinator; it is part of every XID. The port 0 stands for the one that it listens on. For a node: the link address that others use. Default: the address on which it listens, or the first address of the machine if it listens on all.'
  },
  {
    key: 'kv',
    type: 'string',
    holds: 'store',
    default: 'sqlite:./data',
    pattern: '^(sqlite:.+|lmdb:.+|memory:|rediss?://.+|etcds?://.+|etcd:[^:]+)$',
    form: STORAGE_URLS.join(', '),
    doc: 'The store that holds the log.',
    of: CORE
  },
  {
    key: 'storeId',
    type: 'string',
    default: '',
    pattern: '^([0-9a-f]{4}(-[0-9a-f]{4}){3})?$',
    form: 'four groups of four hex digits, such as 3f9a-07c2-e415-b86d',
    doc: 'The id that the store must have, as `storeId` in /health/detail shows it. An emptied or wrong store is then refused at the start.'
  },
  ...ETCD_OPTIONS,
  {
    key: 'cluster',
    type: 'string',
    default: 'default',
    pattern: '^[A-Za-z0-9_.-]{1,64}$',
    form: 'up to 64 letters, digits, dots, dashes and underscores',
    doc: 'Name of the cluster. It is part of every key in the store.'
  },
  {
    key: 'clusterKey',
    type: 'string',
    holds: 'secret',
    default: '',
    doc: 'Secret that operators need to change anything over HTTP, and shared by all nodes and gateways: links without it are refused. If it is empty, everybody is accepted. Prefer the variable, because other users of the machine can see flags.'
  },
  ...WORKERS_OPTIONS,
  ...SECURITY_OPTIONS,
  ...ALERT_OPTIONS,
  {
    key: 'learner',
    type: 'boolean',
    default: false,
    doc: 'Makes the node a learner: it follows every fragment and never leads, until it is promoted or started without this option.',
    commandOnly: true,
    of: ['node']
  },
  {
    ...integer(
      'fragments',
      1,
      1,
      128,
      'Number of fragments of a new cluster. An existing cluster keeps its number.',
      CORE
    ),
    defaults: { node: 8 }
  },
  integer(
    'lockParts',
    1,
    1,
    MAX_LOCK_PARTS,
    'Number of parts into which the row locks of a table are divided, in a new cluster. One fragment holds the locks of a part.',
    CORE
  ),
  {
    ...integer(
      'replicas',
      3,
      1,
      9,
      'Number of nodes that hold a copy of each fragment, if there are as many. Counts for a new cluster only: see [settings](cluster.md#settings).',
      ['node']
    ),
    commandOnly: true
  },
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
  ...TRACE_OPTIONS,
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
    key: 'separateApplications',
    type: 'boolean',
    default: DEFAULT_POLICY.separateApplications,
    doc: 'An application may end only transactions that it began, and report only on its own branches. Without it, whoever knows an XID may do so, as with Seata. See [rules for clients](client-rules.md#what-applications-can-do-to-each-other).',
    of: CORE
  },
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
    'New transactions per second of all clients together. Further ones are refused. 0: no limit. [Rules for clients](client-rules.md#rates) can limit single applications.',
    FRONT
  ),
  integer(
    'beginBurst',
    0,
    0,
    2 ** 31 - 1,
    'How many of them may begin at once after a pause. 0: as many as in a second.',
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
