// Runs the conformance suite on every engine, and on fakes that each break one guarantee, which the suite must detect.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import test from 'ava'
import { type Lane, type Storage, StorageError } from '../../../tc-core/storage/common/port.ts'
import { CHECKS, type Check } from '../../../tc-core/storage/conformance.ts'
import { openLmdb } from '../../../tc-core/storage/lmdb/lmdb.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { CallerSide, Kind, newShared, Outcome, ThreadSide } from '../../../tc-core/storage/sqlite/protocol.ts'
import { openSqlite } from '../../../tc-core/storage/sqlite/sqlite.ts'
import { eventually } from '../../support/eventually.ts'
import { type Faults, openFaultyMemory } from '../../support/faulty-memory.ts'
import { longTest } from '../../support/long-test.ts'
import { slowTest } from '../../support/slow-test.ts'
import { random } from '../core/random.ts'

let run = 0

/** The keys of one run of a check, by name. */
type Keys = (run: number) => (name: string) => string

const byName: Keys = (run) => (name) => `{check:${run}}:${name}`

/** Keys in the format of log records, which an engine may store differently. */
const asRecords: Keys = (run) => {
  const names: string[] = []
  return (name) => {
    if (!names.includes(name)) names.push(name)
    return `{check:${run}}:e:${String(names.indexOf(name) + 1).padStart(14, '0')}`
  }
}

/** Runs a check with its own keys and closes the stores it opened. */
async function perform(check: Check, open: () => Storage | Promise<Storage>, keys = byName): Promise<void> {
  const opened: Storage[] = []
  try {
    await check.run(async () => {
      const storage = await open()
      opened.push(storage)
      return storage
    }, keys(++run))
  } finally {
    for (const storage of opened) await storage.close()
  }
}

