// The parts of the log: records and their checksums, outcomes of an append, snapshots, trimming.

import test from 'ava'
import { Appender } from '../../../tc-core/replication/append.ts'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { type LogContext, startPosition } from '../../../tc-core/replication/context.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { decodeRecord, encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { writeSlot } from '../../../tc-core/replication/slot.ts'
import { decodeManifest, encodeManifest } from '../../../tc-core/replication/snapshots.ts'
import { type Lane, StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { storeWith } from '../../support/profile.ts'
import { whole } from './loading.ts'

const keys = new Keys('test', 0)
const record = { kind: RecordKind.Data, index: 7, term: 3, writer: -5n, node: 'n1', payload: Buffer.from('effects') }

interface Replica extends LogContext {
  readonly applied: string[]
}

function replica(lane: Lane, node = 'n1', writer = 1n): Replica {
  const applied: string[] = []
  return {
    lane,
    storage: storeWith(),
    keys,
    node,
    writer,
    window: 2,
    inflight: 2,
    applied,
    machine: {
      apply: (r) =>
        void (r.kind === RecordKind.Lead ? applied.push(`lead ${r.node}`) : applied.push(r.payload.toString())),
      load: () =>
        whole((chunks) =>
          applied.splice(0, applied.length, ...(JSON.parse(Buffer.concat(chunks).toString()) as string[]))
        )
    },
    position: startPosition(),
    sleep: () => Promise.resolve(),
    onTrouble: () => {},
    abandoned: () => false
  }
}

function chunksOf(text: string, size: number) {
  let at = 0
  return {
    next: () => {
      if (at >= text.length) return null
      const chunk = Buffer.from(text.slice(at, at + size))
      at += size
      return chunk
    }
  }
}

test('a decoded record equals the encoded one', (t) => {
  t.deepEqual(decodeRecord(encodeRecord(record), 7, 'key'), record)
})

test('the checksum detects flipped bits, truncation and a wrong index, and the error names the key', (t) => {
  const bytes = encodeRecord(record)
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = Buffer.from(bytes)
    flipped[bit >> 3]! ^= 1 << (bit & 7)
    t.throws(() => decodeRecord(flipped, 7, 'the-key'), { code: 'SEATA_RECORD_CORRUPT', message: /the-key/ })
  }
  for (let n = 0; n < bytes.length; n++) {
    t.throws(() => decodeRecord(bytes.subarray(0, n), 7, 'k'), { code: 'SEATA_RECORD_CORRUPT' })
  }
  t.throws(() => decodeRecord(bytes, 8, 'k'), { message: /it contains record 7/ })
})

test('a decoded manifest equals the encoded one, and damage is detected', (t) => {
  const manifest = { k: 4, index: 123, term: 9, chunks: 2, checksum: 0xfedcba98 }
  const bytes = encodeManifest(manifest)
  t.deepEqual(decodeManifest(bytes, 4, 'k'), manifest)
  bytes[3]! ^= 1
  t.throws(() => decodeManifest(bytes, 4, 'k'), { code: 'SEATA_SNAPSHOT_CORRUPT' })
})

test('an append with an unknown outcome is retried with the same key and the same bytes until the outcome is known', async (t) => {
  const inner = openMemory().lane('0')
  const tried: string[] = []
  let failures = 3
  const lane: Lane = {
    ...inner,
    get: (key) => inner.get(key),
    setIfAbsent: async (key, value) => {
      tried.push(`${key} ${Buffer.from(value)}`)
      if (failures-- > 1) throw new StorageError('not done')
      const wrote = await inner.setIfAbsent(key, value)
      if (failures === 0) throw new StorageError('done, and nobody heard')
      return wrote
    }
  }
  const troubles: (string | null)[] = []
  const log = {
    ...replica(lane),
    onTrouble: (error: StorageError | null) => void troubles.push(error?.message ?? null)
  }
  t.deepEqual(await writeSlot(log, 'k', Buffer.from('mine')), { kind: 'written', wasRetried: true })
  t.is(new Set(tried).size, 1)
  t.is(tried.length, 4)
  t.is(troubles[0], 'not done')
  t.is(troubles.at(-1), null)
})

