// Everything in the option table that can run out: an incident for it, or the reason why it needs no problem.
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { both, callers, doorsWith, type Incident, restartWith, store } from './incident.ts'
import { certified, fileWith, TLS } from './procedures.ts'
import { STORE_HOST } from './store.ts'

/** Options with a number or a file that are in no incident's `limits`, by the reason. */
export const WITHOUT_PROBLEM: Readonly<Record<string, readonly string[]>> = {
  'it is no limit': ['port', 'httpPort', 'etcdPort', 'fragments', 'lockParts', 'replicas'],
  'it only says when something happens': [
    'shutdownWait',
    'traceSlow',
    'retryPeriod',
    'xaerNotaRetryTimeout',
    'undoLogSaveDays',
    'undoLogDeletePeriod',
    'snapshotInterval',
    'snapshotRecords',
    'snapshotBytes',
    'historyDays'
  ],
  'it limits only what is observed, and no caller notices': ['countedNames', 'traceLimit', 'historyRate'],
  'it is reached only in an outage or a failover, which has its own problem': ['outageWait', 'maxParked'],
  'it slows one connection down, and by default maxWaiting is reached first': ['maxInFlight'],
  'the cause is a service, which the problem transactions names': [
    'maxCommitRetryTimeout',
    'maxRollbackRetryTimeout',
    'rpcTcRequestTimeout'
  ],
  'the cause is a row, which the problem lock-conflicts names': ['lockWait'],
  'the file has no certificate': ['tlsKey', 'access', 'participants', 'auditLog']
}

const RESTARTED = { on: ['single'], losesCounts: true } as const
const RISK = { ...RESTARTED, seconds: 20, recovery: 20, severity: 'warning' } as const

const ending = createCertificate({ days: 1 })
const ENDING = fileWith(ending.cert + ending.key, 'pem')
const REDIS = `rediss://${STORE_HOST}`

const OF_CERTIFICATES = Object.entries({
  tlsCert: certified({ days: 1 }),
  tlsCa: { ...TLS, tlsCa: ENDING },
  kv: { kv: `${REDIS}:6379?cert=${ENDING}&key=${ENDING}` },
  stores: { stores: `${REDIS}:6380?ca=${ENDING}` }
}).map(
  ([option, options]): Incident => ({
    ...RISK,
    title: `a certificate in ${option} ends`,
    isLong: option !== 'tlsCert',
    on: [option === 'stores' ? 'cluster' : 'single'],
    limits: [option],
    cause: ({ victim }) => restartWith(victim, options),
    first: /^certificate.*\.pem .* is valid until/
  })
)

const OF_REQUESTS = Object.entries({
  maxBranches: callers({ moreBranches: 1 }),
  maxLockKeys: callers({ row: 'stock:tea,milk' }),
  maxApplicationDataBytes: callers({}),
  maxNameBytes: callers({}),
  maxWaiting: both(store({ writeMs: 200 }), callers({ perSecond: 8 }))
}).map(
  ([option, load]): Incident => ({
    ...RESTARTED,
    title: `requests exceed ${option}`,
    isLong: option !== 'maxBranches',
    ...(option === 'maxBranches' && { on: ['peers'], explainsRollbacks: true }),
    fails: true,
    limits: [option],
    cause: both(doorsWith({ [option]: 1 }), load),
    first: /^request-limit/
  })
)

const ALL: readonly Incident[] = [
  ...OF_CERTIFICATES,
  {
    ...RISK,
    title: 'the certificate that the store presents ends',
    on: ['single', 'cluster'],
    cause: (site) => store({ certificateEnd: Date.now() + 86_400_000 })(site),
    first: /^certificate: A certificate of store member 10.0.9.1 .* is valid until.*on that server/
  },
  ...OF_REQUESTS,
  {
    ...RESTARTED,
    title: 'a service hangs until its backlog is full',
    fails: true,
    isLong: true,
    severity: 'critical',
    cause: callers({ stock: 'hangs', row: 'stock:#', moreBranches: 50, perSecond: 15 }),
    first: /^backlog: Service stock does not keep up.*for resource stock-db/
  },
  {
    ...RISK,
    title: 'the services use all connections',
    limits: ['maxClients'],
    cause: doorsWith({ maxClients: 2 }),
    first: /^limit-near.*2 of at most 2 client connections/
  },
  {
    ...RESTARTED,
    title: 'a service gets no connection',
    on: ['single', 'peers', 'java'],
    fails: true,
    seconds: 80,
    severity: 'critical',
    limits: ['maxClients'],
    // `stock` comes last. Otherwise each service could get the one connection of a different peer.
    async cause(site) {
      const startStock = callers({ stock: 'gone' })(site)
      const repair = await doorsWith({ maxClients: 1 })(site)
      while (site.shop.connections < site.doors.length) await site.operator.sleep(1_000)
      startStock()
      return repair
    },
    first: /^limit-reached/,
    rules: ['SeataCallersFailing']
  },
  {
    ...RESTARTED,
    title: 'a deliberate rate refuses most begins',
    fails: true,
    seconds: 100,
    severity: 'warning',
    limits: ['beginRate', 'beginBurst'],
    cause: both(doorsWith({ beginRate: 1 }), callers({ perSecond: 4 })),
    first: /^throttled/
  },
  {
    ...RISK,
    title: 'the settings cannot fit the quota',
    on: ['single', 'cluster'],
    limits: ['maxOutcomes', 'historyBytes'],
    cause: store({ quotaBytes: 3 * 2 ** 20 }),
    first: /^store-too-small.*need 70 MiB.*quota is 3 MiB; maxOutcomes=10000 would fit/
  }
]

export const OF_LIMITS = ALL.map((one) => ({ ...one, title: `at a limit, ${one.title}` }))
