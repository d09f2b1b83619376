// Two coordinators without a cluster on one store: which one leads, what the other one reports, and when it leads again.

import test from 'ava'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { answerProbes } from '../../tc-core/replica/liveness-probe.ts'
import { claim } from '../../tc-core/replication/claim.ts'
import { type LogContext, startPosition } from '../../tc-core/replication/context.ts'
import { catchUp } from '../../tc-core/replication/follow.ts'
import { Keys } from '../../tc-core/replication/keys.ts'
import { MemoryData, openMemory } from '../../tc-core/storage/memory.ts'
import { type Storage, StorageError } from '../../tc-core/storage/port.ts'
import { GlobalStatus } from '../../tc-core/wire/codes.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'
import { controlled } from '../support/storage.ts'
import { TestCluster } from './cluster.ts'
import { NodeHarness } from './harness.ts'

const keys = new Keys('test', 0)

function node(t: TestContext, storage: Storage, fragments = 1): NodeHarness {
  const h = new NodeHarness({ storage, fragments })
  t.teardown(() => h.node.stop(0))
  return h
}

/** The store as one process sees it. After `die`, none of its operations reach the store. */
function mortal(data: MemoryData) {
  let isDead = false
  const storage = controlled(data, { before: () => (isDead ? new Promise<void>(() => {}) : undefined) })
  return { storage, die: () => void (isDead = true) }
}

const isDeposed = ({ node: { health } }: NodeHarness) =>
  !health.ok && /another process uses this store/.test(health.fragments[0]!.trouble ?? '')

/** A process of an earlier version that dies during its start or is idle: it takes the lead and answers no question. */
async function silentLeader(data: MemoryData, writer: bigint): Promise<void> {
  const log: LogContext = {
    lane: openMemory(data).lane('0'),
    keys,
    ...{ node: 'local', writer, window: 2, inflight: 1, position: startPosition() },
    machine: { apply: () => {}, load: () => ({ take: () => {}, end: () => {} }) },
    sleep: () => Promise.resolve(),
    onTrouble: () => {},
    abandoned: () => false
  }
  await catchUp(log)
  if (!(await claim(log))) throw new Error('the lead was not to be had')
}

test('an idle process that loses the lead reports that by itself, and leads again when the other one has died', async (t) => {
  const data = new MemoryData()
  const first = node(t, openMemory(data))
  await first.node.start()
  const xid = await first.begin()
  const { storage, die } = mortal(data)
  const second = node(t, storage)
  await second.node.start()
  const later = await second.begin()
  await eventually(() => isDeposed(first))
  t.is(first.node.health.fragments[0]!.role, 'stopped')
  await eventually(() => first.log.lines.some(({ level, text }) => level === 'error' && /another process/.test(text)))
  die()
  await eventually(() => first.node.health.ok, 'the first one leading again', 20_000)
  t.is(await first.status(xid), GlobalStatus.Begin)
  t.is(await first.status(later), GlobalStatus.Begin)
})

test('the other process keeps the lead while it is alive, even if it is idle', async (t) => {
  const data = new MemoryData()
  const [first, second] = [node(t, openMemory(data)), node(t, openMemory(data))]
  await first.node.start()
  await second.node.start()
  await eventually(() => isDeposed(first))
  const [term] = second.node.health.fragments.map((fragment) => fragment.term)
  const until = performance.now() + 12_000
  while (performance.now() < until) {
    await new Promise((resolve) => setTimeout(resolve, 100))
    if (first.node.health.ok || !second.node.health.ok) break
  }
  t.true(isDeposed(first))
  t.true(second.node.health.ok)
  t.is(second.node.health.fragments[0]!.term, term!)
})

test('a process of an earlier version without a sign of life is replaced; if it takes the lead again, it gets more time', async (t) => {
  const data = new MemoryData()
  const first = node(t, openMemory(data))
  await first.node.start()
  const waits: number[] = []
  for (const writer of [101n, 101n, 102n]) {
    await silentLeader(data, writer)
    await eventually(() => isDeposed(first))
    const since = performance.now()
    await eventually(() => first.node.health.ok, 'the lead coming back', 30_000)
    waits.push(performance.now() - since)
  }
  t.true(waits[1]! > waits[0]! + 3_000, `${waits}`)
  t.true(waits[2]! < waits[1]! - 3_000, `another process is given no longer than usual: ${waits}`)
})

