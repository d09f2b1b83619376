// Group commit in etcd: simultaneous writes of several lanes share a request, but each has its own outcome.
import { status } from '@grpc/grpc-js'
import test, { type ExecutionContext } from 'ava'
import { StorageError } from '../../../../tc-core/storage/common/port.ts'
import { TestClock } from '../../../support/clock.ts'
import { replaceGlobalClock } from '../../../support/global-clock.ts'
import { cluster, holding, open, reached } from './server.ts'

// The engine gives a member a second to answer. On this clock, a busy machine makes no member late.
const clock = TestClock.automatic(5)
test.after.always(replaceGlobalClock(clock))

const bytes = (text: string) => Buffer.from(text)
const failure = { instanceOf: StorageError }

/** A write that is held in flight, and behind it one write on each of the given number of lanes. */
async function heldUp(t: ExecutionContext, lanes: number, value = bytes('v')) {
  const { data, url } = await cluster(t, 1)
  const storage = await open(t, url)
  const gate = holding(data, ({ keys }) => keys[0] === 'first')
  const first = storage.lane('first').setIfAbsent('first', value)
  await reached(data, 1)
  const writes = Array.from({ length: lanes }, (_, i) => storage.lane(`${i}`).setIfAbsent(`k${i}`, value))
  return { data, storage, gate, first, writes }
}

test.serial('simultaneous writes of several lanes are one transaction, each with its own outcome', async (t) => {
  const { data, gate, first, writes } = await heldUp(t, 8)
  data.values.set('k3', bytes('of another'))
  t.is(data.calls.length, 1)
  gate.end()
  t.true(await first)
  t.deepEqual(
    await Promise.all(writes),
    writes.map((_, i) => i !== 3)
  )
  t.is(data.calls.length, 2)
  t.deepEqual(data.values.get('k3'), bytes('of another'))
  t.deepEqual(data.values.get('k7'), bytes('v'))
})

test.serial('writes of two lanes to the same key are two transactions, and only the first succeeds', async (t) => {
  const { data, storage, gate, writes } = await heldUp(t, 2)
  const second = storage.lane('x').setIfAbsent('k0', bytes('late'))
  gate.end()
  t.deepEqual(await Promise.all([...writes, second]), [true, true, false])
  t.deepEqual(
    data.calls.map(({ keys }) => keys.length),
    [1, 2, 1]
  )
})

test.serial('a full etcd also refuses grouped writes', async (t) => {
  const { data, gate, first, writes } = await heldUp(t, 8)
  data.isFull = true
  gate.end()
  for (const write of [first, ...writes]) await t.throwsAsync(write, { ...failure, message: /its database is full/ })
  t.is(data.calls.length, 2)
})

test.serial('a group that is refused for overload is not repeated in parts', async (t) => {
  const { data, gate, first, writes } = await heldUp(t, 8)
  const { fate } = data
  data.fate = (call) =>
    call.keys.includes('k0') ? { code: status.RESOURCE_EXHAUSTED, text: 'etcdserver: too many requests' } : fate(call)
  gate.letGo()
  t.true(await first)
  for (const write of writes) await t.throwsAsync(write, { ...failure, message: /too many requests/ })
  t.is(data.calls.length, 2)
})

test.serial("a group stays within etcd's limits for operations and bytes", async (t) => {
  const many = await heldUp(t, 100)
  many.gate.end()
  t.true((await Promise.all(many.writes)).every((held) => held))
  t.deepEqual(
    many.data.calls.map(({ keys }) => keys.length),
    [1, 64, 36]
  )
  const large = await heldUp(t, 4, Buffer.alloc(700_000, 1))
  large.gate.end()
  t.true((await Promise.all(large.writes)).every((held) => held))
  t.deepEqual(
    large.data.calls.map(({ keys }) => keys.length),
    [1, 2, 2]
  )
})

test.serial('if the answer to a group is lost, all its writes fail, and it is not repeated', async (t) => {
  const { data, gate, first, writes } = await heldUp(t, 3)
  const { fate } = data
  data.fate = (call) => (call.keys[0] === 'k0' ? 'lost' : fate(call))
  gate.letGo()
  t.true(await first)
  for (const write of writes) await t.throwsAsync(write, { ...failure, message: /the answer is lost/ })
  t.is(data.calls.length, 2)
})

test.serial('a group that etcd refuses is repeated in parts, so that only the faulty write fails', async (t) => {
  const { data, gate, first, writes } = await heldUp(t, 3)
  const { fate } = data
  const refused = { code: status.INVALID_ARGUMENT, text: 'etcdserver: request is too large' }
  data.fate = (call) => (call.keys.includes('k1') ? refused : fate(call))
  gate.letGo()
  t.true(await first)
  t.true(await writes[0])
  await t.throwsAsync(writes[1]!, { ...failure, message: /--max-request-bytes/ })
  t.true(await writes[2])
})
