// A gap in a log is told from its end, and a healthy log is never taken for one with a gap.

import test from 'ava'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { deleteMisplaced } from '../../../tc-core/replication/gaps.ts'
import { mendManifest } from '../../../tc-core/replication/known-snapshot.ts'
import { findLastAcrossGaps, findNext } from '../../../tc-core/replication/last-key.ts'
import { encodeHint, encodeIndexes, writeSwept } from '../../../tc-core/replication/snapshots.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { chunksOf, keys, readsAll, replica, snapshot, write } from './replicas.ts'
import { newLog, watched } from './watched.ts'

const texts = (length: number) => Array.from({ length }, (_, i) => `r${i}`)
const gapAt = (index: number) => ({ code: 'SEATA_RECORD_CORRUPT', message: new RegExp(`e:0+${index} .*it is missing`) })

/** A reader of a store with ordered keys. `meanwhile` happens just before its search for later records. */
function searching(data: MemoryData, meanwhile: () => unknown = () => {}) {
  const firstKey = async (first: string, last: string) => {
    await meanwhile()
    meanwhile = () => {}
    return openMemory(data).profile.firstKey!(first, last)
  }
  return watched(data, 'b', { linearizableReads: false, firstKey })
}

for (const length of [1, 1_000])
  test(`one record behind a gap of ${length} stops a start and a claim, and nothing is written`, async (t) => {
    const { data, leader } = await newLog()
    const follower = searching(data)
    await catchUp(follower)
    const last = await write(leader, texts(length + 1))
    for (let index = 3; index < last; index++) data.values.delete(keys.entry(index))
    const before = new Map(data.values)
    await t.throwsAsync(catchUp(searching(data)), gapAt(3))
    await t.throwsAsync(claim(follower), gapAt(3))
    await t.throwsAsync(catchUp(follower, last), gapAt(3))
    t.deepEqual(data.values, before)
  })

test('limit: without ordered keys, a gap of up to 500,000 is found if a tenth as many records follow', async (t) => {
  const log = replica(new MemoryData(), 'a')
  for (let gap = 1; gap <= 500_000; gap += Math.ceil(gap / 30)) {
    const exists = (key: string) => key > keys.entry(gap) && key <= keys.entry(gap + Math.ceil(gap / 10))
    log.lane.getMany = async (names) => names.map((key) => (exists(key) ? Buffer.of(1) : null))
    t.not(await findNext(log, (n) => keys.entry(n), 0), null, `${gap}`)
  }
})

test('the hint reveals a lost manifest, even if no record follows its snapshot', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, texts(3))
  data.values.delete(keys.manifest(1))
  await t.throwsAsync(catchUp(replica(data, 'b')), gapAt(2))
})

test('a replica that knows a damaged manifest writes it again, and asks for a new snapshot', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, ['one'])
  await write(leader, ['two'])
  const log = watched(data, 'b')
  await catchUp(log)
  data.values.delete(keys.manifest(1))
  t.true(await claim(log))
  t.deepEqual([log.losses, log.position.needsRepair, await readsAll(data, ['one', 'two'])], [[], true, true])
})

for (const event of ['appends', 'trims', 'trims, and deleted keys come back', 'appends, and reads are stale'])
  test(`no gap is found if during the search a leader ${event}`, async (t) => {
    const { data, leader } = await newLog()
    const log = searching(data, async () => {
      const old = new Map(data.values)
      if (event.includes('trims')) await snapshot(leader, texts(5))
      await write(leader, texts(5))
      if (event.includes('back')) data.values.set(keys.entry(5), data.deleted.get(keys.entry(5))!)
      if (event.includes('stale')) log.lane.getMany = async (names) => names.map((key) => old.get(key) ?? null)
    })
    await catchUp(log)
    t.false(await claim(log))
    Reflect.deleteProperty(log.lane, 'getMany')
    await catchUp(log)
    t.deepEqual([log.history, log.losses], [leader.history, []])
  })

test('limit: the search costs a start and a claim one call each, and records none', async (t) => {
  const callsOf = async (without?: 'no-gap') => {
    const { data, leader } = await newLog()
    await snapshot(leader, texts(5))
    await write(leader, texts(50))
    const log = Object.assign(searching(data), { without })
    let calls = 0
    for (const [owner, name] of [
      [log.storage.profile, 'firstKey'],
      [log.lane, 'run']
    ] as [any, string][]) {
      const call = owner[name].bind(owner)
      owner[name] = (...args: unknown[]) => ++calls && call(...args)
    }
    const counts = []
    for (const step of [catchUp, claim, () => write(log, texts(20)), catchUp]) {
      calls = 0
      await step(log)
      counts.push(calls)
    }
    return counts
  }
  const before = await callsOf('no-gap')
  t.deepEqual(
    (await callsOf()).map((calls, i) => calls - before[i]!),
    [1, 1, 0, 0]
  )
})

test('a gap is still refused after an earlier version has claimed the lead in it', async (t) => {
  const { data, leader } = await newLog()
  await write(leader, texts(5))
  data.values.delete(keys.entry(4))
  const earlier = Object.assign(replica(data, 'c'), { without: 'no-gap' as const })
  await catchUp(earlier)
  t.true(await claim(earlier))
  const message = /e:0+4 is damaged: it has replaced a missing record, because the older \S+e:0+6 follows/
  await t.throwsAsync(catchUp(searching(data)), { message })
})