test('an index is lost if another writer has it, or had it before it was trimmed', async (t) => {
  const data = new MemoryData()
  const lane = openMemory(data).lane('0')
  await lane.setIfAbsent('k', Buffer.from('theirs'))
  t.deepEqual(await writeSlot(replica(lane), 'k', Buffer.from('mine')), { kind: 'taken', bytes: Buffer.from('theirs') })
  const gone: Lane = { ...lane, setIfAbsent: async () => false, get: async () => null }
  t.deepEqual(await writeSlot(replica(gone), 'k', Buffer.from('mine')), { kind: 'gone' })
})

test('appends are confirmed in order, at most the window is in flight, and a reader finds them', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  t.true(await claim(log))
  const appender = new Appender(log, () => t.fail('not deposed'))
  const first = appender.append(RecordKind.Data, Buffer.from('a'))
  t.false(appender.full)
  const second = appender.append(RecordKind.Data, Buffer.from('b'))
  t.true(appender.full)
  await Promise.all([first, second])
  t.false(appender.full)
  const reader = replica(openMemory(data).lane('0'), 'n2', 2n)
  await catchUp(reader)
  t.deepEqual(reader.applied, ['lead n1', 'a', 'b'])
  t.deepEqual(reader.position, { ...log.position, leads: [1] })
})

test("a leader that meets another writer's record is deposed once, and none of its later appends count", async (t) => {
  const data = new MemoryData()
  const old = replica(openMemory(data).lane('0'))
  t.true(await claim(old))
  let deposed = 0
  const appender = new Appender(old, () => deposed++)
  const young = replica(openMemory(data).lane('0'), 'n2', 2n)
  await catchUp(young)
  t.true(await claim(young))
  t.is(young.position.term, 2)
  const results = await Promise.allSettled([
    appender.append(RecordKind.Data, Buffer.from('x')),
    appender.append(RecordKind.Data, Buffer.from('y'))
  ])
  t.deepEqual(
    results.map((r) => r.status),
    ['rejected', 'rejected']
  )
  t.is(deposed, 1)
  const reader = replica(openMemory(data).lane('0'), 'n3', 3n)
  await catchUp(reader)
  t.deepEqual(reader.applied, ['lead n1', 'lead n2'])
})

test('a snapshot with its manifest, the trim, and a start from it; the chunks of the previous snapshot are deleted', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  const appender = new Appender(log, () => {})
  const history: string[] = ['lead n1']
  for (const round of [1, 2]) {
    for (let i = 0; i < 5; i++) {
      history.push(`${round}.${i}`)
      await appender.append(RecordKind.Data, Buffer.from(`${round}.${i}`))
    }
    const text = JSON.stringify(history)
    t.truthy(await saveSnapshot(log, log.position.index, log.position.term, chunksOf(text, 10)))
    await trim(log)
  }
  const entries = [...data.values.keys()].filter((key) => key.includes(':e:'))
  t.deepEqual(entries, [keys.entry(1)], 'only the lead record stays')
  const snapshots = new Set(
    [...data.values.keys()].filter((key) => key.includes(':c:')).map((key) => key.split(':')[3])
  )
  t.is(snapshots.size, 1)
  await appender.append(RecordKind.Data, Buffer.from('after'))

  const late = replica(openMemory(data).lane('0'), 'n2', 2n)
  await catchUp(late)
  t.deepEqual(late.applied, [...history, 'after'])
  t.is(late.position.manifest, 2)
  await findLeads(late)
  t.deepEqual(late.position.leads, [])
})

test('a manifest whose chunks the store has lost does not explain a missing record', async (t) => {
  const data = new MemoryData()
  const troubles: string[] = []
  const log: Replica = {
    ...replica(openMemory(data).lane('0')),
    storage: storeWith({ linearizableReads: true }),
    onTrouble: (error) => void (error && troubles.push(error.message)),
    abandoned: () => troubles.length > 0
  }
  await claim(log)
  const appender = new Appender(log, () => {})
  await appender.append(RecordKind.Data, Buffer.from('a'))
  const { index, term } = log.position
  data.values.delete(keys.entry(index))
  data.values.set(keys.manifest(1), encodeManifest({ k: 1, index, term, chunks: 1, checksum: 0 }))
  await t.throwsAsync(appender.append(RecordKind.Data, Buffer.from('b')))
  t.regex(troubles[0]!, /has lost data/)
})

