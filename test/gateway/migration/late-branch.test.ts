// A Java server in db mode stores a branch after its transaction has rolled back, and after a move has looked for it.
import test from 'ava'
import { changed, type GroupChange, type GroupState, NO_MOVES, NODES } from '../../../tc-core/link/group-state.ts'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { World } from '../java/world.ts'

const BEGAN: GroupChange = {
  kind: 'move-began',
  move: { id: 'm', groups: ['orders'], to: NODES, patience: 9_000 },
  after: ''
}
const FINISHED: GroupChange = { kind: 'move-finished', id: 'm' }

/** The result code for the RM, and how often the server was asked for the status, if this happens while the registration is under way. */
async function register(changes: readonly GroupChange[], globalStatus: number, branchType: number = BranchType.AT) {
  const world = new World()
  const server = world.java()
  let state = NO_MOVES
  const change = async (wanted: GroupChange) => ({ state: (state = changed(state, wanted) as GroupState) })
  const record = { change, openTransactions: async () => [] }
  const gateway = await world.gateway(`java:db://${server.address}`, undefined, { record })
  const { assignments } = gateway.upstreams
  await assignments.join({ id: 'g', name: 'g', url: 'http://g', localUrl: '', network: '' })
  const client = await world.client({ gateway, resources: ['db'] })
  const xid = await client.begin()
  server.on.set(15, (_, id, from) => from.answer(id, { type: 16, resultCode: 1, globalStatus }))
  server.on.set(11, async (_, id, from) => {
    for (const one of changes) await assignments.adopt((await change(one)).state)
    from.answer(id, { type: 12, resultCode: 1, branchId: 7n })
  })
  const branch = { type: 11, xid, branchType, resourceId: 'db', lockKey: 't:1', applicationData: '' }
  return [(await client.ask(branch)).resultCode, server.count(15)]
}

test('during and after a move, the RM gets the branch only if the transaction is still open', async (t) => {
  t.deepEqual(await register([BEGAN], GlobalStatus.Rollbacking), [0, 1])
  t.deepEqual(await register([BEGAN, FINISHED], GlobalStatus.Rollbacking), [0, 1])
  t.deepEqual(await register([BEGAN], GlobalStatus.Begin), [1, 1])
})

test('nothing is asked without a move, or for a branch that locks no rows', async (t) => {
  t.deepEqual(await register([], GlobalStatus.Rollbacking), [1, 0])
  t.deepEqual(await register([BEGAN], GlobalStatus.Rollbacking, BranchType.SAGA), [1, 0])
})

test('the provider of a remote action gets its call, although the registration was checked', async (t) => {
  const world = new World()
  const server = world.java()
  const record = { change: async () => ({ state: NO_MOVES }), openTransactions: async () => [] }
  const gateway = await world.gateway(`java:db://${server.address}`, undefined, { record })
  await gateway.upstreams.assignments.join({ id: 'g', name: 'g', url: 'http://g', localUrl: '', network: '' })
  const provider = await world.client({ gateway, app: 'stock', resources: ['tcc'], version: '1.6.1' })
  const caller = await world.client({ gateway, resources: ['db'], version: '1.6.1' })
  await caller.branch(await caller.begin())
  await world.settle(server.end({ ...server.branches[0]!, applicationId: 'stock' }))
  t.deepEqual([provider.calls.length, caller.calls.length], [1, 0])
})
