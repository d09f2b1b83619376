// A node: durable before answered, group commit, restarts, snapshots, and failures of the store.

import test from 'ava'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { TestClock } from '../../support/clock.ts'
import { type Message, NodeHarness } from '../../support/coordinator.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { withProfile } from '../../support/profile.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled, gate } from '../../support/storage.ts'

const keys = new Keys('test', 0)
const entries = (data: MemoryData) => [...data.values.keys()].filter((key) => key.includes(':e:')).length

function tcc(xid: string): Message {
  return { type: 11, xid, branchType: BranchType.TCC, resourceId: 'r', lockKey: '', applicationData: '' }
}

// Where Seata's servers need a majority among themselves, this product needs a write that the store has confirmed.
test('no answer and no phase-two call leaves before its record is confirmed', async (t) => {
  const appends = gate()
  const storage = controlled(new MemoryData(), {
    before: (kind) => (kind === 'setIfAbsent' ? appends.pass() : undefined)
  })
  const h = new NodeHarness({ storage })
  await h.node.start()
  const xid = await h.begin()
  await h.request(tcc(xid))
  appends.close()
  let begun = false
  const second = h.begin().then(() => (begun = true))
  const committed = h.request({ type: 7, xid, extraData: '' })
  await eventually(() => appends.waiting > 0)
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve))
  t.false(begun)
  t.is(h.calls.length, 0)
  appends.open()
  await second
  await eventually(() => h.calls.length === 1)
  h.calls[0]!.done(BranchStatus.PhaseTwo_Committed)
  t.is(((await committed) as Message).globalStatus, GlobalStatus.Committed)
  await h.node.stop(1000)
})

test('the end of a transaction is answered without waiting for its record, which is in the log shortly after', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: openMemory(data) })
  await h.node.start()
  const xid = await h.begin()
  await h.request(tcc(xid))
  const committed = h.request({ type: 7, xid, extraData: '' })
  await eventually(() => h.calls.length === 1)
  const before = entries(data)
  h.calls[0]!.done(BranchStatus.PhaseTwo_Committed)
  t.is(((await committed) as Message).globalStatus, GlobalStatus.Committed)
  t.is(entries(data), before)
  await eventually(() => entries(data) > before)
  t.is(entries(data), before + 1)
  await h.node.stop(1000)
})

test('group commit: requests of one turn share a record, and more are collected while appends are in flight', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: openMemory(data) })
  await h.node.start()
  const before = entries(data)
  await Promise.all(Array.from({ length: 500 }, () => h.begin()))
  t.true(entries(data) - before <= 3, `${entries(data) - before} records for 500 begins`)
  await h.node.stop(1000)
})

test('a restart finds everything that was acknowledged, from the log and from a snapshot', async (t) => {
  const data = new MemoryData()
  const snapshots = { records: 20 }
  const open: string[] = []
  const committed: string[] = []
  for (let round = 0; round < 5; round++) {
    const h = new NodeHarness({ storage: openMemory(data), snapshots })
    await h.node.start()
    for (const xid of open) t.is(await h.status(xid), GlobalStatus.Begin)
    for (const xid of committed) t.is(await h.outcome(xid), GlobalStatus.Committed)
    for (let i = 0; i < 15; i++) {
      open.push(await h.begin())
      const xid = await h.begin()
      await h.request({ type: 7, xid, extraData: '' })
      committed.push(xid)
    }
    // A stop abandons the snapshot that is being written, and a busy machine may not complete any.
    if (round === 4) await eventually(() => entries(data) < 100, 'the log being trimmed')
    await h.node.stop(1000)
  }
  t.true([...data.values.keys()].some((key) => key.includes(':s:')))
})

slowTest(
  'the count of records and bytes continues from one leader to the next, so a log is trimmed however often its process restarts',
  async (t) => {
    for (const snapshots of [{ records: 30 }, { bytes: 1000 }]) {
      const data = new MemoryData()
      let snapshotIndex = 0
      for (let round = 0; round < 20; round++) {
        const runtime = TestClock.automatic()
        const h = new NodeHarness({ storage: openMemory(data), snapshots, runtime })
        await h.node.start()
        for (let i = 0; i < 5; i++) await h.begin()
        await runtime.sleep(100)
        snapshotIndex = h.node.health.fragments[0]!.snapshotIndex
        await h.node.stop(1000)
      }
      t.true(snapshotIndex > 0, JSON.stringify(snapshots))
    }
  }
)

