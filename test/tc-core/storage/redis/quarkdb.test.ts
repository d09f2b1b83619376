// The Redis engine on the stand-in of QuarkDB: the cases that a real group passes too, and faults at exact moments.
import test, { type ExecutionContext } from 'ava'
import { StorageError } from '../../../../tc-core/storage/common/port.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { silentServer } from '../../../support/ports.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { bytes, once, open, slot, start } from './harness.ts'
import { declareCases, membersOf } from './quarkdb-cases.ts'
import { QuarkDbStandIn, startStandIn } from './quarkdb-stand-in.ts'

declareCases(test, slowTest, startStandIn)

async function connected(t: ExecutionContext) {
  const store = await QuarkDbStandIn.startFor(t)
  const storage = await open(t, `redis://${store.hosts}`)
  const lane = storage.lane('0')
  await lane.getMany(['k'])
  store.seen.length = 0
  return { store, storage, lane }
}

/** The number of commands between each MULTI and its EXEC. */
function batchesOf({ seen }: QuarkDbStandIn): number[] {
  const names = seen.map(({ name }) => name)
  return names.flatMap((name, i) => (name === 'EXEC' ? [i - names.lastIndexOf('MULTI', i) - 1] : []))
}

for (const keys of [['k'], ['k', 'j']])
  test(`${keys.length} writes in flight that get MOVED are rejected, and not sent again`, async (t) => {
    const { store, lane } = await connected(t)
    store.leader = 2
    once(store, keys.length > 1 ? 'EXEC' : 'HSETNX', { apply: true, line: `-MOVED 0 ${store.name(2)}` })
    const writes = keys.map((key) => t.throwsAsync(lane.setIfAbsent(key, bytes('v')), { message: /MOVED/ }))
    t.deepEqual(await lane.get('k'), bytes('v'))
    await Promise.all(writes)
    t.is(store.count('HSETNX'), keys.length)
    t.false(store.seen.some(({ node }) => node === 1))
  })

test('after MOVED, the log knows that its write was retried, also if the first attempt has left no value', async (t) => {
  const { store, lane } = await connected(t)
  store.leader = 1
  t.deepEqual(await slot(lane, 'k', 'v'), { kind: 'written', wasRetried: true })
})

test('calls wait during an election, and no write goes to a member that does not lead', async (t) => {
  const store = await QuarkDbStandIn.startFor(t)
  store.leader = null
  const lane = (await open(t, `redis://${store.hosts}`)).lane('0')
  const written = slot(lane, 'k', 'v')
  await eventually(() => store.count('HLEN') > 3)
  store.leader = 2
  t.deepEqual(await written, { kind: 'written', wasRetried: false })
  t.is(store.count('HSETNX'), 1)
})

test('two batches with writes go out at once, and later calls gather behind them in their order', async (t) => {
  const { store, lane } = await connected(t)
  const flush = Promise.withResolvers<null>()
  store.fault = ({ name }) => (name === 'HSET' ? flush.promise : null)
  const calls: Promise<unknown>[] = []
  for (const value of ['read', '1', 'read', '2', '3', 'read', '4', 'read']) {
    calls.push(value === 'read' ? lane.get('k').then(String) : lane.set('k', bytes(value)))
    await turns(3)
  }
  flush.resolve(null)
  t.deepEqual((await Promise.all(calls)).filter(Boolean), ['null', '1', '3', '4'])
  t.deepEqual(batchesOf(store), [4])
  t.is(store.entries, 3)
})

test('a batch is limited in commands and in bytes', async (t) => {
  const { store, lane } = await connected(t)
  const keys = Array.from({ length: 8 }, (_, i) => `k${i}`)
  const write = () => lane.set('k', bytes('v'))
  await Promise.all([write(), write(), ...Array.from({ length: 20 }, () => lane.getMany(keys))])
  await Promise.all(keys.slice(0, 5).map((key) => lane.set(key, Buffer.alloc(2 ** 19))))
  t.deepEqual(batchesOf(store), [2 + 16 * 8, 2, 2])
})

