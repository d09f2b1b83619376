// Remote actions through a whole coordinator: which connections may register a TCC branch for another application.
import test, { type ExecutionContext } from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { UnregisterRM } from '../../../tc-core/wire/messages/index.ts'
import type { SeataClient } from '../../client/client.ts'
import { asGo } from '../../client/go.ts'
import { identity } from '../../client/raw.ts'
import { startApp } from '../../support/app.ts'

/** `stock` offers the action `reserve`. `order` commits a branch of it, and resolves with the calls that `stock` got. */
async function setUp(t: ExecutionContext) {
  const { client } = await startApp(t)
  const [tm, stock] = [await client(), await client({ applicationId: 'stock', version: '1.6.1' })]
  await Promise.all([tm.registerTM(), stock.registerRM('reserve')])
  const order = async (caller: SeataClient, branchType: number = BranchType.TCC, beforeCommit = async () => {}) => {
    const calls: string[] = []
    stock.onBranch = (_, kind) => {
      calls.push(kind)
      return BranchStatus.PhaseTwo_Committed
    }
    const { xid } = await tm.begin()
    t.is((await caller.register(xid, 'reserve', branchType)).resultCode, 1)
    await beforeCommit()
    const { globalStatus } = await tm.commit(xid)
    return { calls, globalStatus }
  }
  const orders = async (version: string, ...resources: string[]) => {
    const rm = await client({ applicationId: 'orders', version })
    await rm.registerRM(...resources)
    return rm
  }
  return { client, order, orders }
}

const NOT_CALLED = { calls: [], globalStatus: GlobalStatus.CommitRetrying }

test('the provider confirms a branch that a Java client before 2.1 has registered', async (t) => {
  const { order, orders } = await setUp(t)
  for (const caller of [await orders('1.4.2'), await orders('2.0.0', 'orders-db')])
    t.deepEqual(await order(caller), { calls: ['commit'], globalStatus: GlobalStatus.Committed })
})

test('no other application gets the branches of newer clients, of XA, or of a connection that is no RM', async (t) => {
  const { client, order, orders } = await setUp(t)
  t.deepEqual(await order(await orders('2.1.0')), NOT_CALLED)
  t.deepEqual(await order(await orders('1.6.1'), BranchType.XA), NOT_CALLED)
  const tm = await client({ applicationId: 'orders', version: '1.6.1' })
  await tm.registerTM()
  t.deepEqual(await order(tm), NOT_CALLED)
})

test('an application that has offered the action keeps its branch when it withdraws the action', async (t) => {
  const { client, order, orders } = await setUp(t)
  const go = asGo(await client({ applicationId: 'orders', version: '1.5.2' }))
  await go.registerRM('orders-db')
  for (const connect of [async () => go, () => orders('1.6.1', 'reserve')]) {
    const caller = await connect()
    const withdraw = async () =>
      void (await caller.request({ type: UnregisterRM.code, ...identity('1.6.1'), resourceIds: 'reserve' }))
    t.deepEqual(await order(caller, BranchType.TCC, withdraw), NOT_CALLED)
  }
})
