// A replica that has a state keeps it if a manifest is damaged, and mends the chain.

import test from 'ava'
import { saveSnapshot } from '../../../tc-core/replication/barrier.ts'
import { catchUp, noteManifest } from '../../../tc-core/replication/follow.ts'
import { mendManifest } from '../../../tc-core/replication/known-snapshot.ts'
import { encodeManifest } from '../../../tc-core/replication/snapshots.ts'
import { chunksOf, keys, readsAll, replica, snapshot, write } from './replicas.ts'
import { newLog, watched } from './watched.ts'

test('a damaged newest manifest stops a start, but a leader keeps its state and writes the next one', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, ['one'])
  data.values.set(keys.manifest(2), Buffer.from('damaged'))
  await t.throwsAsync(catchUp(replica(data, 'b')), { code: 'SEATA_SNAPSHOT_CORRUPT' })
  await snapshot(leader, ['two'])
  t.like(leader.position, { manifest: 3, needsRepair: true })
  t.true(await readsAll(data, ['one', 'two']))
})

test('a replica passes over a damaged manifest to the intact one before it', async (t) => {
  const { data, leader } = await newLog()
  const log = replica(data, 'b')
  await catchUp(log)
  await snapshot(leader, ['one'])
  await snapshot(leader, ['two'])
  data.values.set(keys.manifest(3), Buffer.from('damaged'))
  await catchUp(log)
  t.deepEqual(log.history, ['one', 'two'])
})

test('a manifest in the place of the known one counts only if it is newer, and a damaged one is replaced', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, ['one'])
  await write(leader, ['two'])
  const known = data.values.get(keys.manifest(1))!
  const other = (index: number) => encodeManifest({ k: 1, index, term: 1, chunks: 9, checksum: 0 })
  const mended = async (stored: Buffer, hasBarrier = false) => {
    data.values.set(keys.manifest(1), known).delete(keys.entry(index))
    const log = watched(data, 'b')
    await catchUp(log)
    data.values.set(keys.manifest(1), stored)
    if (hasBarrier) data.values.set(keys.entry(index), data.deleted.get(keys.entry(index))!)
    return [await mendManifest(log), log.position.snapshot, data.values.get(keys.manifest(1))!.equals(stored)]
  }
  t.deepEqual(await mended(other(index + 1)), ['superseded', index + 1, true])
  t.deepEqual(await mended(other(index)), ['rewritten', index, false])
  // With the barrier, the store may have gone back to before the snapshot.
  t.deepEqual(await mended(other(index - 1), true), ['unproven', index, true])
  t.deepEqual(await mended(Buffer.from('damaged'), true), ['rewritten', index, false])
})

test('an intact manifest is not passed over like a damaged one, although a stale read misses it', async (t) => {
  const { data, leader } = await newLog()
  const index = await write(leader, ['one'])
  const newer = encodeManifest({ k: 1, index: index + 5, term: 2, chunks: 1, checksum: 0 })
  data.values.set(keys.manifest(1), newer)
  const getMany = leader.lane.getMany.bind(leader.lane)
  let isStale = true
  leader.sleep = async () => void (isStale = false)
  leader.lane.getMany = async (names) =>
    (await getMany(names)).map((one) => (isStale && one?.equals(newer) ? null : one))
  t.is(await saveSnapshot(leader, index, 1, chunksOf(leader)), null)
  t.false(data.values.has(keys.manifest(2)))
})

test('a replica that learns of a later manifest while it mends one keeps the later one', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, ['one'])
  await write(leader, ['two'])
  data.values.set(keys.manifest(1), encodeManifest({ k: 1, index: index + 1, term: 1, chunks: 1, checksum: 0 }))
  const mending = mendManifest(leader)
  noteManifest(leader, { k: 2, index: index + 2, term: 1, chunks: 1, checksum: 0 })
  t.deepEqual([await mending, leader.position.manifest], ['superseded', 2])
})
