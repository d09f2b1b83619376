// The Redis engine against a fake cluster: the conformance suite while the leader moves, and each known fault of such stores.
import test from 'ava'
import { StorageError, StoreUnavailable, ValueTooLarge } from '../../../../tc-core/storage/common/port.ts'
import { CHECKS } from '../../../../tc-core/storage/conformance.ts'
import { interpretError } from '../../../../tc-core/storage/redis/replies.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../../core/random.ts'
import { bytes, laneTo, once, open, slot, start } from './harness.ts'
import type { Fault } from './stand-in.ts'

const REFUSALS: Record<string, (address: string) => string> = {
  'MOVED with a slot': (address) => `-MOVED 0 ${address}`,
  'MOVED without': (address) => `-MOVED ${address}`,
  'MOVED without a host': (address) => `-MOVED 0 :${address.split(':')[1]}`,
  TRY: (address) => `-TRY ${address}`,
  'TRY behind ERR': (address) => `-ERR TRY ${address}`,
  CLUSTERDOWN: () => '-CLUSTERDOWN No raft leader',
  'CLUSTERDOWN of uhaha': () => '-CLUSTERDOWN node is not the leader',
  NOCLUSTER: () => '-NOCLUSTER No Raft Cluster',
  LOADING: () => '-LOADING Redis is loading the dataset in memory',
  READONLY: () => "-READONLY You can't write against a read only replica.",
  'not leader': () => '-ERR not leader',
  'not cluster leader': () => '-not cluster leader, cannot carry out command',
  'not leader on the node': () => '-ERR_CLUSTER_CHANGED: partition ns-1 is not leader on the node'
}

for (const check of CHECKS) {
  test(`conformance while the leader moves: ${check.name}`, async (t) => {
    const cluster = await start(t)
    const forms = Object.values(REFUSALS)
    let taken = 0
    let moves = 0
    cluster.fault = ({ node, name }) => {
      if (node === cluster.leader && name !== 'PING' && name !== 'CLUSTER' && ++taken % 13 === 0) {
        cluster.leader = (node + 1) % 3
        moves++
      }
      return null
    }
    cluster.refusal = () => forms[moves % forms.length]!(cluster.name(cluster.leader!))
    await t.notThrowsAsync(
      check.run(
        () => open(t, `redis://${cluster.hosts}`),
        (name) => `{check}:${name}`
      )
    )
  })
}

for (const [form, refusal] of Object.entries(REFUSALS)) {
  test(`a redirected write reaches the leader and is executed once: ${form}`, async (t) => {
    const cluster = await start(t)
    cluster.leader = 2
    cluster.refusal = () => refusal(cluster.name(2))
    const lane = await laneTo(t, cluster)
    t.true(await lane.setIfAbsent('k', bytes('v')))
    t.is((await lane.get('k'))?.toString(), 'v')
    const asked = cluster.seen.filter(({ name }) => name === 'SETNX').map(({ node }) => node)
    t.deepEqual(asked, /MOVED|TRY/.test(form) ? [0, 2] : [0, 1, 2])
  })
}

test('the leader in CLUSTER SLOTS is used from the first call on', async (t) => {
  const cluster = await start(t, { slots: true })
  cluster.leader = 2
  t.true(await (await laneTo(t, cluster)).setIfAbsent('k', bytes('v')))
  t.true(cluster.seen.filter(({ name }) => name === 'SETNX').every(({ node }) => node === 2))
})

test('the leader in a refusal: without a host it is the same host, and brackets are removed', (t) => {
  const leader = (text: string) => {
    const verdict = interpretError(text, 'asked:1')
    return verdict.done === 'no' ? verdict.leader : undefined
  }
  t.is(leader('MOVED 7 :2'), 'asked:2')
  t.is(leader('MOVED 7 [::1]:2'), '::1:2')
  t.is(leader('TRY kv-2.example:2'), 'kv-2.example:2')
  t.is(leader('CLUSTERDOWN MOVED soon'), null)
  t.is(leader('TRYAGAIN Multiple keys request during rehashing of slot'), undefined)
  t.is(leader('OOM command not allowed'), undefined)
})

for (const said of [
  'TIMEOUT not committed yet',
  'CLUSTERDOWN leadership lost while committing log',
  'CLUSTERDOWN raft is already shutdown',
  'ERR something else'
]) {
  test(`a write that may have been executed is not repeated but rejects: ${said}`, async (t) => {
    const cluster = await start(t)
    once(cluster, 'SETNX', { apply: true, line: `-${said}` })
    const lane = await laneTo(t, cluster)
    const error = await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), { instanceOf: StorageError })
    t.is(error?.message, `${cluster.name(0)}: ${said}`)
    t.is(cluster.count('SETNX'), 1)
    t.like(await slot(lane, 'k', 'v'), { kind: 'written' })
  })
}

