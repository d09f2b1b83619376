// The table of Seata's settings: what each of them is here, or why it has no effect. The log and
// docs/reference/seata-settings.md follow from it.

import { isIP, isIPv6 } from 'node:net'
import { MAX_BRANCH_BYTES } from '../../../tc-core/base/limits.ts'
import { MAX_ADVERTISE_LENGTH } from '../options/options.ts'
import { amountOf } from '../options/units.ts'
import { PROTECTION_ROWS } from './protection.ts'
import { RAFT_ROWS } from './raft.ts'
import { REGISTRY_ROWS } from './registries.ts'
import { isOn, OF_CLIENTS, type Reader, type Row, same, type Values, type Warning } from './row.ts'
import type { Settings } from './settings.ts'
import { STORE_ROWS } from './store.ts'

/** Seata's standard port for clients, and how far below it the HTTP port is in versions that have both. */
const CLIENTS = '8091'
const HTTP_BELOW = 1_000

const RECOVERY = [
  ...['committing', 'asyncCommitting', 'asynCommitting', 'rollbacking'].map((task) => `${task}RetryPeriod`),
  'handleAllSessionPeriod'
].map((key) => `server.recovery.${key}`)
const LEVELS = ['org.apache.seata', 'io.seata', 'root'].map((logger) => `logging.level.${logger}`)

function ports(settings: Settings, { command }: Reader): Values {
  // One file may serve a node and a gateway on the same machine.
  if (command === 'node') return {}
  const server = settings.text('server.port')
  const isForClients = server === CLIENTS || settings.text('spring.main.webApplicationType')?.toLowerCase() === 'none'
  const port = settings.text('server.servicePort') ?? (isForClients || server === '0' ? server : undefined)
  if (server !== undefined && !isForClients) return { httpPort: server, port }
  const below = Number(port) - HTTP_BELOW
  return { port, httpPort: port === '0' ? port : below > 0 ? String(below) : undefined }
}

function retryPeriod(settings: Settings): Values {
  const periods = RECOVERY.flatMap((key) => settings.text(key) ?? [])
  const ms = (text: string) => amountOf(text, 'ms') ?? Number(text)
  return { retryPeriod: periods.sort((a, b) => ms(a) - ms(b))[0] }
}

function applicationData(settings: Settings): Values {
  const isChecked = isOn(settings.text('server.applicationDataLimitCheck'))
  return {
    maxApplicationDataBytes: isChecked ? settings.text('server.applicationDataLimit') : String(MAX_BRANCH_BYTES)
  }
}

/** Seata's default for the numbers of its rate limit. With it, nothing is refused. */
const SEATA_TOKENS = String(2 ** 31 - 1)

function rateLimit(settings: Settings): Values {
  if (!isOn(settings.peek('server.ratelimit.enable'))) return {}
  for (const key of ['enable', 'bucketTokenInitialNum']) settings.text(`server.ratelimit.${key}`)
  const beginBurst = settings.text('server.ratelimit.bucketTokenMaxNum') ?? SEATA_TOKENS
  return { beginRate: settings.text('server.ratelimit.bucketTokenNumPerSecond'), beginBurst }
}

export function configWarning(settings: Settings): Warning {
  const type = settings.text('config.type') ?? 'file'
  // If there is a second file, it is assumed to hold the settings from the configuration center.
  const { origin, file = '' } = settings.find('config.type') ?? {}
  const files = new Set([...settings.files, ...(origin === 'found' ? [file] : [])])
  if (/^(file|nacos)$/i.test(type) || files.size > 1) return undefined
  const way = 'save the settings that are there as a file, and name both files: --config FILE,FILE'
  return ['config.type', `is ${type}, from which nothing is read: ${way}`]
}

/** Hosts that other machines cannot reach. Seata's server replaces them with an address of its machine. */
const NOT_FOR_OTHERS = /^(localhost|127\.0\.0\.1|0\.0\.0\.0|[0:]+(:0*1)?)$/i

/** Derives `advertise` from SEATA_IP. Its port 0 stands for the port that the gateway listens on. */
function advertised(settings: Settings, { command, has }: Reader): Values {
  const host = settings.peek('SEATA_IP')?.replace(/^\[(.*)\]$/, '$1') ?? ''
  const isHost = /^[\w.-]+$/.test(host) || isIPv6(host)
  const isUsable = isHost && !NOT_FOR_OTHERS.test(host) && `${host}:${CLIENTS}`.length <= MAX_ADVERTISE_LENGTH
  if (command === 'node' || !isUsable) return {}
  settings.markRead('SEATA_IP')
  const isResolved = !isIP(host) && !has('advertise') && !has('resolveAdvertise')
  return { advertise: `${host}:0`, resolveAdvertise: isResolved ? 'true' : undefined }
}

