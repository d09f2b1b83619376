// Writes the data sets of a released version that `test:upgrade` opens: `node test/upgrade/store.ts COMMIT`, once with each release.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { Cluster } from '../e2e/cluster.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { ServerProcess } from '../support/processes.ts'
import { StandIn as Etcd, StandInData } from '../tc-core/storage/etcd/server.ts'
import { StandIn as Redis } from '../tc-core/storage/redis/stand-in.ts'
import { countsAt, fill } from './contents.ts'
import { checkout } from './released.ts'
import { dumpOf, emptyDatabase, SQL_STORES, type SqlStore } from './sql-dump.ts'
import { filesOf, save } from './stored.ts'

const [commit = ''] = process.argv.slice(2)
const released = checkout(commit)
const ends: (() => unknown)[] = []
const t = { teardown: (then: () => unknown) => void ends.unshift(then) }
/** Small snapshots: some of the data is in them, and some in records after them. */
const SMALL = ['--snapshot-records', '40', '--log-level', 'warn']

/** By one process, which is killed in the end. */
async function byOne(name: string, kv: string, values: () => Map<string, Buffer>, ...args: string[]): Promise<void> {
  const all = ['start', '--port', '0', '--http-port', '0', '--kv', kv, ...SMALL, ...args]
  const server = new ServerProcess(t, all, {}, undefined, released)
  const { port, httpPort } = await server.ready()
  const contents = await fill(t, port, () => countsAt(httpPort))
  await server.kill('SIGKILL')
  save(`${commit}-${name}`, { contents, values: values() })
}

async function byCluster(name: string): Promise<void> {
  const { values } = data
  const cluster = new Cluster(t, `etcd://${(await Etcd.start(t, data)).address}`, SMALL)
  cluster.checkout = released
  const node = await cluster.node('n1')
  const gateway = await cluster.gateway()
  const contents = await fill(t, gateway.port, () => countsAt(node.httpPort))
  await node.process.kill('SIGKILL')
  save(`${commit}-${name}`, { contents, values })
}

function backupOf(kv: string): Map<string, Buffer> {
  const folder = temporaryDirectory(t)
  execFileSync(process.execPath, [join(released, 'plugin/cli.ts'), 'backup', join(folder, 'backup'), '--kv', kv])
  return filesOf(folder)
}

const data = new StandInData()
try {
  const [sqlite, lmdb] = [temporaryDirectory(t), temporaryDirectory(t)]
  await byOne('sqlite', `sqlite:${sqlite}`, () => filesOf(sqlite))
  await byOne('lmdb', `lmdb:${lmdb}`, () => filesOf(lmdb), '--fragments', '3')
  const redis = await Redis.start({ nodes: 1 })
  t.teardown(() => redis.stop())
  await byOne('redis', `redis://${redis.hosts}`, () => redis.values)
  await byCluster('etcd')
  for (const store of Object.keys(SQL_STORES) as SqlStore[]) {
    const url = await emptyDatabase(t, store)
    await byOne(store, url, () => dumpOf(store, url))
  }
  const kv = `sqlite:${temporaryDirectory(t)}`
  await byOne('backup', kv, () => backupOf(kv), '--fragments', '3')
} finally {
  for (const end of ends) await end()
}
process.exit()