test('without permission for CLUSTER SLOTS, a node is not taken for the only copy', async (t) => {
  const cluster = await start(t, { nodes: 1 })
  t.true((await open(t, `redis://${cluster.hosts}`)).profile.linearizableReads)
  once(cluster, 'CLUSTER', { line: "-NOPERM this user has no permissions to run the 'cluster|slots' command" })
  t.false((await open(t, `redis://${cluster.hosts}`)).profile.linearizableReads)
})

test('opening waits for a node with too many clients, but not after a wrong password or missing rights', async (t) => {
  const cluster = await start(t, { password: 'right' })
  const login = `redis://:right@${cluster.hosts}`
  once(cluster, 'AUTH', { line: '-ERR max number of clients reached', close: true })
  t.true(await (await open(t, login)).lane('0').setIfAbsent('k', bytes('v')))
  const full = await t.throwsAsync(() => {
    cluster.fault = ({ name }) => (name === 'AUTH' ? { line: '-ERR max number of clients reached', close: true } : null)
    return open(t, login, { openMs: 50 })
  })
  t.true(full?.cause instanceof StoreUnavailable)
  cluster.fault = () => null
  const refused = await t.throwsAsync(open(t, `redis://:wrong@${cluster.hosts}`), { message: /WRONGPASS/ })
  t.false(refused?.cause instanceof StoreUnavailable)
  once(cluster, 'PING', { line: "-NOPERM this user has no permissions to run the 'ping' command" })
  const barred = await t.throwsAsync(open(t, login), { message: /NOPERM/ })
  t.false(barred?.cause instanceof StoreUnavailable)
})

test('a value above the limit of this server is distinguished from an outage', async (t) => {
  const cluster = await start(t)
  once(cluster, 'SETNX', { line: '-ERR Protocol error: invalid bulk length', close: true })
  const lane = await laneTo(t, cluster)
  await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), { instanceOf: ValueTooLarge })
  t.is(cluster.count('SETNX'), 1)
})

test('if the connection closes after a write was executed, its outcome is unknown, and a repetition settles it', async (t) => {
  const cluster = await start(t)
  once(cluster, 'SETNX', { apply: true, line: null, close: true })
  const lane = await laneTo(t, cluster)
  await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), { instanceOf: StorageError, message: /closed/i })
  t.is(cluster.count('SETNX'), 1)
  t.true(cluster.values.has('k'))
  t.like(await slot(lane, 'k', 'v'), { kind: 'written' })
  t.deepEqual(await slot(lane, 'k', 'w'), { kind: 'taken', bytes: bytes('v') })
})

test('if MOVED hides an executed write, the repetition finds the key taken and recognizes its own value', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster)
  const moved = () => {
    cluster.leader = 1
    once(cluster, 'SETNX', { apply: true, line: `-MOVED 0 ${cluster.name(1)}` })
  }
  moved()
  t.false(await lane.setIfAbsent('k', bytes('v')))
  cluster.leader = 0
  await lane.get('k')
  moved()
  t.like(await slot(lane, 'l', 'v'), { kind: 'written' })
})

test('reads are repeated until one is answered', async (t) => {
  const cluster = await start(t)
  const faults = [
    { line: '-TIMEOUT no quorum for read' },
    { line: '-whatever' },
    { line: null, close: true },
    { line: null }
  ]
  cluster.values.set('k', bytes('v'))
  const lane = await laneTo(t, cluster, { commandMs: 200 })
  cluster.fault = ({ name, node }) => (name === 'GET' && node === cluster.leader ? faults.shift() : null)
  t.is((await lane.get('k'))?.toString(), 'v')
  t.is(faults.length, 0)
})

test('calls that wait during an election are executed by the new leader', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster)
  t.true(await lane.setIfAbsent('a', bytes('v')))
  cluster.leader = null
  let refused = 0
  cluster.fault = () => {
    if (++refused === 12) cluster.leader = 1
    return null
  }
  t.true(await lane.setIfAbsent('b', bytes('v')))
  await cluster.down(1)
  cluster.leader = 2
  await t.throwsAsync(lane.setIfAbsent('c', bytes('v')), { instanceOf: StorageError })
  t.like(await slot(lane, 'c', 'v'), { kind: 'written' })
})

