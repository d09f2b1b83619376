// Three nodes and two gateways as processes: leaders are spread evenly, every gateway serves every transaction, and no request fails when nodes or
// gateways are killed.

import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { Cluster } from './cluster.ts'
import { Judge } from './judge.ts'
import { judged } from './judged.ts'
import { Load } from './load.ts'

longTest('a transaction can use several gateways: one for its TM and another one for its branches', async (t) => {
  const cluster = new Cluster(t)
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const [a, b] = [await cluster.gateway(), await cluster.gateway()]
  await cluster.settled()
  const tm = await connect(t, { port: a.port })
  await tm.registerTM()
  const other = await connect(t, { port: b.port })
  await other.registerTM()
  await other.registerRM('tcc')
  const called: string[] = []
  other.onBranch = ({ xid }) => {
    called.push(xid)
    return BranchStatus.PhaseTwo_Committed
  }
  for (let i = 0; i < 50; i++) {
    const { xid } = await tm.begin()
    t.is((await other.status(xid)).globalStatus, GlobalStatus.Begin)
    t.is((await other.register(xid, 'tcc', BranchType.TCC)).resultCode, 1)
    t.is((await (i % 2 === 0 ? tm : other).commit(xid)).globalStatus, GlobalStatus.Committed)
    t.is(called.at(-1), xid, 'phase two reached the RM over the other gateway')
  }
})

longTest(
  'a gateway is killed under load: its clients continue at the other one, also in the middle of a transaction, and nothing is lost',
  async (t) => {
    const cluster = new Cluster(t)
    for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
    const gateways = [await cluster.gateway(), await cluster.gateway()]
    await cluster.settled()
    const judge = new Judge()
    const load = new Load(() => gateways[0]!.port, judge, 5)
    t.teardown(() => load.kill())
    const running = load.run(32)
    for (let kill = 0; kill < 2; kill++) {
      await load.more(200)
      // Kill the gateway that the clients use. They continue at the other one.
      const [used] = gateways.splice(0, 1)
      await used!.process.kill('SIGKILL')
      gateways.push(await cluster.gateway())
    }
    await load.more(200)
    load.stop()
    await running
    const all = async () => (await Promise.all([...cluster.nodes.values()].map((node) => node.fragments()))).flat()
    await eventually(
      async () => (await all()).every((f) => f.transactions === 0 && f.locks === 0),
      'the end of every transaction and the last lock'
    )
    t.deepEqual(judge.verdict(), [])
    await load.close()
  }
)

// Paused nodes are tested with etcd (test/kv), because a process that is paused while it writes holds the lock of an embedded store.
longTest('nodes are killed and stopped one after the other under load, and nothing is lost', async (t) => {
  const cluster = new Cluster(t)
  await judged(t, cluster, ['SIGKILL', 'SIGTERM', 'SIGKILL'])
})
