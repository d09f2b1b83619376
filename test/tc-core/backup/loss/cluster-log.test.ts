// After accept-loss, the cluster log names every fragment that has a log, and is as new as the fragments expect.

import test from 'ava'
import { FragmentAdded, NodeJoined } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { StoreAdded } from '../../../../tc-core/cluster/metadata/store-layout.ts'
import { LayoutFenced } from '../../../../tc-core/core/model/effects.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { putRecord } from '../../../sim/peers/age.ts'
import { begin, branch, META, WrittenStore, xidOf } from './written-store.ts'

const DAMAGED = Buffer.from('damaged')
const added = (fragment: number) => ({ type: FragmentAdded.code, fragment }) as const
const joined = (name: string) => ({ type: NodeJoined.code, name, link: '', http: '' }) as const

async function clusterLog(store: WrittenStore) {
  const log = store.calls.clusterLog(store.storage, 'test')
  await log.readToEnd()
  return log
}

/** The cluster was created with `created` fragments, and `used` have a log. */
function withLogs(created: number, used: number): WrittenStore {
  const store = new WrittenStore(created)
  for (let fragment = 0; fragment < used; fragment++) store.write([[]], { fragment })
  return store
}

/** Record 2 adds a further store, and node a joins in record 3. That store has a copy of all three. */
async function withCopies() {
  const store = new WrittenStore()
  putRecord(store.values, 'test', 2, [{ type: StoreAdded.code, id: 'second', url: 'memory:' }])
  putRecord(store.values, 'test', 3, [joined('a')])
  const data = new MemoryData()
  const notes = {
    [META.storeId]: 'second',
    [META.storeOwner]: (await clusterLog(store)).fullId,
    [META.seen]: JSON.stringify({ copied: 3, ends: {} })
  }
  for (const [key, text] of Object.entries(notes)) data.values.set(key, Buffer.from(text))
  for (const index of [1, 2, 3]) data.values.set(META.copy(index), store.values.get(META.entry(index))!)
  return { store, copies: data.values, further: async () => [openMemory(data)] }
}

test('a fragment whose addition is lost stays in the cluster, and the homes of rows stay as they were', async (t) => {
  const store = withLogs(1, 4)
  putRecord(store.values, 'test', 3, [added(1)])
  putRecord(store.values, 'test', 5, [])
  const { loss } = (await store.accept())!
  t.regex(loss.reports[0]!.evidence, /e:0+2 and 1 later records are missing or damaged$/)
  t.like(loss, { newStoreId: null, recovered: 0, isEmpty: false })
  t.like((await clusterLog(store)).state, { fragments: 1, total: 4, lastDecision: 3 })
})

test('only a lost first record changes the homes of rows', async (t) => {
  const store = withLogs(1, 3)
  putRecord(store.values, 'test', 3, [])
  await store.accept()
  t.like((await clusterLog(store)).state, { fragments: 1, total: 3 })
})

test('locks in a fragment that was added later say nothing about the first homes', async (t) => {
  const store = withLogs(0, 3)
  for (const fragment of [0, 2]) {
    const xid = xidOf(1, fragment)
    store.write([[begin(xid), branch(xid, 1, `t${fragment}:1`)]], { fragment })
  }
  putRecord(store.values, 'test', 2, [added(2)])
  await store.accept()
  t.like((await clusterLog(store)).state, { fragments: 1, total: 3 })
})

test('without the first record, fragments that were added later are no homes, and the store has a new id', async (t) => {
  const store = withLogs(0, 3)
  putRecord(store.values, 'test', 2, [joined('a'), added(2)])
  const { loss } = (await store.accept())!
  const log = await clusterLog(store)
  t.regex(loss.reports[0]!.evidence, /e:0+1 is missing or damaged$/)
  t.is(loss.newStoreId, log.fullId)
  t.like(log.state, { fragments: 2, total: 3 })
})

test('the layout gets a version beyond the fences of lost moves, and the event is noted', async (t) => {
  const store = new WrittenStore().write([{ type: LayoutFenced.code, xid: '', version: 3 }, null, []])
  await store.accept()
  t.like((await clusterLog(store)).state, { layout: { version: 3 }, events: [{ by: 'test', event: 'store' }] })
})

for (const isCopyIntact of [true, false])
  test(`a damaged record is replaced by its copy in a further store; that is intact: ${isCopyIntact}`, async (t) => {
    const { store, copies, further } = await withCopies()
    store.values.set(META.entry(3), DAMAGED)
    if (!isCopyIntact) copies.set(META.copy(3), DAMAGED)
    await store.accept({ further })
    t.is((await clusterLog(store)).state.members.has('a'), isCopyIntact)
  })