test('an old leader returns stale reads, so reads count as linearizable only for a single copy or if the user says so', async (t) => {
  const cluster = await start(t)
  const reader = await open(t, `redis://${cluster.hosts}`)
  cluster.nodes[0]!.stale = new Map()
  cluster.leader = 1
  const writer = (await open(t, `redis://${cluster.name(1)},${cluster.name(2)}`)).lane('0')
  t.true(await writer.setIfAbsent('k', bytes('v')))
  t.is(await reader.lane('0').get('k'), null) // confirmed, but not visible
  t.false(reader.profile.linearizableReads)
  t.true((await open(t, `redis://${cluster.hosts}?reads=linearizable`)).profile.linearizableReads)
  t.true((await open(t, `redis://${cluster.name(1)}`)).profile.linearizableReads)
  t.false((await open(t, `redis://${cluster.name(1)}?reads=stale`)).profile.linearizableReads)
  const answers = await start(t, { slots: true })
  t.false((await open(t, `redis://${answers.name(0)}`)).profile.linearizableReads) // one node of a cluster
})

test('a deleted key that reappears can be read, and counts as existing', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster)
  await lane.set('e:5', bytes('old'))
  const before = new Map(cluster.values)
  await lane.delete(['e:5'])
  t.is(await lane.get('e:5'), null)
  cluster.values = before // the next leader restored a snapshot and kept the deleted keys
  cluster.leader = 1
  t.is((await lane.get('e:5'))?.toString(), 'old')
  t.deepEqual(await slot(lane, 'e:5', 'new'), { kind: 'taken', bytes: bytes('old') })
})

test('reads and deletes of many keys are split, and the returned number of deleted keys is ignored', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster)
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
  for (const key of keys) await lane.set(key, bytes(key))
  const values = await lane.getMany([...keys, 'absent'])
  t.deepEqual(
    values.map((value) => value?.toString()),
    [...keys, undefined]
  )
  t.deepEqual(
    cluster.seen.filter(({ name }) => name === 'MGET').map(({ args }) => args.length),
    [8, 8, 5]
  )
  const many = Array.from({ length: 300 }, (_, i) => `k${i}`)
  t.is(await lane.delete(many), undefined)
  t.is(cluster.values.size, 0)
  t.true(cluster.seen.every(({ args }) => args.length <= 128))
})

test('a reply of an unexpected type is an error, not a value', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster)
  for (const [name, line, call] of [
    ['SETNX', '+OK', () => lane.setIfAbsent('k', bytes('v'))],
    ['GET', ':5', () => lane.get('k')],
    ['MGET', '*1\r\n$1\r\nv', () => lane.getMany(['a', 'b'])],
    ['MGET', '*1\r\n-WRONGTYPE', () => lane.getMany(['a'])]
  ] as const) {
    once(cluster, name, { line })
    await t.throwsAsync(call(), { instanceOf: StorageError, message: /cannot be understood/ }, line)
  }
})

for (const seed of [1, 2, 3]) {
  slowTest(
    `under random faults, every index has one writer, which knows it, and all read the same value; seed ${seed}`,
    async (t) => {
      const r = random(seed)
      const cluster = await start(t)
      const faults: (() => Fault | null)[] = [
        () => ({ apply: true, line: null, close: true }),
        () => ({ line: null, close: true }),
        () => ({ apply: true, line: `-MOVED 0 ${cluster.name((cluster.leader = r.below(3)))}` }),
        () => ({ apply: true, line: '-TIMEOUT not committed yet' }),
        () => ({ line: '-TIMEOUT not committed yet' }),
        () => (r.next() < 0.1 ? { apply: true, line: null } : null), // no answer
        () => {
          cluster.leader = r.pick([null, 0, 1, 2])
          return null
        }
      ]
      cluster.fault = ({ node, name }) => {
        if (name === 'PING' || name === 'CLUSTER') return null
        if (cluster.leader === null && r.next() < 0.3) cluster.leader = r.below(3)
        return node === cluster.leader && r.next() < 0.15 ? r.pick(faults)() : null
      }
      const writers = await Promise.all(Array.from({ length: 4 }, () => laneTo(t, cluster, { commandMs: 100 })))
      const indexes = Array.from({ length: 40 }, (_, i) => `e:${i}`)
      const outcomes = await Promise.all(
        writers.map(async (lane, w) => {
          const of = new Map<string, string>()
          for (const key of [...indexes.slice(w * 10), ...indexes.slice(0, w * 10)]) {
            const outcome = await slot(lane, key, `written by ${w}`)
            of.set(key, outcome.kind === 'taken' ? outcome.bytes.toString() : `${outcome.kind} by ${w}`)
          }
          return of
        })
      )
      for (const key of indexes) {
        for (const of of outcomes) t.is(of.get(key), cluster.values.get(key)?.toString(), key)
      }
      t.true(new Set([...cluster.values.values()].map(String)).size > 1)
    }
  )
}
