// The servers that can be compared, by their names on the command line.
import { checkout, RELEASED } from '../upgrade/released.ts'
import { ourCluster } from './cluster-side.ts'
import { behindGateway, seata } from './peer-side.ts'
import { DATA, flushingStub, ours, type Server, type Side } from './servers.ts'
import { oursOnMariaDb } from './sql-side.ts'

/** A later benchmark needs this server too, so it stays warm until the process ends. */
function keptWarm(side: () => Side): () => Side {
  let server: Promise<Server> | undefined
  return () => ({ ...side(), start: async () => ({ ...(await (server ??= side().start())), stop: async () => {} }) })
}

const seataFile = keptWarm(() => seata(DATA, 'file'))

export const SIDES = {
  ours: () => ours(DATA),
  peers: () => oursOnMariaDb(DATA),
  cluster: () => ourCluster('etcd'),
  raftkv: () => ourCluster('raftkv'),
  released: () => ours(DATA, { cwd: checkout(RELEASED.at(-1)!), what: 'the last release' }),
  'released-cluster': () => ourCluster('etcd', checkout(RELEASED.at(-1)!)),
  'released-raftkv': () => ourCluster('raftkv', checkout(RELEASED.at(-1)!)),
  'seata-file': seataFile,
  'seata-gateway': () => behindGateway(seataFile()),
  'seata-db': keptWarm(() => seata(DATA, 'db')),
  'seata-raft': () => seata(DATA, 'raft'),
  stub: () => flushingStub(DATA)
} satisfies Record<string, () => Side>

/** What is published for each mode of Seata's server. The second side is that server, and the others are compared with it. */
export const COMPARISONS = {
  db: { sides: 'peers,seata-db', only: 'at', seconds: '10' },
  raft: { sides: 'cluster,seata-raft,raftkv', only: 'at', seconds: '10' },
  file: { sides: 'ours,seata-file', only: 'at,tcc,unmerged,empty', seconds: '6' },
  gateway: { sides: 'seata-gateway,seata-file', only: 'at', seconds: '6' }
} as const
