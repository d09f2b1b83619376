// Counts the flushes of a real group of QuarkDB, whose leader flushes once for each entry of its journal.
import { Cluster } from '../../e2e/cluster.ts'
import { conclude, startLoad } from '../../e2e/judged.ts'
import { journalSize } from '../../tc-core/storage/redis/quarkdb-commands.ts'
import { QuarkDbServers } from './servers.ts'
import { withQuarkDb } from './with-quarkdb.ts'

const FRAGMENTS = 8

withQuarkDb('the records of eight busy fragments on one node share flushes', async (t) => {
  const store = await QuarkDbServers.start(t)
  const cluster = new Cluster(t, store.url, ['--fragments', `${FRAGMENTS}`])
  const node = await cluster.node('n1')
  const gateway = await cluster.gateway()
  await cluster.settled(FRAGMENTS)
  const leader = store.nodes[await store.leader()]!
  const records = async () => (await node.fragments()).reduce((sum, { index }) => sum + index, 0)
  const before = { flushes: await journalSize(leader), records: await records() }
  const run = startLoad(t, gateway.port, 64)
  await run.load.more(2_000)
  await conclude(t, cluster, run)
  const written = (await records()) - before.records
  const flushes = (await journalSize(leader)) - before.flushes
  t.log(`${written} records in ${flushes} flushes`)
  t.true(flushes < written)
})
