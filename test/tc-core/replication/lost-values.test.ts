// Each way to use a log notices what its store has lost. The titles name the safety rules of docs/ARCHITECTURE.md.
import { crc32 } from 'node:zlib'
import test from 'ava'
import { isNextTaken } from '../../../tc-core/replication/anchor.ts'
import { saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { MAX_BATCH } from '../../../tc-core/replication/context.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { lacks } from '../../../tc-core/replication/log-end.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { chunksOf, keys, replica, snapshot, write } from './replicas.ts'
import { newLog, watched } from './watched.ts'

const GIVES_UP = { instanceOf: Abandoned }

/** A leader, and a replica that has read all its records up to `last`. */
async function following(linearizableReads = true) {
  const { data, leader } = await newLog()
  const last = await write(leader, ['one', 'two'])
  const log = watched(data, 'b', { linearizableReads })
  await catchUp(log)
  return { data, leader, last, log }
}

for (const use of [catchUp, isNextTaken, claim])
  test(`safety rule 6: ${use.name} reports that its last record is lost`, async (t) => {
    const { data, last, log } = await following()
    data.values.delete(keys.entry(last))
    await t.throwsAsync(use(log), GIVES_UP)
    t.deepEqual(log.losses, [keys.entry(last)])
  })

test('safety rule 6: if reads may be stale, a reader only waits while its last record is missing', async (t) => {
  const { data, leader, last, log } = await following(false)
  await write(leader, ['three'])
  data.values.delete(keys.entry(last))
  await catchUp(log)
  t.deepEqual([log.history, log.losses], [['one', 'two'], []])
  t.true(await isNextTaken(log))
})

test('safety rule 6: an idle leader takes stale reads neither for a loss nor for a failure', async (t) => {
  const { data, log } = await following(false)
  const before = new Map(data.values)
  const read = log.lane.getMany.bind(log.lane)
  let staleReads = 30
  log.lane.getMany = async (names) => (staleReads-- > 0 ? names.map(() => null) : read(names))
  const reports: unknown[] = []
  log.onTrouble = (error) => void (staleReads >= 0 && reports.push(error))
  t.false(await isNextTaken(log))
  t.deepEqual([log.losses, data.values], [[], before])
  t.deepEqual(reports, [null], 'further reports would clear the trouble of a failing append')
})

test('safety rule 6: an idle leader proves a loss even if a second failover takes its probe', async (t) => {
  const { data, last, log } = await following(false)
  data.values.delete(keys.entry(last))
  const set = log.lane.set.bind(log.lane)
  log.lane.set = async () => void (log.lane.set = set)
  let rounds = 0
  log.abandoned = () => log.losses.length > 0 || ++rounds > 50
  await t.throwsAsync(isNextTaken(log), GIVES_UP)
  t.deepEqual(log.losses, [keys.entry(last)])
})

test('safety rule 6: a claim proves a loss even if reads may be stale, and takes no stale read for one', async (t) => {
  for (const isBehind of [false, true]) {
    const { data, last, log } = await following(false)
    if (isBehind) log.lane.getMany = async (names) => names.map(() => null)
    else data.values.delete(keys.entry(last))
    await t.throwsAsync(claim(log), GIVES_UP)
    t.deepEqual(log.losses, isBehind ? [] : [keys.entry(last)])
  }
})

test('safety rule 6: the first append after a transfer notices a loss that a late write has hidden', async (t) => {
  const { data, leader, last, log } = await following()
  await appendTransfer(leader, log)
  await catchUp(log)
  data.values.delete(keys.entry(last))
  await t.throwsAsync(write(log, ['three']), GIVES_UP)
  t.deepEqual(log.losses, [keys.entry(last)])
})

test('safety rule 6: a claim notices a loss behind as many late writes as one read can check', async (t) => {
  const { data, leader, last, log } = await following()
  for (let n = 0; n < MAX_BATCH; n++) await write(leader, [`late ${n}`])
  await catchUp(log)
  t.is(log.position.index, last + MAX_BATCH)
  data.values.delete(keys.entry(last))
  await t.throwsAsync(claim(log), GIVES_UP)
  t.deepEqual(log.losses, [keys.entry(last)])
})

for (const part of ['manifest', 'last chunk'])
  test(`safety rule 6: a claim soon after a snapshot notices that its ${part} is lost`, async (t) => {
    const { data, leader, log } = await following()
    const index = await snapshot(leader, ['three'])
    await write(leader, ['four'])
    await catchUp(log)
    const key = part === 'manifest' ? keys.manifest(1) : keys.chunk(index, log.position.chunks - 1)
    data.values.delete(key)
    // The trim came later, so it is lost too.
    data.values.set(keys.entry(index), data.deleted.get(keys.entry(index))!)
    await t.throwsAsync(claim(log), GIVES_UP)
    t.deepEqual(log.losses, [key])
  })

for (const lost of ['its last record', 'the whole term'])
  test(`safety rule 6: a replica refuses the snapshot of a log that went on without ${lost}`, async (t) => {
    const { data, last, log } = await following()
    if (lost === 'the whole term') data.values.clear()
    else data.values.delete(keys.entry(last))
    const unaware = replica(data, 'c')
    await catchUp(unaware)
    await claim(unaware)
    await snapshot(unaware, ['three', 'four', 'five'])
    await t.throwsAsync(catchUp(log), { message: new RegExp(`lacks record ${last} of this node`) })
    t.deepEqual(log.losses, [keys.manifest(1)])
  })

test("safety rule 6: a log lacks a later index, a later term, and another term's record at its end", (t) => {
  const isLacking = (index: number, term: number) => lacks({ index: 5, term: 2 }, { index, term })
  t.deepEqual([isLacking(6, 2), isLacking(4, 3), isLacking(5, 1)], [true, true, true])
  t.deepEqual([isLacking(5, 2), isLacking(4, 2), isLacking(5, 0)], [false, false, false])
})

test('safety rule 1: a writer that finds a loss never deletes the record of another', async (t) => {
  const { data, leader, last, log } = await following()
  await write(leader, ['three'])
  data.values.delete(keys.entry(last))
  await t.throwsAsync(write(log, ['other']), GIVES_UP)
  t.true(data.values.has(keys.entry(last + 1)))
})

test('safety rules 1 and 2: an index that was written stays taken when it is trimmed', async (t) => {
  const { leader, last, log } = await following()
  await saveSnapshot(leader, last, 1, chunksOf(leader))
  await trim(leader)
  t.false(await isNextTaken(log))
  await write(leader, ['three'])
  t.true(await isNextTaken(log))
  await snapshot(leader, ['four'])
  t.true(await isNextTaken(log))
  await t.throwsAsync(write(log, ['other']), GIVES_UP)
  t.deepEqual(log.losses, [])
})

test('safety rule 3: a reader applies no record of a format that it does not know', async (t) => {
  const { data, leader, log } = await following()
  const bytes = data.values.get(keys.entry(await write(leader, ['three'])))!
  bytes[0] = 99
  bytes.writeUInt32BE(crc32(bytes.subarray(0, -4)), bytes.length - 4)
  await t.throwsAsync(catchUp(log), { message: /format 99 is not known/ })
  t.deepEqual(log.history, ['one', 'two'])
})
