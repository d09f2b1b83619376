// Peers on a list of the servers of a Galera cluster, which all accept writes.
import type { ExecutionContext } from 'ava'
import { openStorage } from '../../tc-core/storage/open.ts'
import { conclude } from '../e2e/judged.ts'
import { Peers } from '../e2e/peers.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { SqlServer } from '../support/sql-server.ts'

const statusOf = async (server: SqlServer, name: string) => (await server.sql(`SHOW STATUS LIKE '${name}'`))[0].Value
const synced = (server: SqlServer) =>
  eventually(async () => (await statusOf(server, 'wsrep_local_state_comment').catch(String)) === 'Synced', 'Galera')

/** Debian's MariaDB comes with Galera, and with rsync, which refuses to write as root. */
async function startGalera(t: ExecutionContext): Promise<SqlServer[]> {
  const servers: SqlServer[] = []
  const addresses: string[] = []
  const address = async () => `127.0.0.1:${await freePort()}`
  while (servers.length < 3) {
    const own = await address()
    const settings = [
      '--innodb-log-file-size=16M',
      '--binlog-format=ROW',
      '--wsrep-on=ON',
      '--wsrep-provider=/usr/lib/galera/libgalera_smm.so',
      `--wsrep-cluster-address=gcomm://${addresses}`,
      `--wsrep-node-address=${own}`,
      `--wsrep-sst-receive-address=${await address()}`,
      `--wsrep-provider-options=gmcast.listen_addr=tcp://${own};ist.recv_addr=${await address()};gcache.size=16M`
    ]
    const server = await SqlServer.launch('MariaDB', { settings, isUnprivileged: true })
    t.teardown(server.stop)
    await synced(server)
    servers.push(server)
    addresses.push(own)
  }
  return servers
}

longTest('peers go on when a server of Galera is cut off, returns, or dies', async (t) => {
  const servers = await startGalera(t)
  const first = servers[0]!
  await first.createDatabase('seata')
  const url = `mysql://root@${servers.map(({ port }) => `127.0.0.1:${port}`)}/seata`
  const peers = new Peers(t, url, '--fragments', '2', '--snapshot-records', '100')
  await peers.growTo(2)
  const run = peers.load()
  for (const server of [servers[2]!, first]) {
    await run.load.more(100)
    await server.set('wsrep_provider_options', "'gmcast.isolate=1'")
    await eventually(async () => (await statusOf(server, 'wsrep_ready')) === 'OFF', 'the split')
    await run.load.more(100)
    await (await openStorage(url)).close()
    await server.set('wsrep_provider_options', "'gmcast.isolate=0'")
    await synced(server)
  }
  // The new peer takes the first server, while the others stay with the second.
  await peers.growTo(3)
  await run.load.more(500)
  await first.kill()
  await run.load.more(100)
  t.notRegex(JSON.stringify(await peers.get('/api/v1/problems')), /store-repaired|do not share/)
  await conclude(t, peers, run)
})
