// The servers that can be compared, by their names on the command line.
import { checkout, RELEASED } from '../upgrade/released.ts'
import { ourCluster } from './cluster-side.ts'
import { seata } from './peer-side.ts'
import { DATA, flushingStub, ours, type Server, type Side } from './servers.ts'
import { oursOnMariaDb } from './sql-side.ts'

let fileServer: Promise<Server> | undefined

/** The hot row needs this server too, so it stays warm until the process ends. */
function seataOnFiles(): Side {
  const side = seata(DATA, 'file')
  return { ...side, start: async () => ({ ...(await (fileServer ??= side.start())), stop: async () => {} }) }
}

export const SIDES = {
  ours: () => ours(DATA),
  peers: () => oursOnMariaDb(DATA),
  cluster: () => ourCluster(),
  released: () => ours(DATA, { cwd: checkout(RELEASED.at(-1)!), what: 'the last release' }),
  'released-cluster': () => ourCluster(checkout(RELEASED.at(-1)!)),
  'seata-file': seataOnFiles,
  'seata-db': () => seata(DATA, 'db'),
  'seata-raft': () => seata(DATA, 'raft'),
  stub: () => flushingStub(DATA)
} satisfies Record<string, () => Side>

/** What is published for each mode of Seata's server. The first side is its counterpart. */
export const COMPARISONS = {
  db: { sides: 'peers,seata-db', only: 'at' },
  raft: { sides: 'cluster,seata-raft', only: 'at' },
  file: { sides: 'ours,seata-file,stub', only: 'at,tcc,unmerged,empty' }
} as const