const directory = mkdtempSync(join(tmpdir(), 'seata-lmdb-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))

/** Random delays, so that operations of different lanes overtake each other. */
function reordering(seed: number): Faults {
  const r = random(seed)
  return {
    delay: () => r.below(5),
    fate: () => 'ok',
    lateness: () => 0,
    resurrects: () => false,
    sleep: (ms) => (ms === 0 ? Promise.resolve() : new Promise((resolve) => setTimeout(resolve, ms)))
  }
}

const memory = new MemoryData()
const delayed = new MemoryData()
const engines: Record<string, () => Storage | Promise<Storage>> = {
  sqlite: () => openSqlite(join(directory, 'sqlite')),
  lmdb: () => openLmdb(join(directory, 'db')),
  memory: () => openMemory(memory),
  'memory with delays': () => openFaultyMemory(delayed, reordering(1))
}

for (const [engine, open] of Object.entries(engines)) {
  for (const check of CHECKS) {
    // Each connection to SQLite starts a thread.
    const declare: typeof slowTest = engine === 'sqlite' ? slowTest : test
    declare(`${engine}: ${check.name}`, async (t) => {
      await t.notThrowsAsync(perform(check, open))
    })
    declare(`${engine}, keys of records: ${check.name}`, async (t) => {
      await t.notThrowsAsync(perform(check, open, asRecords))
    })
  }
}

function broken(change: (lane: Lane, data: MemoryData) => Partial<Lane>): () => Storage {
  const data = new MemoryData()
  return () => {
    const storage = openMemory(data)
    return {
      ...storage,
      lane: (name) => {
        const lane = storage.lane(name)
        const whole: Lane = {
          setIfAbsent: (k, v) => lane.setIfAbsent(k, v),
          get: (k) => lane.get(k),
          getMany: (ks) => lane.getMany(ks),
          set: (k, v) => lane.set(k, v),
          delete: (ks) => lane.delete(ks)
        }
        return { ...whole, ...change(whole, data) }
      }
    }
  }
}

const stale = new Map<string, Buffer | null>()
const liars: Record<string, () => Storage> = {
  'overwrites where it should not': broken((lane) => ({
    setIfAbsent: async (k, v) => {
      await lane.set(k, v)
      return true
    }
  })),
  'tells every writer that it wrote': broken((lane) => ({
    setIfAbsent: async (k, v) => {
      await lane.setIfAbsent(k, v)
      return true
    }
  })),
  'reads from a cache': broken((lane) => ({
    get: async (k) => {
      if (!stale.has(k)) stale.set(k, await lane.get(k))
      return stale.get(k)!
    }
  })),
  'takes bytes for text': broken((lane) => ({
    setIfAbsent: (k, v) => lane.setIfAbsent(k, Buffer.from(Buffer.from(v).toString('utf8')))
  })),
  'gives a read of many in another order': broken((lane) => ({
    getMany: async (ks) => (await lane.getMany(ks)).reverse()
  })),
  'forgets to delete': broken(() => ({ delete: async () => {} })),
  'loses what it confirmed': broken((_lane, data) => ({
    set: async () => {},
    setIfAbsent: async (k, v) => {
      if (data.values.has(k)) return false
      if (!k.includes('kept')) data.values.set(k, Buffer.from(v))
      return true
    }
  }))
}

for (const [lie, open] of Object.entries(liars)) {
  test(`the suite sees a store that ${lie}`, async (t) => {
    await t.throwsAsync(async () => {
      for (const check of CHECKS) await perform(check, open)
    })
  })
}

test('memory: each injected fault does what its name says', async (t) => {
  const data = new MemoryData()
  let fate: ReturnType<Faults['fate']> = 'ok'
  const late: (() => void)[] = []
  const lane = openFaultyMemory(data, {
    delay: () => 0,
    fate: () => fate,
    lateness: () => 1,
    resurrects: (key) => key === 'back',
    sleep: (ms) => (ms === 0 ? Promise.resolve() : new Promise((resolve) => late.push(resolve)))
  }).lane('0')
  const attempt = async (next: typeof fate, key: string) => {
    fate = next
    await t.throwsAsync(lane.setIfAbsent(key, Buffer.from('v')), { instanceOf: StorageError })
    fate = 'ok'
    return data.values.has(key)
  }
  t.false(await attempt('error-lost', 'a'))
  t.true(await attempt('error-applied', 'b'))
  t.false(await attempt('error-late', 'c'))
  for (const go of late) go()
  t.is((await lane.get('c'))?.toString(), 'v')
  for (const key of ['back', 'gone']) await lane.set(key, Buffer.from('old'))
  await lane.delete(['back', 'gone'])
  t.is((await lane.get('back'))?.toString(), 'old')
  t.is(await lane.get('gone'), null)
})

for (const scheme of ['sqlite', 'lmdb']) {
  slowTest(`${scheme}: two connections share a directory, and its data survives closing`, async (t) => {
    const url = `${scheme}:${join(directory, `shared-${scheme}`)}`
    const [a, b] = [await openStorage(url), await openStorage(url)]
    t.true(await a.lane('0').setIfAbsent('k', Buffer.from('a')))
    t.false(await b.lane('0').setIfAbsent('k', Buffer.from('b')))
    await a.close()
    await b.close()
    const again = await openStorage(url)
    t.is((await again.lane('0').get('k'))?.toString(), 'a')
    await again.close()
  })
}

longTest('sqlite: thousands of records of all sizes survive checkpoints', async (t) => {
  const path = join(directory, 'checkpoints')
  const storage = await openSqlite(path)
  const lane = storage.lane('0')
  const r = random(9)
  const sizes = Array.from({ length: 3000 }, () => (r.next() < 0.01 ? 200_000 : 1 + r.below(6000)))
  const value = (i: number) => Buffer.alloc(sizes[i]!, i % 251)
  for (let i = 0; i < sizes.length; i += 20) {
    await Promise.all(sizes.slice(i, i + 20).map((_, n) => lane.setIfAbsent(`k${i + n}`, value(i + n))))
    if (i >= 1000) await lane.delete(Array.from({ length: 20 }, (_, n) => `k${i - 1000 + n}`))
  }
  await storage.close()
  const again = await openSqlite(path)
  for (let i = 0; i < sizes.length; i++) {
    const there = await again.lane('0').get(`k${i}`)
    if (i < 2000) t.is(there, null)
    else t.true(there?.equals(value(i)), `k${i}`)
  }
  await again.close()
})

slowTest('sqlite: a value that does not fit into shared memory is sent as a message', async (t) => {
  const storage = await openSqlite(join(directory, 'large'))
  const lane = storage.lane('0')
  const values = Array.from({ length: 12 }, (_, i) => Buffer.alloc(3 * 1024 * 1024, i))
  await Promise.all(values.map((value, i) => lane.set(`k${i}`, value)))
  for (const [i, value] of values.entries()) t.true((await lane.get(`k${i}`))!.equals(value))
  await storage.close()
})

slowTest('sqlite: calls keep their order when the queue is full', async (t) => {
  const storage = await openSqlite(join(directory, 'many'))
  const lane = storage.lane('0')
  const writes = Array.from({ length: 3000 }, (_, i) => lane.set(`k${i % 1500}`, Buffer.from(`${i}`)))
  const first = Array.from({ length: 1500 }, (_, i) => lane.setIfAbsent(`k${i}`, Buffer.from('late')))
  const read = lane.getMany(Array.from({ length: 1500 }, (_, i) => `k${i}`))
  await Promise.all(writes)
  t.deepEqual(await Promise.all(first), Array(1500).fill(false))
  t.deepEqual(
    (await read).map(String),
    Array.from({ length: 1500 }, (_, i) => `${i + 1500}`)
  )
  const last = Array.from({ length: 2000 }, (_, i) => lane.setIfAbsent(`last${i}`, Buffer.from(`${i}`)))
  await storage.close()
  t.deepEqual(await Promise.all(last), Array(2000).fill(true))
  await t.throwsAsync(lane.get('k0'), { instanceOf: StorageError })
})

test('sqlite: calls that are made without a break are flushed once', async (t) => {
  const storage = await openSqlite(join(directory, 'together'))
  const lanes = Array.from({ length: 8 }, (_, i) => storage.lane(`${i}`))
  for (let i = 0; i < 20; i++) {
    const before = storage.flushes!
    await Promise.all(lanes.map((lane, n) => lane.setIfAbsent(`${n}:${i}`, Buffer.alloc(600))))
    t.is(storage.flushes! - before, 1)
  }
  await storage.close()
})

test('sqlite: operations that were answered before the thread ended are not reported as failed', async (t) => {
  const storage = await openSqlite(join(directory, 'ended'))
  const lane = storage.lane('0')
  const asked = [lane.setIfAbsent('a', Buffer.from('a')), lane.set('b', Buffer.from('b'))]
  const read = lane.getMany(['b', 'a'])
  const closed = storage.close()
  // This thread learns that the other one has ended before it reads the answers.
  const ended = new Int32Array(new SharedArrayBuffer(4))
  Atomics.wait(ended, 0, 0, 300)
  await closed
  t.deepEqual(await Promise.all(asked), [true, undefined])
  t.deepEqual((await read).map(String), ['b', 'a'])
})

test('shared memory is not reused before the operation is answered', (t) => {
  const shared = newShared(1000)
  // The counters overflow at 32 bits. In practice that takes days; here they start near the limit.
  new Int32Array(shared.counts).fill(2 ** 31 - 3000, 0, 2)
  const asking = new CallerSide(shared)
  const answering = new ThreadSide(shared)
  const r = random(4)
  const asked: { key: string; value: Buffer; kind: number }[] = []
  const answer = (count: number) => {
    asking.send()
    t.is(answering.wait(), asked.length)
    for (const [n, { key, value, kind }] of asked.slice(0, count).entries()) {
      if (answering.key(n) !== key || answering.kind(n) !== kind || !value.equals(answering.value(n))) t.fail(key)
      answering.setOutcome(n, kind === Kind.Set ? Outcome.Yes : Outcome.No)
    }
    answering.answer(count)
    for (const { kind } of asked.splice(0, count))
      t.is(asking.takeOutcome(), kind === Kind.Set ? Outcome.Yes : Outcome.No)
    t.is(asking.takeOutcome(), -1)
  }
  let refused = 0
  let full = 0
  for (let i = 0; i < 8000; i++) {
    // In turn large values, which use up the bytes, and empty ones, which use up the slots.
    const large = i % 4000 < 2000
    const key = large ? `schlüssel-${i % 100}` : ''
    const value = Buffer.alloc(large ? r.below(200) : 0, i % 251)
    const kind = r.next() < 0.5 ? Kind.Set : Kind.SetIfAbsent
    if (asking.isFull) full++
    else if (asking.write(kind, key, value)) asked.push({ key, value, kind })
    else refused++
    if (asked.length > 0 && r.next() < (large ? 0.3 : 0.01)) answer(Math.min(asked.length, 1 + r.below(3)))
  }
  t.true(refused > 100 && full > 100, `${refused} without bytes, ${full} without a slot`)
})

for (const moment of ['is being replaced', 'has just been replaced']) {
  slowTest(`sqlite: a store that is closed while its lost thread ${moment} ends`, async (t) => {
    const workers: Worker[] = []
    const listen = (worker: Worker) => workers.push(worker)
    process.on('worker', listen)
    t.teardown(() => process.off('worker', listen))
    const storage = await openSqlite(join(directory, moment))
    await workers[0]!.terminate()
    // The next thread starts after a pause.
    await eventually(() => workers.length >= 2)
    const ended = new Promise((resolve) => workers[1]!.once('exit', resolve))
    if (moment !== 'is being replaced') {
      while (
        !(await storage
          .lane('0')
          .get('k')
          .then(
            () => true,
            () => false
          ))
      )
        await new Promise(setImmediate)
    }
    await storage.close()
    await t.notThrowsAsync(ended)
  })
}

for (const scheme of ['sqlite', 'lmdb']) {
  test(`${scheme}: a read sees an earlier write that is not confirmed yet`, async (t) => {
    const storage = await openStorage(`${scheme}:${join(directory, `order-${scheme}`)}`)
    const lane = storage.lane('0')
    for (let i = 0; i < 50; i++) {
      const written = lane.setIfAbsent(`k${i}`, Buffer.from('v'))
      t.is((await lane.get(`k${i}`))?.toString(), 'v')
      t.true(await written)
    }
    await storage.close()
  })
}

test('an error at opening names the store and the reason', async (t) => {
  for (const url of ['sqlite:', 'sqlite:/dev/null/x', 'lmdb:', 'nothing:here', 'lmdb:/dev/null/x', '']) {
    await t.throwsAsync(openStorage(url), { code: 'SEATA_STORE_OPEN_FAILED', message: /cannot open the store/ }, url)
  }
})
