// The cluster log: nodes that join at the same time over a failing store end with the same state, and no join is lost or duplicated.

import test from 'ava'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { ClusterLog } from '../../../../tc-core/cluster/metadata/cluster-log.ts'
import { NodeJoined, NodeLeft, writeClusterEffects } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { join, leave } from '../../../../tc-core/cluster/metadata/placement.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { Abandoned } from '../../../../tc-core/replication/slot.ts'
import type { Lane, Storage, StorageError } from '../../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { type Faults, openFaultyMemory } from '../../../support/faulty-memory.ts'
import { storeWith } from '../../../support/profile.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { controlled } from '../../../support/storage.ts'
import { type Random, random } from '../../core/random.ts'

const keys = new Keys('test', 'meta')
const rules = { fragments: 4, lockParts: 1, replicas: 3 }
const member = (name: string) => ({ name, link: `${name}:9091`, http: `${name}:7191` })

function metaLog(
  storage: Storage,
  node: string,
  more: { abandoned?: () => boolean; troubles?: string[] } = {}
): ClusterLog {
  return new ClusterLog({
    lane: storage.lane(node),
    storage: storeWith({ firstKey: storage.profile.firstKey }),
    cluster: 'test',
    node,
    writer: BigInt(node.charCodeAt(1)),
    now: () => 0,
    sleep: () => turns(1),
    onTrouble: (error: StorageError | null) => void (error && more.troubles?.push(error.message)),
    abandoned: more.abandoned ?? (() => false)
  })
}

/** A store that randomly loses, delays and misreports operations. */
function unreliable(r: Random): Faults {
  return {
    delay: () => r.below(6),
    fate: ({ kind }) => {
      const fate = r.next()
      if (kind === 'get' || kind === 'getMany') return fate < 0.1 ? 'error-lost' : 'ok'
      return fate < 0.15 ? 'error-applied' : fate < 0.3 ? 'error-lost' : fate < 0.4 ? 'error-late' : 'ok'
    },
    lateness: () => r.below(40),
    resurrects: () => false,
    sleep: turns
  }
}

function stateOf({ state: meta, version }: ClusterLog) {
  return { version, fragments: meta.fragments, members: [...meta.members], placement: [...meta.placement] }
}

slowTest(
  'nodes that join at the same time over a failing store: one state, one version, and every join once',
  async (t) => {
    for (let seed = 0; seed < 60; seed++) {
      const r = random(seed)
      const storage = openFaultyMemory(new MemoryData(), unreliable(r))
      const names = ['n1', 'n2', 'n3', 'n4', 'n5']
      const logs = names.map((name) => metaLog(storage, name))
      await Promise.all(logs.map((log, i) => log.change((meta) => join(meta, member(names[i]!), rules))))
      for (const [i, log] of logs.entries())
        t.true(log.state.members.has(names[i]!), `${seed}: a join is known to its node`)
      await Promise.all(logs.map((log) => log.readOn()))
      const [first, ...others] = logs.map(stateOf)
      for (const other of others) t.deepEqual(other, first)
      t.deepEqual(first!.members.map(([name]) => name).sort(), names)
      t.is(first!.version, names.length, `${seed}: one record a join`)
      t.is(first!.fragments, 4)
      t.true(first!.placement.every(([, nodes]) => nodes.length === 3))
    }
  }
)

test('a change that comes too late is decided again on the new state', async (t) => {
  const data = new MemoryData()
  const decided: number[] = []
  let other: Promise<void> | null = null
  const second = metaLog(openMemory(data), 'n2')
  const slow = controlled(data, {
    before: async (kind) => {
      if (kind !== 'setIfAbsent' || other) return
      other = second.change((meta) => join(meta, member('n2'), rules))
      await other
    }
  })
  const first = metaLog(slow, 'n1')
  await first.change((meta) => {
    decided.push(meta.members.size)
    return join(meta, member('n1'), rules)
  })
  t.deepEqual(decided, [0, 1])
  t.deepEqual([...first.state.members.keys()], ['n2', 'n1'])
})

