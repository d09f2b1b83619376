// A limit that the user sets, on virtual time: first in the model of a sale, then in real leaders and gateways.

import test from 'ava'
import { MAX_SET_LIMITS } from '../../../tc-core/cluster/metadata/begin-limits.ts'
import { MAX_QUEUED_MS, MAX_WAITERS, TICK_MS } from '../../../tc-core/load-control/waiter.ts'
import { NodeMetrics } from '../../../tc-core/replica/common/metrics.ts'
import type { Lane } from '../../../tc-core/storage/common/port.ts'
import { MemoryLane, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { GlobalCommit, GlobalReport, GlobalRollback } from '../../../tc-core/wire/messages/index.ts'
import { fragmentIn } from '../../../tc-core/wire/xid.ts'
import { slowTest } from '../../support/slow-test.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { BEGIN, Buyers, javaWithRow } from './buyers.ts'
import { type Load, Sale } from './sale.ts'

const sale = (load: Load) => new Sale({ listed: 'buy 0=1', ...load })

for (const [load, seconds, least] of [
  [{}, 3, 90],
  [{ before: 100 }, 30, 7],
  [{ after: 1_500, callers: 8 }, 60, 0.5],
  [{ abandoned: 0.01 }, 10, 35],
  [{ nested: 0.01 }, 10, 30],
  [{ nestedLater: 0.01 }, 10, 30]
] as const)
  test(`nobody fails from the first begin with ${JSON.stringify(load)}`, async (t) => {
    const { perSecond, gaveUp, refused } = await sale(load).run(seconds)
    t.deepEqual({ gaveUp, refused }, { gaveUp: 0, refused: 0 })
    t.true(perSecond > least, String(perSecond))
  })

test('as many run at once as the limit says, in their order', async (t) => {
  const { perSecond, overtaken } = await sale({ listed: 'buy 0=4', hotShare: 0, rollbacks: 0, before: 92 }).run(10)
  t.is(Math.round(perSecond / 10), 4)
  t.is(overtaken, 0)
})

test('a begin whose turn would come too late is refused early, and the others wait as long as is safe', async (t) => {
  const slow = sale({ before: 200, callers: 150 })
  await slow.run(5)
  const { refused, refusedAfter, longestWait, gaveUp } = await slow.run(30)
  t.true(refused > 0 && refusedAfter / refused < 500)
  t.true(longestWait > 0.8 * MAX_QUEUED_MS && longestWait <= MAX_QUEUED_MS + TICK_MS, String(longestWait))
  t.is(gaveUp, 0)
})

test("a wait takes at most half of the transaction's timeout", async (t) => {
  t.is((await sale({ before: 200, timeout: 1_000 }).run(0.6)).longestWait, 500)
})

test('the length of a queue is limited', async (t) => {
  const crowd = sale({ callers: 1_100 })
  t.is((await crowd.run(0.001)).refused, 1_100 - 1 - MAX_WAITERS)
})

async function cluster(loadControl: string, appendMs = 0) {
  const world = new VirtualCluster({ fragments: 2 })
  const database = world.machine('10.0.9.1')
  class SlowLane extends MemoryLane {
    protected override async run<T>(kind: keyof Lane, _key: string, effect: () => T): Promise<T> {
      await (kind === 'setIfAbsent' && appendMs > 0 && database.sleep(appendMs))
      return effect()
    }
  }
  const storage = { ...openMemory(world.data), lane: () => new SlowLane(world.data) }
  const options = () => ({ storage, metrics: new NodeMetrics(), settings: { loadControl } })
  const given = [options(), options()]
  const nodes = [await world.node(1, given[0]), await world.node(2, given[1])] as const
  const clients = [(await world.gatewayTo([1, 2])).client, (await world.gatewayTo([1, 2])).client] as const
  await world.until(() => nodes.every((node) => node.leads() === 1), 'a leader on each node')
  const limits = () => given.map(({ metrics }) => metrics.loadControl.limits)
  const set = (settings: Record<string, number>) => world.settle(nodes[0].changeSettings(settings))
  return { world, nodes, clients, limits, set }
}

for (const end of ['stop', 'kill'] as const)
  slowTest(`two gateways and two fragments have one queue, which outlasts a ${end} of its leader`, async (t) => {
    const { world, nodes, clients, limits } = await cluster('buy=1', 80)
    const buyers = new Buyers(world, clients, 600)
    await world.advance(6_600)
    t.like(limits().flat(), [{ name: 'buy', limit: 1, waiting: 11, isFixed: true }])
    void nodes[limits().findIndex(({ length }) => length > 0)]![end](1_000)
    t.deepEqual(await buyers.end(), [])
    t.is(buyers.conflicts, 0)
  })

slowTest('a gateway that stops serves the begins that wait for their turn', async (t) => {
  const { world, clients } = await cluster('buy=1')
  const { gateway, client } = await world.gatewayTo([1, 2])
  let commits = 0
  const buy = async () => {
    const { xid } = await client.request(BEGIN)
    await client.machine.sleep(900)
    commits += (await clients[0].request({ type: 7, xid, extraData: '' })).resultCode
  }
  for (let n = 0; n < 10; n++) buy().catch(() => {})
  await world.advance(500)
  const since = gateway.now()
  await world.settle(gateway.stop(5_000))
  t.true(gateway.now() - since < 9_000)
  await world.advance(1_000)
  t.is(commits, 10)
})

test('the begins of names without a number go to one fragment too', async (t) => {
  const { world, clients } = await cluster('buy, refund')
  const fragmentsOf = async (...names: string[]) => {
    const fragments = new Set<number>()
    for (const transactionName of names)
      for (const client of [...clients, ...clients]) {
        // Other begins go to one fragment for this time.
        await world.advance(100)
        const xid = Buffer.from((await client.ask({ ...BEGIN, transactionName })).xid)
        fragments.add(fragmentIn(xid, 0, xid.length))
      }
    return fragments.size
  }
  t.deepEqual([await fragmentsOf('buy', 'refund(int)'), await fragmentsOf(...'abcd')], [1, 2])
})

slowTest('an operator sets and lifts a limit during a sale', async (t) => {
  const { world, nodes, clients, set } = await cluster('')
  const buyers = new Buyers(world, clients)
  const conflictsSoon = async () => {
    await world.advance(1_500)
    const { conflicts } = buyers
    await world.advance(300)
    return buyers.conflicts - conflicts
  }
  t.deepEqual(await set({ 'loadControl.buy': 1 }), { changed: [{ name: 'loadControl.buy', before: 0, after: 1 }] })
  t.is(await conflictsSoon(), 0)
  t.like(nodes[1].status.settings, { 'loadControl.buy': 1 })
  await set({ 'loadControl.buy': 0 })
  t.true((await conflictsSoon()) > 0)
  t.is(nodes[1].log.state.beginLimits.size, 0, 'the option counts again')
  t.deepEqual(await buyers.end(), [])
})

test('a setting overrides the option, and slips are refused', async (t) => {
  const { nodes, set } = await cluster('buy=1')
  t.like(await set({ 'loadControl.buy': 0 }), { changed: [{ before: 1, after: 0 }] })
  t.false('loadControl.buy' in nodes[0].status.settings)
  for (const [name, value] of Object.entries({ '': 1, '*': 1, 'a,b': 1, 'a(': 1, a: -1, b: 0.5, c: 2 ** 32 }))
    t.like(await set({ [`loadControl.${name}`]: value }), { refused: 'invalid' }, name)
  const many = Object.fromEntries(Array.from({ length: MAX_SET_LIMITS }, (_, n) => [`loadControl.n${n}`, 1]))
  t.like(await set(many), { reason: 'at most 100 names can have a limit: lift one first' })
})

test('a gateway keeps the limit in front of a Java server, and says why it refuses a begin', async (t) => {
  const world = new VirtualCluster()
  const gateway = await world.gateway(`java:file://${javaWithRow(world).address}`, undefined, { loadControl: 'buy=1' })
  const client = await world.client({ gateway, resources: ['db'] })
  const buyers = new Buyers(world, [client])
  await world.advance(300)
  t.regex((await client.ask({ ...BEGIN, timeout: 20 })).msg, /too many transactions \[buy\] wait for their turn/)
  t.deepEqual(await buyers.end(), [])
  t.is(buyers.conflicts, 0)
})

test('every way to end a transaction gives its place back at once', async (t) => {
  const [client] = (await cluster('buy=1')).clients
  for (const { code: type } of [GlobalReport, GlobalRollback, GlobalCommit, GlobalReport]) {
    const since = client.machine.steady()
    const { xid } = await client.ask(BEGIN)
    t.true(client.machine.steady() - since < 200)
    t.like(await client.ask({ type, xid, extraData: '', globalStatus: GlobalStatus.Committed }), { resultCode: 1 })
  }
})
