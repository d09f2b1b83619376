// Snapshots leave only the newest one in the store, even if processes died, were frozen or lost the lead while writing another one. The newest
// snapshot is found in a few reads, however many there were.
import test from 'ava'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { searchLeftovers } from '../../../tc-core/replication/chunk-sweep.ts'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { startPosition } from '../../../tc-core/replication/context.ts'
import { applyRecord, catchUp } from '../../../tc-core/replication/follow.ts'
import { findLast } from '../../../tc-core/replication/last-key.ts'
import { decodeRecord } from '../../../tc-core/replication/record.ts'
import { encodeManifest, newestManifest } from '../../../tc-core/replication/snapshots.ts'
import { type Lane, StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled } from '../../support/storage.ts'
import { chunksOf, keys, readsAll, replica, snapshot, snapshotsIn, write } from './replicas.ts'

test('the last key of a sequence is found in a few reads, however long it is', async (t) => {
  const data = new MemoryData()
  let reads = 0
  const counting = controlled(data, { before: (kind) => void (kind === 'read' || reads++) })
  const log = replica(data, 'a', counting.lane('0'))
  let length = 0
  for (const end of [0, 1, 2, 3, 31, 32, 33, 64, 1_000, 20_000]) {
    while (length < end) data.values.set(`row-${++length}`, Buffer.from(`${length}`))
    for (const known of new Set([0, end >> 1, Math.max(0, end - 1), end])) {
      reads = 0
      const found = await findLast(log, (n) => `row-${n}`, known)
      t.is(found?.n ?? known, end)
      t.is(String(found?.bytes ?? end), `${end}`)
      t.true(reads <= (known === end ? 1 : 6), `${reads} reads from ${known} to ${end}`)
    }
  }
})

test('what is too much for one read is read in parts', async (t) => {
  const data = new MemoryData()
  const lane = openMemory(data).lane('0')
  const narrow: Lane = {
    ...lane,
    get: (key) => lane.get(key),
    getMany: async (names) => {
      const values = await lane.getMany(names)
      if (values.filter((value) => value !== null).length > 5) throw new StorageError('it takes too long')
      return values
    }
  }
  const first = replica(data, 'a')
  await claim(first)
  const index = await write(
    first,
    Array.from({ length: 300 }, (_, i) => `${i}`)
  )
  t.is((await findLast(replica(data, 'b', narrow), (n) => keys.entry(n), 0))!.n, index)
  t.truthy(await saveSnapshot(first, index, first.position.term, chunksOf(first)))
  // It died before it trimmed, so the next leader has to search what is left.
  const second = replica(data, 'b', narrow)
  await catchUp(second)
  await findLeads(second)
  t.deepEqual(second.position.leads, [1])
})

test('a transfer target that never read the store saves its first snapshot, and leaves nothing of earlier ones', async (t) => {
  const data = new MemoryData()
  const first = replica(data, 'a')
  const target = replica(data, 'b')
  await claim(first)
  await catchUp(target)
  for (let round = 0; round < 5; round++) await snapshot(first, [`a${round}`, `A${round}`])
  // It received every record over links, and no manifest.
  const { manifest, snapshot: known } = target.position
  await appendTransfer(first, { node: 'b', writer: target.writer })
  Object.assign(target.position, {
    ...first.position,
    manifest,
    snapshot: known,
    barriers: [...first.position.barriers]
  })
  target.history = [...first.history]
  const index = await write(target, ['b', 'B'])
  t.truthy(await saveSnapshot(target, index, target.position.term, chunksOf(target)))
  await findLeads(target)
  await trim(target)
  t.deepEqual(snapshotsIn(data), [index])
  t.is((await newestManifest(target, keys, 0))!.k, 6)
  t.true(await readsAll(data, target.history))
})

test('the chunks of a leader that died before writing their manifest are deleted with the next snapshot', async (t) => {
  const data = new MemoryData()
  const first = replica(data, 'a')
  await claim(first)
  await snapshot(first, ['1', '2'])
  const orphan = await write(first, ['3', '4'])
  await t.throwsAsync(saveSnapshot(first, orphan, first.position.term, chunksOf(first, 2)), { message: 'died' })
  t.true(snapshotsIn(data).includes(orphan))
  const second = replica(data, 'b')
  await catchUp(second)
  await claim(second)
  const index = await snapshot(second, ['5', '6'])
  t.deepEqual(snapshotsIn(data), [index])
  t.true(await readsAll(data, second.history))
})

test('a process that was frozen while writing a snapshot cannot add it after a newer one, and its late chunks are deleted', async (t) => {
  const data = new MemoryData()
  const sleeper = replica(data, 'a')
  await claim(sleeper)
  await snapshot(sleeper, ['1', '2'])
  const late = await write(sleeper, ['3', '4'])
  const second = replica(data, 'b')
  await catchUp(second)
  await claim(second)
  const index = await snapshot(second, ['5', '6'])
  t.falsy(await saveSnapshot(sleeper, late, sleeper.position.term, chunksOf(sleeper)))
  t.deepEqual(snapshotsIn(data), [index])
  // A process of an earlier version does not clean up after itself.
  await second.lane.set(keys.chunk(late, 1), Buffer.from('late'))
  const next = await snapshot(second, ['7', '8'])
  t.deepEqual(snapshotsIn(data), [next])
  t.true(await readsAll(data, second.history))
})

