// The servers that can be compared, by their names on the command line.
import { checkout, RELEASED } from '../upgrade/released.ts'
import { ourCluster } from './cluster-side.ts'
import { seata } from './peer-side.ts'
import { DATA, flushingStub, ours, type Server, type Side } from './servers.ts'
import { oursOnMariaDb } from './sql-side.ts'

/** A later benchmark needs this server too, so it stays warm until the process ends. */
function keptWarm(side: Side): () => Side {
  let server: Promise<Server> | undefined
  return () => ({ ...side, start: async () => ({ ...(await (server ??= side.start())), stop: async () => {} }) })
}

export const SIDES = {
  ours: () => ours(DATA),
  peers: () => oursOnMariaDb(DATA),
  cluster: () => ourCluster(),
  released: () => ours(DATA, { cwd: checkout(RELEASED.at(-1)!), what: 'the last release' }),
  'released-cluster': () => ourCluster(checkout(RELEASED.at(-1)!)),
  'seata-file': keptWarm(seata(DATA, 'file')),
  'seata-db': keptWarm(seata(DATA, 'db')),
  'seata-raft': () => seata(DATA, 'raft'),
  stub: () => flushingStub(DATA)
} satisfies Record<string, () => Side>

/** What is published for each mode of Seata's server. The first side is its counterpart. */
export const COMPARISONS = {
  db: { sides: 'peers,seata-db', only: 'at', seconds: '10' },
  raft: { sides: 'cluster,seata-raft', only: 'at', seconds: '10' },
  file: { sides: 'ours,seata-file', only: 'at,tcc,unmerged,empty', seconds: '6' }
} as const
