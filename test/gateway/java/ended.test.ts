// The cached list of a Java server's transactions, when one of them ends.
import test from 'ava'
import { JavaTransactions, MAX_ENDED } from '../../../gateway/operations/java-transactions.ts'
import { GlobalStatus, ResultCode } from '../../../tc-core/wire/messages/codes.ts'
import { GlobalCommit, GlobalReport, GlobalRollback } from '../../../tc-core/wire/messages/index.ts'
import { session } from './fake-console.ts'
import { World } from './world.ts'

function listOfTwo() {
  const world = new World()
  const sessions = ['a', 'b'].map((xid) => session(GlobalStatus.Begin, { xid }))
  const source = { name: 'java', sessions: async () => ({ sessions, total: 2 }) }
  const list = new JavaTransactions(source, world.machine('10.0.2.1'))
  return { world, list, xids: async () => (await list.get()).items.map(({ xid }) => xid) }
}

test('it leaves the list at once', async (t) => {
  const { list, xids } = listOfTwo()
  t.deepEqual(await xids(), ['a', 'b'])
  list.ended('a')
  t.deepEqual(await xids(), ['b'])
  t.is(await list.find('a'), null)
})

test('a reading that began before the end does not bring it back, but a later one does', async (t) => {
  const { world, list, xids } = listOfTwo()
  const reading = xids()
  list.ended('a')
  t.deepEqual(await reading, ['b'])
  await world.advance(3_000)
  t.deepEqual(await xids(), ['a', 'b'])
})

test('alerts get all that the servers list, so a repeated commit ends no alert', async (t) => {
  const { list } = listOfTwo()
  const reading = list.current([])
  list.ended('a')
  t.is((await reading)?.length, 2)
})

test('a reading remembers a limited number of ends', async (t) => {
  const { list, xids } = listOfTwo()
  const reading = xids()
  for (let n = 1; n < MAX_ENDED; n++) list.ended(String(n))
  for (const xid of ['a', 'b']) list.ended(xid)
  t.deepEqual(await reading, ['b'])
})

for (const [request, result, status, isEnd] of [
  [GlobalCommit, 'Success', 'Committed', true],
  [GlobalRollback, 'Success', 'Rollbacked', true],
  [GlobalRollback, 'Success', 'TimeoutRollbacked', true],
  [GlobalReport, 'Success', 'Committed', true],
  [GlobalCommit, 'Failed', 'Committed', false],
  [GlobalCommit, 'Success', 'Finished', false],
  [GlobalCommit, 'Success', 'CommitRetrying', false],
  [GlobalRollback, 'Success', 'RollbackFailed', false]
] as const) {
  test(`${request.name} with ${result} and ${status} is ${isEnd ? 'an' : 'no'} end`, async (t) => {
    const world = new World()
    const java = world.java()
    const gateway = await world.gateway(`java:file://${java.address}`)
    const ended: string[] = []
    gateway.upstreams.java[0]!.onEnded = (xid) => ended.push(xid)
    const client = await world.client({ gateway })
    const xid = await client.begin()
    const [type, resultCode, globalStatus] = [request.code, ResultCode[result], GlobalStatus[status]]
    java.on.set(type, (_, id, from) => from.answer(id, { type: type + 1, resultCode, globalStatus }))
    await client.ask({ type, xid, extraData: '', globalStatus })
    t.deepEqual(ended, isEnd ? [xid] : [])
  })
}
