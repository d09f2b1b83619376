// Two peers of the last release are upgraded under load. They hand out spare XIDs only after `confirm-upgrade`, and then
// lose no transaction when each of them is killed in turn.
import test from 'ava'
import { BASE_PROTOCOL, NEWEST_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { conclude } from '../e2e/judged.ts'
import { Peers } from '../e2e/peers.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { checkout, LAST } from './released.ts'

const TRANSACTIONS = 200
/** A transaction that is sampled for traces gets no spare. */
const UNSAMPLED = ['--trace-limit', '0']

test('peers use spare XIDs only after the upgrade is confirmed, and then survive the kill of each leader', async (t) => {
  // This database does not flush its commits.
  const kv = `${await (await SqlServer.start(t, 'PostgreSQL')).createDatabase()}?durable=no`
  const peers = new Peers(t, kv, ...UNSAMPLED)
  const flags = ['start', '--kv', kv, '--port', '0', '--http-port', '0', ...UNSAMPLED]
  const startOld = () => peers.add(new ServerProcess(t, flags, {}, undefined, checkout(LAST)))
  const old = [await startOld(), await startOld()]
  await peers.settled()
  const judged = peers.load()
  const { load } = judged
  for (const peer of old) {
    await load.more(TRANSACTIONS)
    await peers.start()
    await peers.end('SIGTERM', peer)
    await peers.settled()
  }
  await load.more(TRANSACTIONS)
  const command = async (...args: string[]) => (await runCommand([...args, '--at', peers.all[0]!.url])).join('\n')
  t.deepEqual([JSON.parse(await command('cluster', '--json')).protocol, load.spares], [BASE_PROTOCOL, 0])

  t.regex(await command('confirm-upgrade'), new RegExp(`uses protocol ${NEWEST_PROTOCOL} from now on`))
  for (let kills = 0; kills < 2; kills++) {
    const { spares } = load
    await eventually(() => load.spares > spares, 'a spare XID')
    await peers.end('SIGKILL', await peers.leader())
    await load.more(TRANSACTIONS, 'after the kill')
    await peers.start()
    await peers.settled()
  }
  t.log(`${load.spares} spares`)
  await conclude(t, peers, judged)
})