test('records with damaged keys keep no healthy replica from leading, and no append meets them', async (t) => {
  const { data, leader } = await newLog()
  await write(leader, texts(5))
  const log = searching(data)
  await catchUp(log)
  t.false(log.position.needsRepair)
  data.values.set(keys.entry(54), data.values.get(keys.entry(log.position.index))!)
  data.values.set(keys.entry(1_004).replace('1004', 'p004'), data.values.get(keys.entry(4))!)
  t.deepEqual([await claim(log), log.position.needsRepair], [true, true])
  await snapshot(log, ['repair'])
  await deleteMisplaced(log)
  await write(log, texts(60))
  t.true(await readsAll(data, log.history))
})

test('the last key is found behind several gaps', async (t) => {
  const data = new MemoryData()
  for (const n of [1, 2, 7, 12]) data.values.set(keys.entry(n), Buffer.of(n))
  t.is((await findLastAcrossGaps(replica(data, 'a'), (n) => keys.entry(n), 0))?.n, 12)
})

test('a store that has lost the last record too does not pass for one with a damaged manifest', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, ['one'])
  const last = await write(leader, ['two'])
  const log = watched(data, 'b')
  await catchUp(log)
  data.values.delete(keys.entry(last))
  data.values.set(keys.manifest(1), Buffer.from('damaged'))
  t.is(await mendManifest(log), 'unproven')
})

test('a foreign key among the records hides none of them', async (t) => {
  for (const before of [6, 7, 1_000, 9 * 10 ** 13]) {
    const data = new MemoryData()
    for (const key of [`${keys.entry(before)}.copy`, keys.entry(before + 1)]) data.values.set(key, Buffer.of(1))
    let searches = 0
    const firstKey = (first: string, last: string) => {
      searches++
      return openMemory(data).profile.firstKey!(first, last)
    }
    t.is(await findNext(watched(data, 'a', { firstKey }), (n) => keys.entry(n), 2), before + 1)
    t.is(searches, 2)
  }
})

test('the note of swept chunks reveals a lost manifest, if the hint is lost too', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, texts(3))
  await writeSwept(leader, keys, { index, bases: [] })
  for (const key of [keys.manifest(1), keys.hint]) data.values.delete(key)
  await t.throwsAsync(catchUp(replica(data, 'b')), gapAt(2))
})

for (const hasHint of [true, false])
  test(`the newest snapshot is found behind a lost manifest; with the hint: ${hasHint}`, async (t) => {
    const { data, leader } = await newLog()
    await snapshot(leader, ['one'])
    await snapshot(leader, ['two'])
    // Without the hint, only a later record shows that the log goes on.
    if (!hasHint) await write(leader, ['three'])
    for (const key of [keys.manifest(1), keys.swept, ...(hasHint ? [] : [keys.hint])]) data.values.delete(key)
    // Without the search for gaps, only the hint leads there.
    const log = Object.assign(searching(data), hasHint ? { without: 'no-gap' as const } : {})
    await catchUp(log)
    t.deepEqual(log.history, leader.history)
  })

test('a snapshot that ends at a gap does not cover it', async (t) => {
  const { data, leader } = await newLog()
  await snapshot(leader, ['one'])
  const index = await write(leader, ['two'])
  const log = searching(data)
  await catchUp(log)
  await saveSnapshot(leader, index, leader.position.term, chunksOf(leader))
  await write(leader, texts(3))
  // A lost manifest has hidden this one so far.
  data.values.set(keys.manifest(3), data.values.get(keys.manifest(2))!).delete(keys.manifest(2))
  data.values.delete(keys.entry(index + 1))
  await t.throwsAsync(claim(log), gapAt(index + 1))
})

test('a hint counts for the trim only up to the snapshot', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, texts(3))
  for (const [hinted, trimmed] of [
    [index, index],
    [index + 1, 0]
  ] as const) {
    data.values.set(keys.hint, encodeHint({ k: 1, trimmed: hinted }))
    const log = replica(data, 'b')
    await catchUp(log)
    t.is(log.position.trimmed, trimmed)
    log.position.trimmed = 0
    await findLeads(log)
    t.is(log.position.trimmed, trimmed)
  }
})

test('a damaged note of terms makes no other record a lead record', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, ['one'])
  data.values.set(keys.entry(index), data.deleted.get(keys.entry(index))!).set(keys.terms, encodeIndexes([1, index]))
  const log = replica(data, 'b')
  await catchUp(log)
  t.deepEqual(
    log.position.terms.map((lead) => lead.index),
    [1]
  )
})

test('a value that is too short for a record shows a gap too', async (t) => {
  const { data } = await newLog()
  data.values.set(keys.entry(9), Buffer.of(1))
  await t.throwsAsync(catchUp(searching(data)), gapAt(3))
})

test('only a start follows the hint, so a replica never goes back to an older snapshot', async (t) => {
  const { data, leader } = await newLog()
  const index = await write(leader, ['one'])
  const log = replica(data, 'b')
  await catchUp(log)
  await saveSnapshot(leader, index, 1, chunksOf(leader))
  await trim(leader)
  log.machine.load = () => t.fail('it loads the snapshot')
  await catchUp(log)
  t.like(log.position, { manifest: 1, needsRepair: false })
})
