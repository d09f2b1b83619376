// A transaction stays where it began when its group moves (P5), and both upstreams reach every RM until their last branch is done (P6).
import test from 'ava'
import { changed, type GroupRecord, type GroupState, NO_MOVES, NODES } from '../../../tc-core/link/group-state.ts'
import { COMMITTED } from '../java/fake-server.ts'
import { World } from '../java/world.ts'
import { Judge, Side } from './judge.ts'
import { CountingNodes } from './upstream.ts'

const ID = 'move 1'

/** A gateway with nodes and a Java server, and a record that can move the group `orders`. */
async function start() {
  const world = new World()
  const server = world.java()
  let state: GroupState = NO_MOVES
  const record: GroupRecord = {
    change: async (change) => {
      const next = changed(state, change)
      if (typeof next === 'string') return { refused: next }
      state = next
      return { state }
    },
    openTransactions: async () => []
  }
  const machine = world.machine('10.0.9.1')
  const nodes = new Side('10.0.9.1:8091', new Judge(), () => world.time.now)
  const more = { nodes: new CountingNodes(machine, nodes, () => 1), record }
  const host = await world.gateway(`java:file://${server.address}`, machine.host, more, machine)
  const { assignments } = host.upstreams
  await world.settle(assignments.join({ id: 'g', name: 'g', url: '', localUrl: '', network: '' }))
  const move = async (to: string) => {
    const began = { id: ID, groups: ['orders'], to, patience: 10_000 }
    await record.change({ kind: 'move-began', move: began, after: state.finished })
    await world.settle(assignments.adopt(state))
    await record.change({ kind: 'move-finished', id: ID })
    await world.settle(assignments.adopt(state))
  }
  return { world, server, nodes, host, move }
}

test('P5: a transaction that began at a Java server ends there after its group has moved', async (t) => {
  const { world, server, nodes, host, move } = await start()
  const client = await world.client({ gateway: host })
  const before = await client.begin()
  t.true(before.startsWith(server.address), before)
  await move(NODES)
  const after = await client.begin()
  t.is(nodes.openOf(['orders']).length, 1, 'the next transaction begins at the nodes')
  t.false(after.startsWith(server.address), after)
  const commits = server.count(7)
  await client.commit(before)
  t.is(server.count(7), commits + 1, 'the Java server commits its own')
  t.is(nodes.openOf(['orders']).length, 1, 'and the nodes do not')
  await client.commit(after)
  t.is(server.count(7), commits + 1)
  t.is(nodes.openOf(['orders']).length, 0)
})

test('groups do not move to a server that does not answer', async (t) => {
  const { world, server, host } = await start()
  const name = `java:file://${server.address}`
  t.true(await world.settle(host.upstreams.servesAt(name)))
  t.true(await world.settle(host.upstreams.servesAt(NODES)))
  t.false(await world.settle(host.upstreams.servesAt('java:file://10.9.9.9:8091')))
  server.machine.pause()
  t.false(await world.settle(host.upstreams.servesAt(name)))
})

test('P6: a Java server still reaches the RMs after the group has moved, also an RM that connected later', async (t) => {
  const { world, server, host, move } = await start()
  const client = await world.client({ gateway: host, resources: ['tcc'] })
  await client.branch(await client.begin())
  await move(NODES)
  t.is(await world.settle(server.end(server.branches[0]!)), COMMITTED)
  const late = await world.client({ gateway: host, resources: ['other'] })
  await world.advance(100)
  const branch = { xid: 'x', branchId: 9n, resourceId: 'other', applicationId: 'shop' }
  t.is(await world.settle(server.end(branch)), COMMITTED)
  t.is(late.calls.length, 1)
})
