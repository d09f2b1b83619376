// Tables move from home to home all the time, in a cluster of real processes whose nodes are killed one after the other.

import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { ClusterLog } from '../../tc-core/cluster/metadata/cluster-log.ts'
import { MoveBegun } from '../../tc-core/cluster/metadata/table-placement.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { AT_RESOURCE, Load } from '../e2e/load.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { storeWith } from '../support/profile.ts'
import { runs } from '../support/runs.ts'
import { random } from '../tc-core/core/random.ts'
import { EtcdServers } from './etcd.ts'

const TABLES = 4
const ROUNDS = runs(3, 25)
const CALLERS = 32

longTest(`${ROUNDS * TABLES} moves of homes with killed nodes pass the judge, and no request fails`, async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  // As if it had grown from a single process.
  const cluster = new Cluster(t, etcd.url, ['--fragments', '1', '--snapshot-records', '300'])
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const settings = ['sampleInterval=100', 'maxFragments=3', 'replaceAfter=0', 'spreadAbove=100', 'balanceAbove=0']
  await cluster.command('cluster', 'set', ...settings)
  await cluster.settled(3)
  const gateway = await cluster.gateway()
  const judge = new Judge()
  const load = Object.assign(new Load(gateway.port, judge, 5), { tables: TABLES })
  t.teardown(() => load.kill())
  const running = load.run(CALLERS)

  const storage = await openStorage(etcd.url)
  t.teardown(() => storage.close())
  const { steady: now, sleep } = systemRuntime
  const access = { lane: storage.lane('meta'), now, sleep, onTrouble: () => {}, abandoned: () => false }
  const log = new ClusterLog({ storage: storeWith(), ...access, cluster: 'default', node: 'test', writer: 1n })
  const chance = random(1)
  const someHomes = () => [...new Set(Array.from({ length: chance.below(4) }, () => chance.below(3)))]
  for (let round = 0; round < ROUNDS; round++) {
    await load.more(50)
    const moves = Array.from({ length: TABLES }, (_, n) => ({
      resourceId: AT_RESOURCE,
      table: `t${n}`,
      to: someHomes(),
      rate: 0
    }))
    // The automation may just be sending a table home.
    await log.change(({ layout }) =>
      moves.flatMap((move) =>
        layout.tables.some((one) => one.table === move.table && one.move) ? [] : { type: MoveBegun.code, ...move }
      )
    )
    // In each phase of the moves, sooner or later.
    await load.more(chance.below(150))
    const killed = round % 2 === 1 ? cluster.nodes.get(`n${1 + chance.below(3)}`) : undefined
    await killed?.process.kill('SIGKILL')
    await eventually(
      () => log.readOn().then(() => log.state.layout.tables.every(({ move }) => !move)),
      'the moves ending'
    )
    if (!killed) continue
    await cluster.node(killed.name, killed.link)
    await cluster.settled(3)
  }
  load.stop()
  await running
  await cluster.empty()
  t.true(log.state.layout.version >= 2 * ROUNDS * TABLES)
  t.deepEqual(judge.verdict(), [])
  t.is(load.lost, 0, load.lastError)
  t.true(judge.conflicts > ROUNDS)
  t.log(`${judge.transactions.size} transactions, ${judge.conflicts} conflicts`)
  await load.close()
})