test('a claim of a trimmed index is void, also if reads are stale for a while', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  const appender = new Appender(log, () => {})
  const goOn = async () => {
    await appender.append(RecordKind.Data, Buffer.from('a'))
    await saveSnapshot(log, log.position.index, log.position.term, chunksOf('[]', 10))
    await trim(log)
  }
  await goOn()
  const older = new MemoryData()
  for (const [key, value] of data.values) older.values.set(key, value)
  const [fresh, stale] = [openMemory(data).lane('0'), openMemory(older).lane('0')]
  let reads = stale
  const lane: Lane = {
    set: (...args) => fresh.set(...args),
    delete: (names) => fresh.delete(names),
    setIfAbsent: (...args) => fresh.setIfAbsent(...args),
    get: (key) => reads.get(key),
    getMany: (names) => reads.getMany(names)
  }
  const late = { ...replica(lane, 'n2', 2n), sleep: async () => void (reads = fresh) }
  await catchUp(late)
  await goOn()
  await goOn()
  t.false(await claim(late))
})

test('a damaged record before a snapshot does not matter; after it, the reader stops and names the key', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  const appender = new Appender(log, () => {})
  for (const value of ['a', 'b']) await appender.append(RecordKind.Data, Buffer.from(value))
  const damaged = Buffer.from(data.values.get(keys.entry(3))!)
  damaged[20]! ^= 1
  data.values.set(keys.entry(3), damaged)
  const reader = replica(openMemory(data).lane('0'), 'n2', 2n)
  await t.throwsAsync(catchUp(reader), {
    code: 'SEATA_RECORD_CORRUPT',
    message: new RegExp(keys.entry(3).replace(/[{}]/g, '.'))
  })
  await saveSnapshot(log, log.position.index, log.position.term, chunksOf('["whole"]', 100))
  const second = replica(openMemory(data).lane('0'), 'n3', 3n)
  await catchUp(second)
  t.deepEqual(second.applied, ['whole'])
})

test('a damaged or missing chunk of the newest snapshot stops the reader', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  await saveSnapshot(log, log.position.index, log.position.term, chunksOf('["whole"]', 4))
  const key = keys.chunk(log.position.index, 1)
  const good = data.values.get(key)!
  data.values.set(key, Buffer.from('bad!'))
  await t.throwsAsync(catchUp(replica(openMemory(data).lane('0'))), { code: 'SEATA_SNAPSHOT_CORRUPT' })
  data.values.delete(key)
  await t.throwsAsync(catchUp(replica(openMemory(data).lane('0'))), {
    code: 'SEATA_SNAPSHOT_CORRUPT',
    message: /missing/
  })
  data.values.set(key, good)
  await t.notThrowsAsync(catchUp(replica(openMemory(data).lane('0'))))
})

test('the next leader completes an interrupted trim, and lead records stay', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  const appender = new Appender(log, () => {})
  for (let i = 0; i < 400; i++) await appender.append(RecordKind.Data, Buffer.from('x'))
  await saveSnapshot(log, log.position.index, log.position.term, chunksOf('[]', 9))
  const next = replica(openMemory(data).lane('0'), 'n2', 2n)
  await catchUp(next)
  await claim(next)
  await findLeads(next)
  await trim(next)
  const entries = [...data.values.keys()].filter((key) => key.includes(':e:')).sort()
  t.deepEqual(entries, [keys.entry(1), keys.entry(next.position.index - 1), keys.entry(next.position.index)])
})

test('the record that names a transfer target is the next one of this log, whatever else the target leads', async (t) => {
  const data = new MemoryData()
  const log = replica(openMemory(data).lane('0'))
  await claim(log)
  const index = log.position.index + 1
  // As it is read from the log of another fragment.
  const elsewhere = { ...record, kind: RecordKind.Lead, index: 40, term: 9, node: 'n2', writer: 2n }
  t.true(await appendTransfer(log, elsewhere))
  const { node, writer, term } = decodeRecord(data.values.get(keys.entry(index))!, index, '')
  t.deepEqual({ node, writer, term }, { node: 'n2', writer: 2n, term: 2 })
  t.is(log.position.index, index)
})
