// The rule `late-copy`: the first attempt of a retried write comes back after a loss, and must not hide that loss.
import test from 'ava'
import { Appender } from '../../../tc-core/replication/append.ts'
import { saveSnapshot } from '../../../tc-core/replication/barrier.ts'
import { claim } from '../../../tc-core/replication/claim.ts'
import { RecordKind } from '../../../tc-core/replication/record.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { StorageError, type StoreProfile } from '../../../tc-core/storage/common/port.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { chunksOf, keys } from './replicas.ts'
import { watched } from './watched.ts'

const GIVES_UP = { instanceOf: Abandoned }

/** A leader after some appends. The first attempt of a write to a key in `failing` has an unknown outcome. */
async function leading(profile: Partial<StoreProfile> = {}) {
  const data = new MemoryData()
  const log = Object.assign(watched(data, 'a', profile), { onTrouble() {} })
  const failing = new Set<string>()
  const before = new Map<string, () => void>()
  const calls: string[] = []
  for (const name of ['setIfAbsent', 'set', 'get', 'getMany'] as const) {
    const call = log.lane[name].bind(log.lane) as (...args: any[]) => Promise<any>
    log.lane[name] = async (key: any, ...rest: unknown[]) => {
      calls.push(name === 'getMany' ? `${key.length} keys` : name)
      if (!name.startsWith('set')) return call(key)
      if (failing.delete(key)) throw new StorageError('no answer')
      before.get(key)?.()
      return call(key, ...rest)
    }
  }
  await claim(log)
  const appender = new Appender(log, () => {})
  const append = (isRetried = false) => {
    if (isRetried) failing.add(keys.entry(appender.next))
    log.history.push('text')
    return appender.append(RecordKind.Data, Buffer.from('text'))
  }
  for (let n = 0; n < 8; n++) await append()
  const save = () => saveSnapshot(log, log.position.index, log.position.term, chunksOf(log))
  return { values: data.values, log, failing, before, calls, append, save }
}

test('only the append after a retried one costs a further call', async (t) => {
  const { calls, append } = await leading()
  calls.length = 0
  for (const isRetried of [false, true, false, false]) await append(isRetried)
  t.deepEqual(calls, ['setIfAbsent', 'setIfAbsent', 'setIfAbsent', 'setIfAbsent', '2 keys', 'setIfAbsent'])
})

test('a store with atomic anchors needs no check', async (t) => {
  const { calls, append } = await leading({ atomicAnchors: true })
  await append(true)
  calls.length = 0
  await append()
  t.deepEqual(calls, ['setIfAbsent'])
})

for (const [retried, lostBack] of [
  [1, 1],
  [9, 9],
  [9, 4],
  [40, 40]
] as const)
  test(`after ${retried} retried records, a leader misses the one ${lostBack} before its last`, async (t) => {
    const { values, log, append } = await leading()
    for (let n = 0; n < retried; n++) await append(true)
    const lost = keys.entry(log.position.index - lostBack)
    values.delete(lost)
    await t.throwsAsync(append(), GIVES_UP)
    t.deepEqual(log.losses, [lost])
  })

test('limit: the check after a long run of retried records is one read', async (t) => {
  const { calls, append } = await leading()
  for (let n = 0; n < 100; n++) await append(true)
  calls.length = 0
  await append()
  t.deepEqual(calls, ['setIfAbsent', '31 keys'])
})

test('an append that was sent before its predecessor failed is checked too', async (t) => {
  const { values, log, before, append } = await leading()
  const { index } = log.position
  let attempts = 0
  before.set(
    keys.entry(index + 2),
    () => values.has(keys.entry(index + 1)) && ++attempts && values.delete(keys.entry(index))
  )
  const [first, second] = [append(true), append()]
  await first
  await t.throwsAsync(second, GIVES_UP)
  t.deepEqual([log.losses, attempts], [[keys.entry(index)], 1])
})

for (const place of ['second', 'last'])
  test(`a snapshot is not finished if its ${place} chunk has come back alone`, async (t) => {
    const { values, log, failing, before, save } = await leading()
    const chunk = (n: number) => keys.chunk(log.position.index, n)
    const retried = place === 'second' ? 1 : Math.ceil(JSON.stringify(log.history).length / 4) - 1
    failing.add(chunk(retried))
    before.set(place === 'second' ? chunk(2) : keys.manifest(1), () => values.delete(chunk(retried - 1)))
    await t.throwsAsync(save(), GIVES_UP)
    t.deepEqual(log.losses, [chunk(retried - 1)])
  })

test('limit: the checks of a chunk do not grow with the retried chunks before it', async (t) => {
  const { log, failing, calls, before, save } = await leading()
  for (let n = 0; n < 100; n++) failing.add(keys.chunk(log.position.index, n))
  before.set(keys.manifest(1), () => (calls.length = 0))
  await save()
  t.true(log.position.chunks > 10)
  t.is(calls.length, 6)
})

test('a leader notices that its retried manifest has come back without the chunks', async (t) => {
  const { values, log, failing, append, save } = await leading()
  failing.add(keys.manifest(1))
  await save()
  const lost = keys.chunk(log.position.snapshot, log.position.chunks - 1)
  values.delete(lost)
  await t.throwsAsync(append(), GIVES_UP)
  t.deepEqual(log.losses, [lost])
})