test('a reading finds everything written before the call, even if another reading in progress has missed it', async (t) => {
  const data = new MemoryData()
  const storage = openMemory(data)
  const inner = storage.lane('n1')
  const answers: (() => void)[] = []
  const lane: Lane = {
    ...inner,
    getMany: async (names) => {
      const values = names.map((name) => data.values.get(name) ?? null)
      await new Promise<void>((resolve) => answers.push(resolve))
      return values
    }
  }
  const log = metaLog({ ...storage, lane: () => lane }, 'n1')
  const [before] = [log.readOn()]
  await metaLog(storage, 'n2').change((meta) => join(meta, member('n2'), rules))
  const [after, too] = [log.readOn(), log.readOn()]
  answers.shift()!()
  await before
  t.is(log.version, 0)
  await eventually(() => answers.length > 0)
  answers.shift()!()
  await Promise.all([after, too])
  t.is(log.version, 1)
  t.deepEqual(answers, [], 'those that came together share a reading')
})

test('nothing is written when there are no effects', async (t) => {
  const data = new MemoryData()
  const log = metaLog(openMemory(data), 'n1')
  await log.change((meta) => leave(meta, 'nobody', rules))
  t.is(data.values.size, 0)
  t.is(log.version, 0)
})

test('more records than fit into one read are all read', async (t) => {
  const data = new MemoryData()
  const writer = metaLog(openMemory(data), 'n1')
  for (let i = 0; i < 100; i++) {
    await writer.change(() => [
      i % 2 ? { type: NodeLeft.code, name: 'n1' } : { type: NodeJoined.code, ...member('n1') }
    ])
  }
  const reader = metaLog(openMemory(data), 'n2')
  await reader.readOn()
  t.is(reader.version, 100)
  t.deepEqual(stateOf(reader), stateOf(writer))
  await writer.change((meta) => join(meta, member('n1'), rules))
  await reader.readOn()
  t.deepEqual(stateOf(reader), stateOf(writer))
})

test('an effect of a newer version and a damaged record give clear errors, and nothing after them is applied', async (t) => {
  const data = new MemoryData()
  const log = metaLog(openMemory(data), 'n1')
  await log.change((meta) => join(meta, member('n1'), rules))
  const w = new Writer(64)
  writeClusterEffects(w, [{ type: NodeLeft.code, name: 'n1' }])
  const payload = Buffer.concat([w.written, Buffer.from([99, 1, 2, 3])])
  const record = encodeRecord({ kind: RecordKind.Data, index: 2, term: 0, writer: 1n, node: 'n9', payload })
  data.values.set(keys.entry(2), record)
  for (let look = 0; look < 2; look++) {
    await t.throwsAsync(log.readOn(), { message: 'meta effect 99 is not known to this version' })
  }
  await t.throwsAsync(
    log.change(() => []),
    { message: /meta effect 99/ }
  )
  t.is(log.version, 1)
  t.true(log.state.members.has('n1'), 'nor anything of its record')
  record[record.length - 1]! ^= 1
  await t.throwsAsync(log.readOn(), { message: new RegExp(`the record at ${keys.entry(2).replace(/[{}]/g, '.')}`) })
})

test('a store that does not answer is waited for and reported, and a process that stops gives up', async (t) => {
  const data = new MemoryData()
  const faults: Faults = { ...unreliable(random(1)), fate: () => 'error-lost' }
  const broken = openFaultyMemory(data, faults)
  const troubles: string[] = []
  let stopped = false
  const log = metaLog(broken, 'n1', { abandoned: () => stopped, troubles })
  const joined = log.change((meta) => join(meta, member('n1'), rules))
  await eventually(() => troubles.length > 5)
  t.is(troubles[0], 'injected: error-lost')
  stopped = true
  await t.throwsAsync(joined, { instanceOf: Abandoned })
})