slowTest(
  'leftovers of earlier versions are found once, the newest snapshot stays, and most of the log is not searched',
  async (t) => {
    const data = new MemoryData()
    const left: number[] = []
    let leader = replica(data, 'a')
    for (const name of ['a', 'b', 'c']) {
      leader = replica(data, name)
      await catchUp(leader)
      await claim(leader)
      // An earlier version left all chunks of its first snapshot and trimmed the barrier later; no manifest names them.
      left.push(await write(leader, ['w']))
      for (let round = 0; round < 12; round++)
        await snapshot(
          leader,
          Array.from({ length: 40 }, () => 'x')
        )
      // And of the last but one, if it ended before it had trimmed.
      left.push(leader.position.snapshot - 40)
    }
    const newest = leader.position.snapshot
    for (const index of left) for (let i = 0; i < 300; i++) data.values.set(keys.chunk(index, i), Buffer.from('left'))
    data.values.delete(keys.swept)
    let looks = 0
    const counting = controlled(data, { before: (kind) => void (kind === 'getMany' && looks++) })
    for (const expected of [true, false]) {
      const next = replica(data, 'b', counting.lane('0'))
      await catchUp(next)
      looks = 0
      await searchLeftovers(next)
      t.is(looks > 0, expected)
      t.true(looks < 12, `${looks} looks at ${newest} records`)
      t.deepEqual(snapshotsIn(data), [newest])
    }
    t.true(await readsAll(data, leader.history))
  }
)

test('a process that leads again after many snapshots of others cleans up no more than one that leads for the first time', async (t) => {
  const data = new MemoryData()
  const deleted = new Set<string>()
  const counting = controlled(data, {
    before: (kind, key) => void (kind === 'delete' && /:c:/.test(key) && deleted.add(key.slice(0, -15)))
  })
  const first = replica(data, 'a', counting.lane('0'))
  await claim(first)
  await snapshot(first, ['1', '2'])
  const other = replica(data, 'b')
  await catchUp(other)
  // It receives records over a link.
  other.confirmed = (bytes) => applyRecord(first, decodeRecord(bytes, first.position.index + 1, ''))
  await claim(other)
  for (let round = 0; round < 50; round++) await snapshot(other, ['x', 'y'])
  await claim(first)
  deleted.clear()
  const index = await snapshot(first, ['3', '4'])
  t.true(deleted.size < 5, `${deleted.size} snapshots were looked for`)
  t.deepEqual(snapshotsIn(data), [index])
})

test('old records and chunks are deleted a few at a time, because appends wait meanwhile', async (t) => {
  const data = new MemoryData()
  const lane = openMemory(data).lane('0')
  const most = { record: 0, chunk: 0 }
  const watched: Lane = {
    setIfAbsent: (key, value) => lane.setIfAbsent(key, value),
    get: (key) => lane.get(key),
    getMany: (names) => lane.getMany(names),
    set: (key, value) => lane.set(key, value),
    delete: (names) => {
      const kind = names[0]?.includes(':c:') ? 'chunk' : 'record'
      most[kind] = Math.max(most[kind], names.length)
      return lane.delete(names)
    }
  }
  const log = { ...replica(data, 'a', watched), storage: openMemory(data) }
  await claim(log)
  const values = Array.from({ length: 100 }, (_, i) => `${i}`)
  await snapshot(log, values)
  const index = await snapshot(log, values)
  t.deepEqual(most, { record: 32, chunk: 4 })
  t.deepEqual(snapshotsIn(data), [index])
  t.true(await readsAll(data, log.history))
})

test('a manifest that a deposed leader wrote late is valid as long as it is the newest', async (t) => {
  const data = new MemoryData()
  const old = replica(data, 'a')
  await claim(old)
  const index = await write(old, ['1', '2'])
  const young = replica(data, 'b')
  await catchUp(young)
  await claim(young)
  const next = await write(young, ['3', '4'])
  t.truthy(await saveSnapshot(old, index, old.position.term, chunksOf(old)))
  t.truthy(await saveSnapshot(young, next, young.position.term, chunksOf(young)))
  await findLeads(young)
  await trim(young)
  t.deepEqual(snapshotsIn(data), [next])
  const { chunks, checksum } = (await newestManifest(young, keys, 0))!
  t.deepEqual(data.values.get(keys.manifest(2)), encodeManifest({ k: 2, index: next, term: 2, chunks, checksum }))
  t.true(await readsAll(data, young.history))
})

test('a snapshot that cannot be loaded is reported as damaged only if its chunks are; otherwise the real reason is reported', async (t) => {
  const data = new MemoryData()
  const first = replica(data, 'a')
  await claim(first)
  const index = await snapshot(first, ['1', '2', '3'])
  const reader = replica(data, 'b')
  const load = () => ({
    take: () => {
      throw new Error('of a later version')
    },
    end: () => {}
  })
  const log = { ...reader, machine: { ...reader.machine, load } }
  await t.throwsAsync(catchUp(log), { message: 'of a later version' })
  data.values.set(keys.chunk(index, 1), Buffer.from('????'))
  await t.throwsAsync(catchUp({ ...log, position: startPosition() }), { code: 'SEATA_SNAPSHOT_CORRUPT' })
})

test('while a snapshot replaces the state of a replica, its position does not claim the previous state', async (t) => {
  const data = new MemoryData()
  const first = replica(data, 'a')
  await claim(first)
  await write(first, ['1', '2'])
  const follower = replica(data, 'b')
  await catchUp(follower)
  t.true(follower.position.index > 0)
  const index = await snapshot(first, ['3', '4'])
  const during: number[] = []
  const { machine } = follower
  const load = () => {
    const { take, end } = machine.load({ index: 1, term: 1 })
    const seen = (chunk: Buffer) => {
      during.push(follower.position.index)
      take(chunk)
    }
    return { take: seen, end }
  }
  await catchUp({ ...follower, machine: { ...machine, load } })
  t.deepEqual(new Set(during), new Set([0]))
  t.is(follower.position.index, index)
  t.deepEqual(follower.history, first.history)
})
