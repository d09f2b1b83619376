// Traces are gathered from all workers of a command, and from all peers.

import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { Peers } from '../e2e/peers.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { openShop, tracesAt } from './shop.ts'

/** Waits for a whole trace with spans of two gateways and a node. A process that has just started does not know all others yet. */
async function findsAll(t: ExecutionContext, port: number, rmPort: number): Promise<void> {
  const api = tracesAt(port)
  let names: readonly object[] = []
  await eventually(async () => {
    // Any worker may get a connection.
    const shop = await openShop(t, port, rmPort)
    const { xid } = await shop.conflict('buy', `stock:${performance.now()}`)
    const { spans = [], cause } = await api.trace(xid)
    const isWhole = spans.every(({ missing }) => !missing) && cause?.code === 'conflict'
    // A leader that is busy or changes gives no counts.
    names = (await api.dashboard('name=buy')).names
    return isWhole && names.length > 0 && new Set(spans.map(({ process }) => process).filter(Boolean)).size >= 3
  }, 'a whole trace')
  t.like(names, [{ name: 'buy' }])
}

longTest('workers', async (t) => {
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

longTest('the counts stay exact while leaders hand over under load', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const peers = new Peers(t, etcd.url, '--peers')
  await peers.start()
  let committed = 0
  for (let round = 0; round < 3; round++) {
    const { tm, begin } = await openShop(t, (await peers.start()).port)
    let isOver = false
    const callers = Array.from({ length: 16 }, async () => {
      while (!isOver) if ((await tm.commit(await begin('pay'))).globalStatus === GlobalStatus.Committed) committed++
    })
    await peers.settled()
    const before = committed
    await eventually(() => committed > before + 2_000, 'a load')
    await peers.end('SIGTERM', peers.all[0]!)
    isOver = true
    await Promise.all(callers)
  }
  t.like(await peers.get('/api/v1/traces'), { total: { count: committed }, reasons: [] })
})
