// What snapshots must leave in the store and in the journal. The titles name the safety rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { backFrom, JOURNAL_BYTES, keyOf } from '../../../tc-core/replication/journal.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { chunksOf, keys, readsAll, snapshot, snapshotsIn, write } from './replicas.ts'
import { interceptWrite, newLog, primaryOf, watched } from './watched.ts'

/** The second leader of a log that has a snapshot, on a store that can be repaired. */
async function succeeding() {
  const { data, leader } = await newLog()
  await saveSnapshot(leader, await write(leader, ['one']), 1, chunksOf(leader))
  const log = watched(data, 'b', { primary: primaryOf(data) })
  await catchUp(log)
  const lead = log.position.index + 1
  await claim(log)
  const save = async () => saveSnapshot(log, await write(log, ['two']), 2, chunksOf(log))
  return { data, log, lead, save }
}

test('safety rule 1: lead records outlast every trim, even damaged ones', async (t) => {
  const { data, log, lead, save } = await succeeding()
  data.values.get(keys.entry(1))!.fill(0)
  await findLeads(log)
  await trim(log)
  await save()
  await trim(log)
  const records = [...data.values.keys()].filter((key) => key.includes(':e:'))
  t.deepEqual(records, [keys.entry(1), keys.entry(lead)])
})

test('safety rule 2: a leader that does not recognize its own manifest keeps the chunks', async (t) => {
  const { data, log, save } = await succeeding()
  // The answer to the write is lost, the retry finds the key taken, and the next reads are stale.
  const get = log.lane.get.bind(log.lane)
  let staleReads = 3
  interceptWrite(log, keys.manifest(2), async (write) => {
    log.lane.get = async (key) => (staleReads-- > 0 ? null : get(key))
    return !(await write())
  })
  t.is(await save(), null)
  t.true(await readsAll(data, ['one', 'two']))
})

test('safety rule 5: a small snapshot leaves nothing of a larger one, in the store or in memory', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, ['a long text in many chunks'])
  leader.history = []
  const index = await snapshot(leader, ['x'])
  t.deepEqual(snapshotsIn(data), [index])
  t.deepEqual([leader.position.barriers, leader.position.leads, leader.position.bases], [[index], [], []])
})

test('safety rule 6: the journal can put back all chunks and the manifest of a new snapshot', async (t) => {
  const { data, log, save } = await succeeding()
  const { index, chunks } = (await save())!
  const entries = log.journal.ends.flatMap((end) => [...backFrom(end)])
  const kept = new Map(entries.map((entry) => [keyOf(entry), entry.bytes]))
  t.is(kept.size, entries.length)
  for (const key of [keys.entry(index), keys.chunk(index, 0), keys.chunk(index, chunks - 1), keys.manifest(2)])
    t.deepEqual(kept.get(key), data.values.get(key), key)
})

test('safety rules 5 and 6: a full journal forgets old chunks, but not where each log ends', async (t) => {
  const { log, save } = await succeeding()
  const { index } = (await save())!
  log.journal.keepChore('segment', 'large', Buffer.allocUnsafe(JOURNAL_BYTES))
  t.deepEqual(log.journal.ends.map(keyOf).sort(), [keys.entry(index), keys.manifest(2)])
})

test('safety rule 6: a store is in doubt at first, and when the record of a snapshot is missing', async (t) => {
  const { data, log, save } = await succeeding()
  t.true(log.journal.isInDoubt)
  log.journal.isInDoubt = false
  await save()
  t.false(log.journal.isInDoubt)
  const index = await write(log, ['three'])
  data.values.delete(keys.entry(index))
  await saveSnapshot(log, index, 2, chunksOf(log))
  t.true(log.journal.isInDoubt)
})

test('safety rule 1: a record that has lost its index to another leader is not kept for a repair', async (t) => {
  const { data, log } = await succeeding()
  const successor = watched(data, 'c')
  await catchUp(successor)
  await claim(successor)
  await t.throwsAsync(write(log, ['refused']), { instanceOf: Abandoned })
  t.false(log.journal.recordsOf(keys).some(({ bytes }) => bytes.includes('refused')))
})