function logLevel(settings: Settings): Values {
  const level = LEVELS.flatMap((key) => settings.text(key) ?? [])[0]?.toLowerCase()
  return { logLevel: level === 'off' ? 'silent' : level }
}

export const ROWS: readonly Row[] = [
  {
    keys: ['server.port', 'server.servicePort', 'spring.main.webApplicationType'],
    options: ['port', 'httpPort'],
    doc: `\`server.servicePort\` sets the port for clients. The meaning of \`server.port\` depends on the Seata version. Up to Seata 2.4, \`server.port\` is the HTTP port, and the client port is 1,000 higher. From 2.5 on, \`server.port\` is the client port, and fastify-seata serves HTTP on a port that is 1,000 lower. Your file does not state its version, so fastify-seata assumes 2.5 or later if \`server.port\` is ${CLIENTS} or \`webApplicationType\` is \`none\``,
    values: ports
  },
  same(
    'server.address',
    'host',
    undefined,
    'without this setting, Seata listens on all addresses, but fastify-seata only on 127.0.0.1'
  ),
  same('server.maxCommitRetryTimeout', 'maxCommitRetryTimeout'),
  same('server.maxRollbackRetryTimeout', 'maxRollbackRetryTimeout'),
  same('server.rollbackFailedUnlockEnable', 'rollbackFailedUnlockEnable'),
  {
    keys: ['server.rollbackRetryTimeoutUnlockEnable'],
    doc: "when fastify-seata stops retrying a rollback, it keeps the transaction's rows locked, whatever this setting says. To have the rows unlocked, set the option `rollbackFailedUnlockEnable`. That option goes further than Seata's setting: it also unlocks the rows when a service reports that it cannot roll back"
  },
  {
    keys: RECOVERY,
    options: ['retryPeriod'],
    doc: "unlike Seata's server, fastify-seata has a single retry period for commits and rollbacks. It uses the shortest of these values",
    values: retryPeriod
  },
  same(
    'server.undo.logSaveDays',
    'undoLogSaveDays',
    (text) => (Number(text) <= 0 ? undefined : text),
    'a value of 0 or less selects the default, as in Seata'
  ),
  same('server.undo.logDeletePeriod', 'undoLogDeletePeriod'),
  same('server.xaerNotaRetryTimeout', 'xaerNotaRetryTimeout'),
  same('transport.rpcTcRequestTimeout', 'rpcTcRequestTimeout'),
  {
    keys: ['server.applicationDataLimit', 'server.applicationDataLimitCheck'],
    options: ['maxApplicationDataBytes'],
    doc: `limits the data that a client stores with a branch. If \`applicationDataLimitCheck\` is off, fastify-seata still applies a limit of ${MAX_BRANCH_BYTES / 1024} KiB, which is the largest size of any branch`,
    values: applicationData,
    unused: 'server.applicationDataLimitCheck is not true'
  },
  // Up to Seata 2.0, the sample files set 3 seconds, which is so short that calls fail.
  same(
    'transport.shutdown.wait',
    'shutdownWait',
    (text) => (text === '3' ? undefined : text),
    "if the value is `3` (Seata's old default), fastify-seata uses its own default instead, because clients need more than 3 seconds to switch to another server"
  ),
  ...STORE_ROWS,
  ...RAFT_ROWS,
  ...REGISTRY_ROWS,
  {
    keys: ['SEATA_IP'],
    options: ['advertise', 'resolveAdvertise'],
    doc: 'sets the host that appears in XIDs and registries. As in Seata, registries get the IP address of a host name, and `127.0.0.1` and `0.0.0.0` are ignored. A node also uses this variable to find its own entry in `server.raft.serverAddr`',
    values: advertised,
    unused: `set the option advertise to an address that others can reach, of at most ${MAX_ADVERTISE_LENGTH} characters with its port`
  },
  { keys: ['SERVER_NODE'], doc: 'transaction ids are unique without a number for each server' },
  {
    keys: ['config.type'],
    options: ['config'],
    doc: '[Nacos](#settings-in-nacos) is read at the start. With any other configuration center, save what it has as a file, and name both files: `--config application.yml,seataServer.properties`',
    warning: configWarning
  },
  {
    keys: ['serverAddr', 'contextPath', 'namespace', 'group', 'dataId', 'username', 'password'].map(
      (key) => `config.nacos.${key}`
    ),
    options: ['config'],
    doc: 'where the settings are in Nacos',
    unused: 'config.type is not nacos'
  },
  {
    keys: ['config.file.name', 'SEATA_CONFIG_NAME'],
    options: ['config'],
    doc: '`file.conf` and `registry.conf` are read as well'
  },
  {
    keys: ['SEATA_ENV'],
    options: ['config'],
    doc: 'is appended to `SEATA_CONFIG_NAME`: `registry-prod.conf`',
    unused: 'name the file of this environment with --config'
  },
  {
    keys: ['spring.config.import', 'spring.config.activate.*', 'spring.main.cloudPlatform', 'spring.profiles'],
    options: ['config'],
    doc: 'see [order](#order)'
  },
  {
    keys: ['active', 'include', 'default', 'group.*'].map((key) => `spring.profiles.${key}`),
    options: ['config'],
    doc: 'see [order](#order)'
  },
  {
    keys: ['name', 'location', 'additionalLocation'].map((key) => `spring.config.${key}`),
    options: ['config'],
    doc: 'further files, see [order](#order)',
    unused: 'as in Spring, these count only in the environment'
  },
  { keys: ['config.*'], doc: 'settings are read from files, variables and Nacos only' },
  { keys: LEVELS, options: ['logLevel'], doc: 'if several are set, the first in this list is used', values: logLevel },
  {
    keys: ['logging.*', 'log.*'],
    doc: 'log lines are JSON and go to the standard error output'
  },
  {
    keys: ['metrics.*'],
    doc: 'instead of opening a separate port, fastify-seata always serves its Prometheus metrics at `/metrics` on the HTTP port'
  },
  ...PROTECTION_ROWS,
  {
    keys: ['enable', 'bucketTokenNumPerSecond', 'bucketTokenMaxNum', 'bucketTokenInitialNum'].map(
      (key) => `server.ratelimit.${key}`
    ),
    options: ['beginRate', 'beginBurst'],
    doc: 'these settings apply if `enable` is `true`. `bucketTokenNumPerSecond` sets the rate, and `bucketTokenMaxNum` sets the burst size. If `bucketTokenMaxNum` is not set, no limit applies. As in Seata, the token bucket starts full, whatever `bucketTokenInitialNum` says',
    values: rateLimit,
    unused: 'server.ratelimit.enable is not true'
  },
  {
    keys: [
      'server.recovery.timeoutRetryPeriod',
      'server.recovery.endstatusRetryPeriod',
      'server.retryDeadThreshold',
      'server.endStateRetryDeadThreshold',
      'server.maxEndStatusRetryTimeout',
      'server.distributedLockExpireTime',
      'server.session.enableBranchAsyncRemove',
      'server.session.branchAsyncQueueSize',
      'server.enableParallelRequestHandle',
      'server.enableParallelHandleBranch',
      'server.rocketmqMsgTimeout'
    ],
    doc: "these settings tune the background tasks and threads of Seata's server. In fastify-seata, each timeout fires when it is due, phase two resumes immediately after a restart, and requests always run in parallel"
  },
  {
    keys: ['transport.heartbeat', 'transport.serverChannelMaxIdleTimeSeconds'],
    doc: 'a connection without a heartbeat is closed after 15 seconds, or after 45 seconds over gRPC'
  },
  {
    keys: ['transport.protocol'],
    doc: 'the port for clients always serves both `seata` and `grpc`'
  },
  {
    keys: ['transport.serialization', 'transport.compressor', 'transport.enableTcServerBatchSendResponse'],
    doc: 'whichever format a client uses for its requests, fastify-seata answers in the same format'
  },
  {
    keys: [
      'transport.type',
      'transport.server',
      'transport.threadFactory.*',
      'transport.threadpool',
      ...['min', 'max'].flatMap((end) =>
        ['Server', 'Http', 'BranchResult'].map((pool) => `transport.${end}${pool}PoolSize`)
      ),
      'transport.maxTaskQueueSize',
      'transport.maxHttpTaskQueueSize',
      'transport.keepAliveTime',
      'transport.httpPoolKeepAliveTime',
      'transport.serverSocketSendBufSize',
      'transport.serverSocketResvBufSize',
      'transport.writeBufferHighWaterMark',
      'transport.writeBufferLowWaterMark',
      'transport.soBackLogSize'
    ],
    doc: 'there are no thread pools in fastify-seata, and it sizes its buffers automatically'
  },
  {
    keys: [
      'client.*',
      'service.*',
      'tcc.*',
      'saga.*',
      'json.*',
      'transport.rpcRmRequestTimeout',
      'transport.rpcTmRequestTimeout',
      'transport.enable*Client*',
      'enabled',
      'applicationId',
      'txServiceGroup',
      'accessKey',
      'secretKey',
      'dataSourceProxyMode',
      'enableAutoDataSourceProxy',
      'useJdkProxy',
      'scanPackages',
      'excludesForScanning',
      'excludesForAutoProxying'
    ],
    doc: OF_CLIENTS
  },
  {
    keys: [
      'spring.*',
      'management.*',
      'eureka.*',
      'server.tomcat.*',
      'server.servlet.*',
      'server.compression.*',
      'server.http.*',
      'server.shutdown'
    ],
    doc: 'these are settings of Spring and its web server, and fastify-seata uses neither'
  }
]
