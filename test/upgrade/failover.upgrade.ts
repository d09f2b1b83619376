// A failover that loses writes in the middle of a rolling update. Version 0.5 cannot vouch for what it has written.
import { join } from 'node:path'
import { Peers } from '../e2e/peers.ts'
import { FailingOver } from '../kv/failing-over.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, NodeProgram } from '../support/processes.ts'
import { checkout } from './released.ts'

longTest('beside a peer of version 0.5, a repair cannot end, and its transactions are named', async (t) => {
  const database = await FailingOver.start(t, 'PostgreSQL')
  const peers = new Peers(t, database.url)
  const current = await peers.start()
  const cli = join(checkout('0b6f014'), 'plugin/cli.ts')
  await peers.add(new NodeProgram(t, [cli, 'start', '--kv', database.url, '--port', '0', '--http-port', '0']))
  await peers.settled()
  const failOver = await database.lag()
  const client = await connect(t, current)
  await client.registerTM()
  const { xid } = await client.begin('lost', 600_000)
  await failOver()
  await eventually(
    async () => /may be missing|has lost data/.test((await peers.get('/health/detail', current)).trouble),
    'the roll call'
  )
  await peers.end('SIGTERM', ...peers.all)
  t.true((await runCommand(['accept-loss', '--kv', database.url, '--yes'])).join().includes(xid))
})