test('a snapshot is taken while requests continue, and the log before it is trimmed', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: openMemory(data), snapshots: { records: 50 } })
  await h.node.start()
  const xids: string[] = []
  // The log has to grow meanwhile: a snapshot is only begun when a record is appended.
  await eventually(async () => {
    for (let i = 0; i < 10; i++) xids.push(await h.begin(3_600_000))
    return h.node.health.fragments[0]!.snapshotIndex > 200 && entries(data) < 120
  })
  await h.node.stop(1000)
  const again = new NodeHarness({ storage: openMemory(data) })
  await again.node.start()
  for (const xid of xids) t.is(await again.status(xid), GlobalStatus.Begin)
  await again.node.stop(1000)
})

test('when the store fails, nothing succeeds, health reports it and requests are refused; all of it recovers with the store', async (t) => {
  let broken = false
  const storage = controlled(new MemoryData(), {
    before: () => {
      if (broken) throw new StorageError('no space left on device')
    }
  })
  const h = new NodeHarness({ storage })
  await h.node.start()
  const xid = await h.begin()
  t.true(h.node.health.ok)
  broken = true
  const inFlight = h.request({ type: 7, xid, extraData: '' })
  await eventually(() => !h.node.health.ok)
  t.is(h.node.health.fragments[0]!.trouble, 'no space left on device')
  t.is(await h.request({ type: 1, timeout: 1000, transactionName: 'x' }), 'unavailable')
  t.true(h.log.lines.some((line) => line.level === 'error' && line.text.includes('the store fails')))
  broken = false
  t.is(((await inFlight) as Message).globalStatus, GlobalStatus.Committed)
  await eventually(() => h.node.health.ok)
  await eventually(() => h.serving.at(-1) === true)
  t.true(h.serving.includes(false))
  t.is(await h.outcome(xid), GlobalStatus.Committed)
  await h.node.stop(1000)
})

test('a store that hangs is reported after some seconds, and requests are held back until it continues', async (t) => {
  const appends = gate()
  const storage = controlled(new MemoryData(), {
    before: (kind) => (kind === 'setIfAbsent' ? appends.pass() : undefined)
  })
  const runtime = TestClock.automatic()
  const h = new NodeHarness({ storage, runtime })
  await h.node.start()
  appends.close()
  const begun = h.begin()
  await runtime.until(() => !h.node.serves(0))
  t.is(h.node.health.fragments[0]!.trouble, null, 'the store may be only slow')
  await runtime.sleep(4_000)
  t.regex(h.node.health.fragments[0]!.trouble!, /does not confirm/)
  t.is(await h.request({ type: 1, timeout: 1000, transactionName: 'x' }), 'unavailable')
  appends.open()
  await begun
  t.true(h.node.serves(0))
  await h.node.stop(1000)
})

test('a request that has waited at a gateway gets an error from a stalled log in time; others, and those that wait for an RM, continue to wait', async (t) => {
  const appends = gate()
  const storage = controlled(new MemoryData(), {
    before: (kind) => (kind === 'setIfAbsent' ? appends.pass() : undefined)
  })
  const runtime = TestClock.automatic()
  const h = new NodeHarness({ storage, runtime })
  await h.node.start()
  const xid = await h.begin()
  await h.request(tcc(xid))
  const committing = h.request({ type: 7, xid, extraData: '' }, { waited: 5_000 })
  await runtime.until(() => h.calls.length === 1)
  for (let n = 0; n < 15; n++) await Promise.all([h.begin(), runtime.sleep(10)])
  h.calls[0]!.done(BranchStatus.PhaseTwo_Committed)
  t.like(await committing, { globalStatus: GlobalStatus.Committed })

  appends.close()
  const begin = { type: 1, timeout: 60_000, transactionName: 'x' }
  const open = new Set(['late', 'fresh'])
  const fresh = h.request(begin).finally(() => open.delete('fresh'))
  const late = h.request(begin, { waited: 4_900 }).finally(() => open.delete('late'))
  t.regex(((await late) as Message).msg, /the store does not answer/)
  t.deepEqual([...open], ['fresh'])
  appends.open()
  t.like(await fresh, { resultCode: 1 })
  await h.node.stop(1000)
})

