// A gap in a log is told from its end, and a healthy log is never taken for one with a gap.

import test from 'ava'
import { claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { deleteMisplaced } from '../../../tc-core/replication/gaps.ts'
import { mendManifest } from '../../../tc-core/replication/known-snapshot.ts'
import { findLastAcrossGaps, findNext } from '../../../tc-core/replication/last-key.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { keys, readsAll, replica, snapshot, write } from './replicas.ts'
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
  await t.throwsAsync(catchUp(searching(data)), { message: /e:0+4 is damaged: it has replaced a missing record/ })
})

test('records with damaged keys keep no healthy replica from leading, and no append meets them', async (t) => {
  const { data, leader } = await newLog()
  await write(leader, texts(5))
  const log = searching(data)
  await catchUp(log)
  for (const key of [keys.entry(54), keys.entry(1_004).replace('1004', 'p004')])
    data.values.set(key, data.values.get(keys.entry(4))!)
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
