// Advice that depends on the deployment or the store. A finding names its sentences in the value `advice`, so that the
// console can translate them.
import { BEING_REPAIRED, NO_WRITES } from '../../tc-core/base/no-writes.ts'
import { storeKindOf } from '../../tc-core/base/store-kinds.ts'

export const SENTENCES = {
  stopped: 'Transactions cannot begin or end while the store cannot be used.',
  'others-serve': 'Other processes serve all transactions meanwhile.',
  'others-unknown': 'This process reaches no other one either, and does not know whether they serve.',
  servers: 'Check the servers of the store, and the network between them and the coordinator.',
  folder: "Check the store's folder and its disk.",
  login: 'Correct the user and password in the URL of the store, or in the store itself.',
  writes: 'Check whether the store is read-only, is a replica, or is locked, for example by a dump.',
  journal:
    'Do not restart the coordinator after a failover of the database: only its memory has the writes that were lost.',
  data: 'If data is missing, follow "A store that loses data" in docs/guides/operate/backup.md.',
  quota: 'At its quota the store refuses writes.',
  'room-etcd': 'Compact and defragment etcd, or raise its quota, and then disarm its alarm.',
  'room-redis': 'Raise maxmemory, or move other data out of the store.',
  'room-disk': "Free space on the store's disk, or enlarge it.",
  less: 'To use less space, lower historyBytes and snapshotBytes.',
  java: "Phase two does not succeed at a Java server, and rows may stay locked. Look for the XID in the log of the service, and act in Seata's own console.",
  'java-console':
    "Stuck transactions at Java servers raise no alert meanwhile. Check Seata's console, and its login and HTTP port in the option upstream.",
  doubt: 'This may be a hiccup of the store, or the beginning of an outage. Look again in a few seconds.',
  link: 'Something listens at its address, but no link comes about. Start it if it is down. Otherwise read its log, and correct the options or the certificate of the process that was changed last.',
  'java-left':
    'Groups that have not moved from these Java servers cannot be served. Start these servers, or check the network and the option upstream. Before you stop them for good, run fastify-seata move with their URL.',
  tls: "Seata's Java and Go clients need a TLS tunnel. Give the services one, with a certificate if clients are verified, or set tlsClients to optional.",
  'java-rows':
    'The logs of the services name the rows. Shorten the transactions that hold them, or use the option loadControl.'
} as const

export type Sentence = keyof typeof SENTENCES

export const advise = (...sentences: (Sentence | false | undefined)[]): string => sentences.filter(Boolean).join(' ')

/** Stores, and processes of all versions, tell only in words why a store cannot be used. */
const OUTAGES = [
  ['data', /has lost data|has moved|must not be used|should have the id/],
  ['repair', new RegExp(BEING_REPAIRED)],
  ['full', /\bOOM\b|space exceeded|No space left|ENOSPC|(disk|table '.*') is full|disk full|MDB_MAP_FULL/i],
  ['login', /WRONGPASS|NOAUTH|authentication failed|Access denied for user|invalid password/i],
  ['writes', new RegExp(`${NO_WRITES}|READONLY`)]
] as const

export type Outage = (typeof OUTAGES)[number][0] | 'silence'

export function outageOf(reason: string): Outage {
  return OUTAGES.find(([, words]) => words.test(reason))?.[0] ?? 'silence'
}

export function roomIn(url: string): Sentence {
  if (/^etcd/.test(url)) return 'room-etcd'
  return /^redis/.test(url) ? 'room-redis' : 'room-disk'
}

export function outageAdvice(effect: Sentence, url: string, reason: string): string {
  const kind = storeKindOf(url)
  const outage = outageOf(reason)
  if (outage === 'full') return advise(effect, roomIn(url), 'less')
  if (outage === 'login' || outage === 'data') return advise(effect, outage)
  if (outage === 'repair') return advise(effect, 'journal', 'data')
  if (kind?.file) return advise(effect, 'folder')
  return advise(effect, outage === 'writes' ? 'writes' : 'servers', kind?.isSql && 'journal')
}
