// Deltas in the store: a reader gets the bytes of the whole snapshot, damage is noticed, and a base stays exactly as long as it is needed.
import test from 'ava'
import * as fc from 'fast-check'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { searchLeftovers } from '../../../tc-core/replication/chunk-sweep.ts'
import { claim } from '../../../tc-core/replication/claim.ts'
import { joinDelta, type Range, writeRanges } from '../../../tc-core/replication/delta.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { decodeManifest, encodeManifest } from '../../../tc-core/replication/snapshots.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { type Saved, sourceOf } from './loading.ts'
import { keys, type Replica, readsAll, replica, snapshotsIn, write } from './replicas.ts'

async function* cut(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

async function joined(ranges: Range[], own: Buffer, base: Buffer, size: number): Promise<Buffer> {
  const pieces: Buffer[] = []
  await joinDelta([...writeRanges(ranges)], cut(own, size), cut(base, size), (bytes) => pieces.push(bytes))
  return Buffer.concat(pieces)
}

/** Saves a snapshot, and leaves the trim to the caller. */
async function save(log: Replica, base: Saved | null = null): Promise<Saved> {
  const index = await write(log, [`after ${log.position.index}`])
  await findLeads(log)
  const text = JSON.stringify(log.history)
  return { manifest: (await saveSnapshot(log, index, log.position.term, sourceOf(text, base, 4)))!, text }
}

/** A new process that has taken the lead and has cleaned up. */
async function successor(data: MemoryData, name: string): Promise<Replica> {
  const log = replica(data, name)
  await catchUp(log)
  await claim(log)
  await findLeads(log)
  await trim(log)
  await searchLeftovers(log)
  return log
}

/** A base and some deltas, each with its trim. */
async function withDeltas(count: number) {
  const data = new MemoryData()
  const first = await successor(data, 'a')
  const base = await save(first)
  let last = base
  for (let n = 0; n < count; n++) {
    await trim(first)
    last = await save(first, base)
  }
  await trim(first)
  return { data, first, base, last }
}

const indexes = (...all: Saved[]) => all.map(({ manifest }) => manifest.index)

test('own bytes and ranges of the base are joined in order, wherever the chunks end', async (t) => {
  const bytes = fc.uint8Array({ maxLength: 20 }).map((some) => Buffer.from(some))
  const parts = fc.array(fc.record({ own: bytes, skipped: bytes, reused: bytes }))
  await fc.assert(
    fc.property(parts, fc.integer({ min: 1, max: 60 }), async (all, size) => {
      let at = 0
      let end = 0
      const ranges = all.map(({ own, skipped, reused: { length } }) => {
        end += skipped.length + length
        return { at: (at += own.length), start: end - length, length }
      })
      const own = Buffer.concat([...all.map(({ own }) => own), Buffer.from('end')])
      const base = Buffer.concat([...all.flatMap(({ skipped, reused }) => [skipped, reused]), Buffer.from('unused')])
      const expected = Buffer.concat([...all.flatMap(({ own, reused }) => [own, reused]), Buffer.from('end')])
      return expected.equals(await joined(ranges, own, base, size))
    }),
    { seed: 1, numRuns: 300 }
  )
  t.pass()
})

test('limit: a table that is larger than a chunk is written in several', async (t) => {
  const ranges = Array.from({ length: 30_000 }, (_, i) => ({ at: 0, start: 2 * i, length: 1 }))
  t.is([...writeRanges(ranges)].length, 3)
  t.is(String(await joined(ranges, Buffer.alloc(0), Buffer.alloc(60_000, 'ab'), 1000)), 'a'.repeat(30_000))
})

test('the manifest of a delta is read as it was written', (t) => {
  const base = { index: 2 ** 45, chunks: 70_000, checksum: 2 ** 32 - 1 }
  const delta = { base, table: { chunks: 2, checksum: 2 ** 31 } }
  const manifest = { k: 9, index: 2 ** 46, term: 3, chunks: 1, checksum: 5, delta }
  t.deepEqual(decodeManifest(encodeManifest(manifest), 9, 'key'), manifest)
})

test('limit: chunks are read ahead as far as allowed, and loaded in order', async (t) => {
  const { data, first } = await withDeltas(0)
  await write(first, ['so long that the snapshot has many chunks of four bytes'])
  await save(first)
  for (const readAhead of [1, 3, 4]) {
    const lane = openMemory(data).lane('0')
    const getMany = lane.getMany.bind(lane)
    let most = 1
    lane.getMany = (names) => {
      most = Math.max(most, names.filter((name) => name.includes(':c:')).length)
      return getMany(names)
    }
    const reader = Object.assign(replica(data, 'reader', lane), { readAhead })
    await catchUp(reader)
    t.deepEqual([reader.history, most], [first.history, readAhead])
  }
})

test('the store keeps the newest delta and its base, and both go when a full snapshot follows', async (t) => {
  const { data, first, base, last } = await withDeltas(3)
  t.deepEqual(snapshotsIn(data), indexes(base, last))
  t.true(await readsAll(data, first.history))
  const full = await save(first)
  await trim(first)
  t.deepEqual(snapshotsIn(data), indexes(full))
})

test('later leaders keep the base of their predecessor until they have a snapshot of their own', async (t) => {
  const { data, first, base, last } = await withDeltas(2)
  // Its trim is missing, so the next leader searches for leftovers, also at the base.
  const untrimmed = await save(first, base)
  t.deepEqual(snapshotsIn(data), indexes(base, last, untrimmed))
  await successor(data, 'b')
  const third = await successor(data, 'c')
  t.deepEqual(snapshotsIn(data), indexes(base, untrimmed))
  t.true(await readsAll(data, first.history))
  const full = await save(third)
  await trim(third)
  t.deepEqual(snapshotsIn(data), indexes(full))
})

test('the search for leftovers keeps a base that no trim has noted', async (t) => {
  const { data, first, base } = await withDeltas(0)
  const delta = await save(first, base)
  await successor(data, 'b')
  t.deepEqual(snapshotsIn(data), indexes(base, delta))
})

test('a base is deleted although the leader that replaced it died before its trim', async (t) => {
  const { data, first } = await withDeltas(2)
  const full = await save(first)
  await successor(data, 'b')
  t.deepEqual(snapshotsIn(data), indexes(full))
})

test('a late chunk of a large snapshot is deleted although the newest snapshot is a small delta', async (t) => {
  const { data, first } = await withDeltas(0)
  const orphan = await write(first, ['of a leader that is frozen while it writes its snapshot'])
  for (let n = 0; n < 15; n++) data.values.set(keys.chunk(orphan, n), Buffer.from('left'))
  const second = await successor(data, 'b')
  const base = await save(second)
  await trim(second)
  data.values.set(keys.chunk(orphan, 15), Buffer.from('late'))
  const delta = await save(second, base)
  await trim(second)
  t.deepEqual(snapshotsIn(data), indexes(base, delta))
})

for (const part of ['base', 'own bytes', 'table'] as const) {
  const keyOf = ({ manifest: base }: Saved, { manifest: delta }: Saved) =>
    part === 'base' ? keys.chunk(base.index, 1) : keys.chunk(delta.index, part === 'table' ? delta.chunks : 0)

  test(`damage in the ${part} of a delta stops the reader`, async (t) => {
    const { data, base, last } = await withDeltas(1)
    data.values.get(keyOf(base, last))![0]! ^= 1
    await t.throwsAsync(catchUp(replica(data, 'b')), { code: 'SEATA_SNAPSHOT_CORRUPT', message: /checksum/ })
  })

  test(`a missing chunk of the ${part} of a delta stops the reader`, async (t) => {
    const { data, base, last } = await withDeltas(1)
    data.values.delete(keyOf(base, last))
    await t.throwsAsync(catchUp(replica(data, 'b')), { code: 'SEATA_SNAPSHOT_CORRUPT', message: /chunks are missing/ })
  })
}