test('a copy of the first record keeps the id of the store', async (t) => {
  const { store, further } = await withCopies()
  const { fullId } = await clusterLog(store)
  store.values.set(META.entry(1), DAMAGED)
  t.like(await store.accept({ further }), { id: fullId })
})

test("no damaged record is replaced from another cluster's store", async (t) => {
  const { store, further } = await withCopies()
  const foreign = new MemoryData()
  putRecord(foreign.values, 'test', 3, [joined('foreign')])
  foreign.values.set(META.copy(3), foreign.values.get(META.entry(3))!).set(META.storeOwner, Buffer.from('other'))
  foreign.values.delete(META.entry(3))
  store.values.set(META.entry(3), DAMAGED)
  await store.accept({ further: async () => [openMemory(foreign), ...(await further())] })
  t.deepEqual([...(await clusterLog(store)).state.members.keys()], ['a'])
})

test('an emptied first store gets the longest copy, and the stores that it names', async (t) => {
  const { store, copies, further } = await withCopies()
  const shorter = new MemoryData()
  for (const [key, bytes] of copies) if (key !== META.storeId) shorter.values.set(key, bytes)
  shorter.values.set(META.seen, Buffer.from(JSON.stringify({ copied: 1, ends: {} })))
  await store.report(0, [], { stores: 2 })
  for (const index of [1, 2, 3]) store.values.delete(META.entry(index))
  const { loss } = (await store.accept({ further: async () => [...(await further()), openMemory(shorter)] }))!
  t.like(loss, { recovered: 3, newStoreId: null, isEmpty: false, forgottenStores: 0 })
})

test('the lost end of the log comes from a further store', async (t) => {
  const { store, further } = await withCopies()
  store.values.delete(META.entry(3))
  await store.report(0, [])
  t.like(await store.accept({ further }), { loss: { recovered: 1, newStoreId: null } })
  t.true((await clusterLog(store)).state.members.has('a'))
})

test('no copy replaces a record that was written since the plan', async (t) => {
  const { store, further } = await withCopies()
  store.values.delete(META.entry(3))
  await store.report(0, [])
  const agree = async () => putRecord(store.values, 'test', 3, [joined('b')])
  await t.throwsAsync(store.accept({ further, agree }), { message: /the cluster log has changed meanwhile/ })
  t.deepEqual([...(await clusterLog(store)).state.members.keys()], ['b'])
})

test('no copy is taken for a log that has gone another way, from other data, or if it has a gap', async (t) => {
  type Copies = Awaited<ReturnType<typeof withCopies>>
  const changes = [
    ({ store }: Copies) => putRecord(store.values, 'test', 2, [joined('b')]),
    ({ copies }: Copies) => copies.set(META.storeOwner, Buffer.from('')),
    ({ copies }: Copies) => copies.delete(META.copy(1))
  ]
  for (const change of changes) {
    const stores = await withCopies()
    stores.store.values.delete(META.entry(3))
    change(stores)
    await stores.store.report(0, [])
    t.is((await stores.store.accept({ further: stores.further }))!.loss.recovered, 0)
  }
})

for (const [what, report, later, kind] of [
  ['one record after a halt is late', {}, [4], 'complete'],
  ['two records are damage', {}, [4, 5], 'mend'],
  ['a damaged value is damage', {}, [4, -5], 'mend'],
  ['one record is damage without a halt', { kind: 'moved' }, [4], 'mend'],
  ['one record is damage after a halt for other data', { id: 'other' }, [4], 'mend']
] as const)
  test(`behind a gap, ${what}`, async (t) => {
    const store = new WrittenStore()
    await store.report(0, [], report)
    for (const index of later)
      if (index > 0) putRecord(store.values, 'test', index, [joined('late')])
      else store.values.set(META.entry(-index), DAMAGED)
    t.is((await store.accept())!.clusterLog.kind, kind)
    t.is((await clusterLog(store)).state.members.has('late'), kind === 'mend')
  })

test('a late record in an emptied store is no part of the new cluster', async (t) => {
  const store = new WrittenStore()
  await store.report(0, [])
  store.values.delete(META.entry(1))
  putRecord(store.values, 'test', 4, [joined('late')])
  t.like(await store.accept(), { loss: { isEmpty: true } })
  t.false(store.values.has(META.entry(4)))
  t.is((await clusterLog(store)).state.members.size, 0)
})