test('a damaged record stops the fragment, health names its key, and it serves again when the record is repaired', async (t) => {
  const data = new MemoryData()
  const first = new NodeHarness({ storage: openMemory(data) })
  await first.node.start()
  const xid = await first.begin()
  await first.node.stop(1000)
  const key = keys.entry(3)
  const good = data.values.get(key)!
  const bad = Buffer.from(good)
  bad[bad.length >> 1]! ^= 4
  data.values.set(key, bad)
  const runtime = TestClock.automatic()
  const h = new NodeHarness({ storage: openMemory(data), runtime })
  await h.node.start()
  t.false(h.node.health.ok)
  t.true(h.node.health.fragments[0]!.trouble!.includes(key))
  t.is(h.node.health.fragments[0]!.role, 'stopped')
  t.is(await h.request({ type: 15, xid, extraData: '' }), 'unavailable')
  data.values.set(key, good)
  await runtime.until(() => h.node.health.ok)
  t.is(await h.status(xid), GlobalStatus.Begin)
  await h.node.stop(1000)
})

test('two processes on one store: the second takes the lead, the first stops at once and acknowledges nothing more', async (t) => {
  const data = new MemoryData()
  const first = new NodeHarness({ storage: openMemory(data) })
  await first.node.start()
  const kept = await first.begin()
  const second = new NodeHarness({ storage: openMemory(data) })
  await second.node.start()
  t.is(await second.status(kept), GlobalStatus.Begin)
  const lost = await Promise.all([
    first.request({ type: 1, timeout: 1000, transactionName: 'x' }, { xid: '127.0.0.1:8091:777' }),
    first.request({ type: 7, xid: kept, extraData: '' })
  ])
  // The second one: the first has noticed by itself.
  for (const answer of lost) t.true(answer === 'lost' || answer === 'unavailable')
  t.false(first.node.health.ok)
  t.is(await second.status(kept), GlobalStatus.Begin)
  t.is(await second.status('127.0.0.1:8091:777'), GlobalStatus.Finished)
  await Promise.all([first.node.stop(1000), second.node.stop(1000)])
})

test("a deposed leader reports that it did not handle an RM's answer, because the new leader has to get it", async (t) => {
  const data = new MemoryData()
  const [first, second] = [1, 2].map(() => new NodeHarness({ storage: openMemory(data) })) as [NodeHarness, NodeHarness]
  await first.node.start()
  const xid = await first.begin()
  await first.request(tcc(xid))
  void first.request({ type: 7, xid, extraData: '' })
  await eventually(() => first.calls.length === 1)
  await second.node.start()
  await first.begin().catch(() => {})
  await eventually(() => !first.node.serves(0))
  t.is(first.calls[0]!.done(BranchStatus.PhaseTwo_Committed), false)
  await eventually(() => second.calls.length === 1)
  t.is(second.calls[0]!.done(BranchStatus.PhaseTwo_Committed), true)
  await Promise.all([first, second].map(({ node }) => node.stop(1000)))
})

test('a deposed leader answers no read from its old state', async (t) => {
  const data = new MemoryData()
  const first = new NodeHarness({ storage: openMemory(data) })
  await first.node.start()
  const xid = await first.begin()
  const second = new NodeHarness({ storage: openMemory(data) })
  await second.node.start()
  await second.request({ type: 9, xid, extraData: '' })
  const answer = await first.request({ type: 15, xid, extraData: '' })
  t.true(answer === 'lost' || answer === 'unavailable')
  await Promise.all([first.node.stop(1000), second.node.stop(1000)])
})

test('on a store without linearizable reads, an append proves the leadership for reads', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: withProfile(openMemory(data), { linearizableReads: false }) })
  await h.node.start()
  const xid = await h.begin()
  const before = entries(data)
  t.is(await h.status(xid), GlobalStatus.Begin)
  t.is(entries(data), before + 1)
  await h.node.stop(1000)
})