test('a broken connection rejects the writes that were sent and those that waited, and repeats the reads', async (t) => {
  const { store, lane } = await connected(t)
  const flush = Promise.withResolvers<{ line: null; close: true }>()
  store.fault = ({ name }) => (name === 'HSET' ? flush.promise : null)
  const calls: Promise<unknown>[] = []
  for (const key of ['a', 'b', 'c']) {
    calls.push(
      lane.set(key, bytes('v')).catch(({ name }) => name),
      lane.get(key)
    )
    await turns(3)
  }
  await eventually(() => store.count('HSET') > 0)
  store.fault = () => null
  flush.resolve({ line: null, close: true })
  t.deepEqual(await Promise.all(calls), ['StorageError', null, 'StorageError', null, 'StorageError', null])
  t.is(store.entries, 0)
})

test('an error inside a batch, or a reply of another shape, confirms no write', async (t) => {
  const { store, lane } = await connected(t)
  const lines = {
    '*2\r\n:1\r\n-ERR WRONGTYPE': /WRONGTYPE/,
    '*0': /cannot be understood/,
    '+OK': /cannot be understood/
  }
  for (const [line, message] of Object.entries(lines)) {
    once(store, 'EXEC', { line })
    const write = (key: string) => t.throwsAsync(lane.set(key, bytes('v')), { instanceOf: StorageError, message })
    await Promise.all([write('a'), write('b')])
  }
})

test('members: a replaced leader, one that is cut off or far behind, an observer, and no leader', async (t) => {
  const { store, storage } = await connected(t)
  const shown = async (...reports: (typeof store.reports)[number][]) => {
    store.reports.splice(0, 3, ...reports)
    return (await membersOf(storage)).map(({ role, lag, trouble }) => `${role} ${lag} ${trouble}`)
  }
  const cutOff = { TERM: 2, STATUS: 'LEADER', [`REPLICA ${store.name(0)}`]: '| OFFLINE' }
  t.deepEqual(await shown({}, cutOff, {}), [
    'follower 0 its leader cannot reach it',
    'leader 0 null',
    'follower 0 null'
  ])
  const applied = (index: number) => ({ 'COMMIT-INDEX': index, 'LAST-APPLIED': index })
  t.deepEqual(await shown(applied(30_001), applied(1), applied(0)), [
    'leader 0 null',
    'follower 30000 null',
    'follower 30001 it is 30001 entries behind'
  ])
  const changed = { 'MEMBERSHIP-EPOCH': 5, NODES: `${store.name(0)},${store.name(1)}`, OBSERVERS: store.name(2) }
  const waiting = { 'MEMBERSHIP-EPOCH': 9, NODES: '#!^NULL-HOSTNAME^!#:0', LEADER: '' }
  t.deepEqual(await shown({}, changed, waiting), ['leader 0 null', 'follower 0 null', 'learner 0 it has no leader'])
  await store.stop()
  t.deepEqual(
    (await membersOf(storage)).map(({ role }) => role),
    ['unknown', 'unknown', 'learner']
  )
})

test('a member whose name cannot be reached from here is asked at its address in the URL', async (t) => {
  const { store, storage } = await connected(t)
  const name = await silentServer(t)
  const NODES = [store.name(0), store.name(1), name].join()
  store.reports.splice(0, 3, { NODES }, { NODES }, { NODES, MYSELF: name })
  const members = await membersOf(storage)
  t.is(members.length, 3)
  t.like(members[2], { name, address: store.name(2), role: 'follower', trouble: null })
})

test('a standalone server is unsafe, because it has no journal to flush', async (t) => {
  const store = await QuarkDbStandIn.startFor(t)
  const line = '-ERR raft not enabled, RAFT-INFO is unavailable, try quarkdb-info for general information'
  store.fault = ({ name }) => (name === 'RAFT-INFO' ? { line } : null)
  const [member, ...others] = await membersOf(await open(t, `redis://${store.name(0)}`))
  t.like(member, { role: 'leader', trouble: null })
  t.regex(member!.unsafe!.join(), /use redis.mode raft/)
  t.deepEqual(others, [])
})

test('only a store that does not know CLUSTER is asked whether it is QuarkDB', async (t) => {
  const store = await start(t)
  once(store, 'CLUSTER', { line: '-ERR This instance has cluster support disabled' })
  await open(t, `redis://${store.hosts}`)
  t.is(store.count('QUARKDB-VERSION'), 0)
  once(store, 'QUARKDB-VERSION', { line: '+OK' })
  t.is((await open(t, `redis://${store.hosts}`)).profile.firstKey, null)
  t.is(store.count('QUARKDB-VERSION'), 1)
})