test('an outage of the store does not prove that the other process is gone', async (t) => {
  const data = new MemoryData()
  let isAway = false
  const away = () => {
    if (isAway) throw new StorageError('away')
  }
  const [first, second] = [1, 2].map(() => node(t, controlled(data, { before: away }))) as [NodeHarness, NodeHarness]
  await first.node.start()
  await second.node.start()
  await eventually(() => isDeposed(first))
  isAway = true
  await new Promise((resolve) => setTimeout(resolve, 7_000))
  t.false(first.node.health.ok)
  t.false(second.node.health.ok, 'an idle leader notices that its store is away')
  isAway = false
  await eventually(() => second.node.health.ok)
  await eventually(() => isDeposed(first))
  await new Promise((resolve) => setTimeout(resolve, 3_000))
  t.true(second.node.health.ok)
  t.true(isDeposed(first))
})

test('occasional failures of the store do not keep a dead process in the lead', async (t) => {
  const data = new MemoryData()
  let looks = 0
  const before = (kind: string, key: string) => {
    if (kind === 'get' && key === keys.alive && ++looks % 4 === 0) throw new StorageError('a moment')
  }
  const first = node(t, controlled(data, { before }))
  await first.node.start()
  await silentLeader(data, 101n)
  await eventually(() => isDeposed(first))
  await eventually(() => first.node.health.ok, 'the lead coming back', 15_000)
  t.true(looks > 4)
})

test('a cluster on the same store keeps the lead, although it does not know the process and is idle', async (t) => {
  const cluster = new TestCluster(t, { fragments: 1, lockParts: 1, replicas: 2 })
  const alone = node(t, openMemory(cluster.data))
  await alone.node.start()
  for (const name of ['n1', 'n2']) await cluster.node(name)
  await cluster.settled()
  await eventually(() => isDeposed(alone))
  const leader = () => cluster.nodes.get(cluster.leaders[0]!)?.fragment(0)
  const term = leader()!.term
  await new Promise((resolve) => setTimeout(resolve, 9_000))
  t.true(isDeposed(alone))
  t.is(leader()!.term, term)
})

test('a process that was wrongly considered dead and takes the lead again gets more time, so the lead does not go back and forth', async (t) => {
  const data = new MemoryData()
  const first = node(t, openMemory(data))
  await first.node.start()
  await silentLeader(data, 101n)
  await eventually(() => first.log.lines.some(({ text }) => /does not respond/.test(text)), 'giving it up', 20_000)
  await eventually(() => first.node.health.ok)
  const before = first.node.health.fragments[0]!.term
  await silentLeader(data, 101n)
  await new Promise((resolve) => setTimeout(resolve, 4_000))
  t.true(isDeposed(first))
  t.is(first.node.health.fragments[0]!.term, before + 1)
})

test('several deposed processes all see that the leader is alive, and one of them succeeds it', async (t) => {
  const data = new MemoryData()
  const { storage, die } = mortal(data)
  const [first, second, third] = [node(t, openMemory(data)), node(t, openMemory(data)), node(t, storage)]
  for (const h of [first, second, third]) await h.node.start()
  await eventually(() => isDeposed(first) && isDeposed(second))
  const termOf = ({ node: { health } }: NodeHarness) => health.fragments[0]!.term
  const term = termOf(third)
  await new Promise((resolve) => setTimeout(resolve, 12_000))
  t.true(third.node.health.ok)
  t.is(termOf(third), term)
  die()
  await eventually(() => first.node.health.ok || second.node.health.ok, 'another leading', 20_000)
  const next = Math.max(termOf(first), termOf(second))
  await new Promise((resolve) => setTimeout(resolve, 3_500))
  t.deepEqual([termOf(first), termOf(second)], [next, next])
  t.is([first, second].filter(isDeposed).length, 1)
})

test('a process leads all fragments or none: if it lost the first one, it transfers the others', async (t) => {
  const data = new MemoryData()
  const [first, second] = [node(t, openMemory(data), 2), node(t, openMemory(data), 2)]
  await first.node.start()
  await second.node.start()
  // It dies after it has taken one of two fragments.
  await silentLeader(data, 101n)
  const die = answerProbes(openMemory(data).lane('0'), keys.alive, systemRuntime)
  t.teardown(die)
  const isOut = ({ node: { health } }: NodeHarness) =>
    health.fragments.every(({ trouble }) => /another process/.test(trouble ?? ''))
  await eventually(() => isOut(first) && isOut(second))
  await new Promise((resolve) => setTimeout(resolve, 2_500))
  t.true(isOut(first) && isOut(second), 'nobody takes them again')
  die()
  await eventually(() => first.node.health.ok || second.node.health.ok, 'one leading all of them again', 20_000)
})

test('a store that always answers more slowly than a decision is valid still gets a leader', async (t) => {
  const slow = (kind: string) =>
    kind === 'read' ? new Promise<void>((resolve) => setTimeout(resolve, 600)) : undefined
  const first = node(t, controlled(new MemoryData(), { before: slow }))
  await first.node.start()
  await eventually(() => first.node.health.ok)
  t.pass()
})
