// Traces are gathered from all workers of a command, and from all peers.
import test, { type ExecutionContext } from 'ava'
import { Peers } from '../e2e/peers.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { openShop, tracesAt } from './shop.ts'

/** Waits for a whole trace with spans of two gateways and a node. A process that has just started does not know all others yet. */
async function findsAll(t: ExecutionContext, port: number, rmPort: number): Promise<void> {
  const api = tracesAt(port)
  await eventually(async () => {
    // Any worker may get a connection.
    const shop = await openShop(t, port, rmPort)
    const { xid } = await shop.conflict('buy', `stock:${performance.now()}`)
    const { spans = [], cause } = await api.trace(xid)
    const isWhole = spans.every(({ missing }) => !missing) && cause?.code === 'conflict'
    return isWhole && new Set(spans.map(({ process }) => process).filter(Boolean)).size >= 3
  }, 'a whole trace')
  t.like((await api.dashboard('name=buy')).names, [{ name: 'buy' }])
}

test('workers', async (t) => {
  const args = ['start', '--workers', '2', '--kv', `sqlite:${temporaryDirectory(t)}`, '--port', '0', '--http-port', '0']
  const { port } = await new ServerProcess(t, args).ready()
  await findsAll(t, port, port)
})

test('peers', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const peers = new Peers(t, etcd.url, '--peers')
  await findsAll(t, (await peers.start()).port, (await peers.start()).port)
})
