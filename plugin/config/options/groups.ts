// Sorts the options into the groups that --help shows.
import type { Config, Option } from './options.ts'

const GROUPS: Readonly<Record<string, readonly (keyof Config)[]>> = {
  'Common options': ['kv', 'nodes', 'name', 'host', 'port', 'httpPort', 'link', 'advertise', 'clusterKey', 'logLevel'],
  Security: [
    'access',
    'open',
    'consoleUser',
    'consolePassword',
    'auditLog',
    'tls',
    'tlsClients',
    'tlsCert',
    'tlsKey',
    'tlsCa',
    'acceptedClusterKey',
    'routes',
    'allowedHosts',
    'separateApplications'
  ],
  'Peers and clusters': [
    'peers',
    'peerLink',
    'cluster',
    'learner',
    'fragments',
    'replicas',
    'lockParts',
    'beginAffinity',
    'workers'
  ],
  Store: [
    'storeId',
    'stores',
    'needsSharedStore',
    'join',
    'etcdPort',
    'etcdTls',
    'etcdCertName',
    'snapshotInterval',
    'snapshotRecords',
    'snapshotBytes'
  ],
  'Clients and Java servers': [
    'registry',
    'resolveAdvertise',
    'discoveryGroups',
    'discoveryAddress',
    'externalAddresses',
    'shutdownWait',
    'outageWait',
    'participants',
    'participantsGroup',
    'upstream'
  ],
  Alerts: ['alertUrl', 'alertFormat', 'alertSecret', 'alertRollbacks', 'consoleUrl'],
  'History and traces': [
    'historyDays',
    'historyBytes',
    'historyRate',
    'consoleTraces',
    'countedNames',
    'traceUrl',
    'traceKeep',
    'traceLimit',
    'traceSlow'
  ],
  'Commit and rollback': [
    'retryPeriod',
    'rpcTcRequestTimeout',
    'maxCommitRetryTimeout',
    'maxRollbackRetryTimeout',
    'rollbackFailedUnlockEnable',
    'rollbackFailedXa',
    'answerGoRollbacks',
    'xaerNotaRetryTimeout',
    'undoLogSaveDays',
    'undoLogDeletePeriod'
  ],
  'Load and limits': [
    'loadControl',
    'lockWait',
    'beginRate',
    'beginBurst',
    'maxTransactions',
    'maxBranches',
    'maxLockKeys',
    'maxNameBytes',
    'maxApplicationDataBytes',
    'maxOutcomes',
    'maxClients',
    'maxInFlight',
    'maxWaiting',
    'maxParked'
  ]
}

/** The options with their headings, the most used first. Those of no group come last. */
export function grouped(options: readonly Option[]): Map<Option, string> {
  const headings = new Map<Option, string>()
  for (const [heading, keys] of Object.entries(GROUPS))
    for (const option of keys.flatMap((key) => options.filter((one) => one.key === key))) headings.set(option, heading)
  for (const option of options) headings.getOrInsert(option, 'Other options')
  return headings
}
