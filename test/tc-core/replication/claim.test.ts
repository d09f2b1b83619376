// Claims and transfers that must not count. The titles name the safety rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { turns } from '../../support/eventually.ts'
import { keys, readsAll, replica, snapshot, write } from './replicas.ts'
import { interceptWrite, newLog, primaryOf, watched } from './watched.ts'

test('safety rule 1: a claim at exactly the index of a snapshot is void', async (t) => {
  const { data, leader } = await newLog()
  const frozen = replica(data, 'b')
  // A manifest is never deleted, so the anchor of the claim gives no warning.
  await snapshot(leader, ['one'])
  await catchUp(frozen)
  t.is(await snapshot(leader, ['two']), frozen.position.index + 1)
  t.false(await claim(frozen))
  await catchUp(frozen)
  t.deepEqual(frozen.history, ['one', 'two'])
})

test('safety rule 1: a claim is void even if a stale read hides the snapshot that covers it', async (t) => {
  const { data, leader } = await newLog()
  const frozen = watched(data, 'b', { linearizableReads: false })
  await snapshot(leader, ['one'])
  await catchUp(frozen)
  const { manifest } = frozen.position
  await snapshot(leader, ['two'])
  // It has not seen the first manifest yet, and searches in vain for a later one.
  const get = frozen.lane.get.bind(frozen.lane)
  interceptWrite(frozen, keys.entry(frozen.position.index + 1), (write) => {
    frozen.position.manifest = manifest - 1
    frozen.lane.get = async (key) => (key === keys.manifest(manifest + 1) ? null : get(key))
    return write()
  })
  t.false(await claim(frozen))
})

test('safety rule 1: neither a claim nor a transfer counts at an index that another node has written', async (t) => {
  const { data, leader } = await newLog()
  const [winner, loser] = [watched(data, 'b'), watched(data, 'c')]
  await Promise.all([catchUp(winner), catchUp(loser)])
  t.true(await claim(winner))
  t.false(await claim(loser))
  t.false(await appendTransfer(leader, loser))
  t.deepEqual([leader.position.term, loser.position.term], [1, 1])
})

for (const areReadsStale of [false, true])
  test(`safety rule 1: a claimant that is overtaken before its seal does not lead (stale reads: ${areReadsStale})`, async (t) => {
    const { data } = await newLog()
    const [slow, quick] = [watched(data, 'b'), watched(data, 'c')]
    await catchUp(slow)
    interceptWrite(slow, keys.entry(slow.position.index + 2), async (write) => {
      await catchUp(quick)
      t.true(await claim(quick))
      if (areReadsStale) slow.lane.get = async () => null
      return write()
    })
    t.false(await claim(slow))
  })

test('safety rule 3: no replica applies a late record of a deposed leader', async (t) => {
  const { data, leader } = await newLog()
  const index = (await write(leader, ['one'])) + 2
  const late = { kind: RecordKind.Data, index, term: 1, writer: leader.writer, node: 'a', payload: Buffer.from('late') }
  data.values.set(keys.entry(index), encodeRecord(late))
  const successor = Object.assign(replica(data, 'b'), { inflight: 2 })
  await catchUp(successor)
  t.true(await claim(successor))
  await write(successor, ['two'])
  t.deepEqual(successor.history, ['one', 'two'])
  t.true(await readsAll(data, ['one', 'two']))
})

test('safety rule 6: a claim that a failover takes back does not count, and is no loss', async (t) => {
  const { data } = await newLog()
  const log = watched(data, 'b', { primary: primaryOf(data) })
  await catchUp(log)
  interceptWrite(log, keys.entry(log.position.index + 1), async () => true)
  t.false(await claim(log))
  t.deepEqual(log.losses, [])
})

test('safety rule 6: a claim waits until it is known whether the store is being repaired', async (t) => {
  const { data } = await newLog()
  const log = watched(data, 'b')
  await catchUp(log)
  const looking = Promise.withResolvers<void>()
  log.journal.lookForLoss = () => looking.promise
  const key = keys.entry(log.position.index + 1)
  const claiming = claim(log)
  await turns(1)
  t.false(data.values.has(key))
  looking.resolve()
  t.true(await claiming)
})