test('deadlines and retries work without any incoming request', async (t) => {
  const h = new NodeHarness({ storage: openMemory(), settings: { retryPeriod: 20 }, runtime: TestClock.automatic(5) })
  await h.node.start()
  const xid = await h.begin(500)
  await h.request(tcc(xid))
  for (let attempt = 0; attempt < 3; attempt++) {
    await eventually(() => h.calls.length > attempt)
    t.is(h.calls[attempt]!.call.kind, 'rollback')
    h.calls[attempt]!.done(attempt < 2 ? 'not-connected' : BranchStatus.PhaseTwo_Rollbacked)
  }
  await eventually(async () => (await h.outcome(xid)) === GlobalStatus.TimeoutRollbacked)
  t.pass()
  await h.node.stop(1000)
})

test('if the output of a step causes the next input at once, no answer is lost and no effect is logged twice', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: openMemory(data), settings: { retryPeriod: 10 } })
  let refusals = 0
  h.node.downstream = {
    // Without an RM, this is reported during the call.
    call: (_call, done) => {
      refusals++
      done('not-connected')
    },
    applicationsOffering: () => [],
    servingChanged: () => {},
    fragmentsChanged: () => {}
  }
  await h.node.start()
  const xids = await Promise.all(Array.from({ length: 20 }, () => h.begin()))
  for (const xid of xids) {
    await h.request(tcc(xid))
    t.is(((await h.request({ type: 7, xid, extraData: '' })) as Message).globalStatus, GlobalStatus.CommitRetrying)
  }
  const before = refusals
  await eventually(() => refusals > before + 100)
  for (const xid of xids) t.is(await h.status(xid), GlobalStatus.CommitRetrying)
  await h.node.stop(1000)
  const again = new NodeHarness({ storage: openMemory(data) })
  await again.node.start()
  t.true(again.node.health.ok)
  await eventually(() => again.calls.length === 20)
  for (const { done } of again.calls) done(BranchStatus.PhaseTwo_Committed)
  for (const xid of xids) t.is(await again.outcome(xid), GlobalStatus.Committed)
  await again.node.stop(1000)
})

longTest(
  '128 fragments in one process have their own counters, and a stalled one does not delay the others',
  async (t) => {
    const stuck = gate()
    const storage = controlled(new MemoryData(), {
      before: (kind, key) => (kind === 'setIfAbsent' && key.startsWith('{test:5}') ? stuck.pass() : undefined)
    })
    const fragments = 128
    const h = new NodeHarness({ storage, fragments })
    await h.node.start()
    const begin = (fragment: number) => h.request({ type: 1, timeout: 60_000, transactionName: 'x' }, { fragment })
    const all = Array.from({ length: fragments }, (_, fragment) => fragment)
    await Promise.all(all.flatMap((fragment) => Array.from({ length: 1 + (fragment % 7) }, () => begin(fragment))))
    const counted = () =>
      h.node.health.fragments.map(({ fragment, transactions, requests }) => [fragment, transactions, requests])
    t.deepEqual(
      counted(),
      all.map((fragment) => [fragment, 1 + (fragment % 7), 1 + (fragment % 7)])
    )
    stuck.close()
    let answered = false
    const waiting = begin(5).then(() => (answered = true))
    await eventually(() => stuck.waiting > 0)
    for (const fragment of all) if (fragment !== 5) t.like(await begin(fragment), { resultCode: 1 })
    t.false(answered)
    stuck.open()
    await waiting
    await h.node.stop(1000)
  }
)

test('a body that cannot be decoded is answered in the form of its result', async (t) => {
  const h = new NodeHarness({ storage: openMemory() })
  await h.node.start()
  const answer = (await h.raw(Buffer.from('0001000000', 'hex'))) as Message
  t.is(answer.type, 2)
  t.is(answer.resultCode, 0)
  t.regex(answer.msg as string, /cannot read the message/)
  t.is(await h.raw(Buffer.from('000100000000ffff', 'hex')).then((a) => (a as Message).type), 2)
  await h.node.stop(1000)
})

test('a fragment that does not exist is not served, and no other one answers for it', async (t) => {
  const h = new NodeHarness({ storage: openMemory() })
  await h.node.start()
  t.false(h.node.exists(1))
  t.false(h.node.serves(1))
  t.is(await h.request({ type: 15, xid: await h.begin(), extraData: '' }, { fragment: 1 }), 'unavailable')
  await h.node.stop(1000)
})
