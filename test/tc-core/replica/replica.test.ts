// A single replica: how it applies records of its leader while it reads the log, and how it transfers the lead.

import test from 'ava'
import { Writer } from '../../../tc-core/base/bytes.ts'
import { DEFAULT_SNAPSHOTS } from '../../../tc-core/base/defaults.ts'
import { DEFAULT_LIMITS } from '../../../tc-core/base/limits.ts'
import { DEFAULT_SETTINGS } from '../../../tc-core/core/step/settings.ts'
import { Replica } from '../../../tc-core/replica/replica.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { writeBody } from '../../../tc-core/wire/messages/index.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { stateHash } from '../../support/state.ts'
import { controlled } from '../../support/storage.ts'
import { clientOf } from '../core/harness.ts'

/** Replicas of one fragment on one store. Every operation goes through `before`. */
function world(t: TestContext) {
  const data = new MemoryData()
  const clock = TestClock.automatic(5)
  const pushed: Buffer[] = []
  const losses: string[] = []
  let readings = 0
  const control: { before: (node: string, kind: string) => Promise<void> | void } = { before: () => {} }
  const replica = (node: string): Replica => {
    const storage = controlled(data, {
      before: (kind) => {
        if (kind === 'getMany') readings++
        return control.before(node, kind)
      }
    })
    const host = new Replica({
      cluster: 'test',
      fragment: 0,
      node,
      writer: BigInt(node.charCodeAt(0)),
      window: 2,
      inflight: 1,
      storage,
      settings: { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS },
      snapshots: DEFAULT_SNAPSHOTS,
      clock,
      logger: recordingLog(),
      downstream: () => null,
      sendHomeMessage: () => {},
      changed: () => {},
      onLoss: ({ message }) => void losses.push(`${node}: ${message}`),
      confirmed: (bytes) => void pushed.push(bytes)
    })
    t.teardown(() => host.stop(0))
    return host
  }
  return { data, pushed, losses, control, replica, count: () => readings }
}

let lastId = 0

/** A confirmed begin, which adds one record. */
async function write(host: Replica): Promise<void> {
  const w = new Writer()
  writeBody(w, { type: 1, timeout: 60_000, transactionName: 'x' } as never, { version: 1, shortMsg: false })
  const answered = await new Promise((resolve) =>
    host.request({
      client: clientOf('2.6.0'),
      fragment: 0,
      dialect: { version: 1, shortMsg: false },
      codec: 1,
      bytes: Buffer.from(w.written),
      start: 0,
      end: w.pos,
      proposed: `127.0.0.1:8091:${++lastId}`,
      idempotencyKey: 0n,
      isRetry: false,
      waited: 0,
      keep: () => {},
      answer: () => resolve('answered'),
      refuse: resolve
    })
  )
  if (answered !== 'answered') throw new Error(`the begin was refused: ${answered}`)
}

async function pair(t: TestContext) {
  const w = world(t)
  const [leader, follower] = [w.replica('a'), w.replica('b')]
  await leader.start()
  await follower.follow()
  t.teardown(() => leader.stop(0))
  return { ...w, leader, follower }
}

test('records that arrive over a link are applied once, in order, and without gaps', async (t) => {
  const { leader, follower, pushed, count } = await pair(t)
  await write(leader)
  await write(leader)
  const [first, second] = pushed.slice(-2) as [Buffer, Buffer]
  const before = count()
  t.false(follower.appended(second), 'the first is missing')
  t.true(follower.appended(first))
  t.true(follower.appended(first), 'nothing is missing when it comes again')
  t.true(follower.appended(second))
  t.is(follower.index, leader.index)
  t.is(stateHash(follower.state), stateHash(leader.state))
  t.is(count(), before, 'without a reading')
})

test('records that arrive while the log is being read are applied afterwards and need not be read', async (t) => {
  const { leader, follower, pushed, control, count } = await pair(t)
  const [before, readings] = [pushed.length, count()]
  let answer: (() => void) | null = null
  // The reader looked for the records before they were written, and ends later.
  control.before = (node, kind) =>
    node === 'b' && kind === 'read' ? new Promise((resolve) => void (answer = resolve)) : undefined
  const reading = follower.readOn()
  await eventually(() => answer !== null)
  for (let i = 0; i < 3; i++) {
    await write(leader)
    for (let n = 0; n < 2; n++) t.true(follower.appended(Buffer.from(pushed[before + i]!)))
  }
  t.true(follower.index < leader.index)
  answer!()
  await reading
  t.is(follower.index, leader.index)
  t.is(stateHash(follower.state), stateHash(leader.state))
  t.is(count(), readings + 1)
})

test('a replica that is about to claim the lead leaves it to one that has just claimed it', async (t) => {
  const { leader, follower, control, replica } = await pair(t)
  const third = replica('c')
  await third.follow()
  await leader.transferLead(1000, null)
  let other: Promise<boolean> | null = null
  control.before = async (node, kind) => {
    if (node !== 'c' || kind !== 'getMany' || other) return
    other = follower.lead()
    await other
  }
  t.false(await third.lead())
  t.true(await other!)
  t.is(follower.role, 'leader')
  t.is(third.role, 'follower')
  t.is(third.term, follower.term)
  t.is(third.lastLeader, 'b')
  t.true(await third.lead(), 'but when it is decided again, it may')
  await eventually(() => third.role === 'leader')
  follower.verify()
  await eventually(() => follower.role === 'follower')
})

test('the lead is transferred in the log: the target leads without a claim, and the old leader follows without reading the log again', async (t) => {
  const { data, leader, follower, pushed, count } = await pair(t)
  await write(leader)
  for (const bytes of pushed) follower.appended(Buffer.from(bytes))
  const [readings, begun, last] = [count(), pushed.length, leader.index]
  const stranger = { node: 'b', writer: 99n }
  const index = await leader.transferLead(1000, { node: 'b', writer: BigInt('b'.charCodeAt(0)) })
  t.is(index, last + 1)
  t.is(leader.role, 'follower')
  t.is(leader.lastLeader, 'b')
  t.false(await follower.acceptLead(index + 1), 'only with the record that says so')
  for (const bytes of pushed.slice(begun)) follower.appended(Buffer.from(bytes))
  t.true(await follower.acceptLead(index))
  t.is(follower.role, 'leader')
  t.is(follower.index, index, 'nothing was written besides')
  t.is(count() - readings, 1, 'the one that found nothing')
  t.is(stateHash(follower.state), stateHash(leader.state))
  await write(follower)
  for (const bytes of pushed) leader.appended(Buffer.from(bytes))
  t.is(stateHash(leader.state), stateHash(follower.state))
  t.is([...data.values.keys()].filter((key) => key.includes(':e:')).length, follower.index)
  // A restarted process of the same name is a different one.
  const passed = await follower.transferLead(1000, stranger)
  for (const bytes of pushed) leader.appended(Buffer.from(bytes))
  t.is(leader.index, passed)
  t.false(await leader.acceptLead(passed))
})

test('a deposed leader continues as a follower and has the same state as the new leader', async (t) => {
  const { leader, follower } = await pair(t)
  await write(leader)
  t.true(await follower.lead())
  await write(follower)
  leader.verify()
  await eventually(() => leader.role === 'follower')
  await leader.readOn()
  t.is(leader.index, follower.index)
  t.is(stateHash(leader.state), stateHash(follower.state))
  t.is(leader.lastLeader, 'b')
})

test('a claim that was stuck and given up does not change the state that was read again', async (t) => {
  const { control, replica } = world(t)
  const [a, b, c] = [replica('a'), replica('b'), replica('c')]
  await a.start()
  await write(a)
  await b.follow()
  let goOn = () => {}
  const hung = new Promise<void>((resolve) => (goOn = resolve))
  let hasClaimed = false
  let isHanging = false
  control.before = (node, kind) => {
    if (node !== 'b' || isHanging) return
    if (kind === 'setIfAbsent') hasClaimed = true
    if (kind !== 'getMany' || !hasClaimed) return
    isHanging = true
    return hung
  }
  const claimed = b.lead()
  await eventually(() => isHanging)
  await b.follow()
  goOn()
  t.false(await claimed)
  await c.follow()
  t.is(b.index, c.index)
  t.is(stateHash(b.state), stateHash(c.state))
})

/** `a` confirms a begin while `b` is about to claim the lead. The store loses that record, and the claim takes its index. */
async function claimInPlaceOfLostRecord(t: TestContext, isHeard: boolean) {
  const { data, pushed, losses, control, replica } = world(t)
  const [a, b] = [replica('a'), replica('b')]
  await a.start()
  await b.follow()
  const copy = new Map(data.values)
  control.before = async (node, kind) => {
    if (node !== 'b' || kind !== 'setIfAbsent') return
    control.before = () => {}
    await write(a)
    if (isHeard) b.appended(pushed.at(-1)!)
    data.values.clear()
    for (const [key, value] of copy) data.values.set(key, value)
  }
  return { a, b, losses, leads: await b.lead() }
}

test('a candidate does not lead if it has received another record for the index of its claim', async (t) => {
  const { leads, losses } = await claimInPlaceOfLostRecord(t, true)
  t.false(leads)
  t.regex(String(losses), /^b: the store has lost data.* \{test:0\}:e:\d+ was confirmed, and is free again/)
})

test('both nodes notice a claim in place of a lost record, although the log is long enough', async (t) => {
  const { a, b, losses } = await claimInPlaceOfLostRecord(t, false)
  await write(b)
  t.deepEqual(losses, [])
  b.compare(a.reached, 'a')
  await a.follow()
  t.regex(losses[0]!, /^b: .*, and node a had record \d+ of term 1/)
  t.regex(losses[1]!, /^a: .*, and this node had record \d+ of term 1/)
})

test('a candidate that does not win keeps the records that it has received', async (t) => {
  const { data, pushed, control, replica } = world(t)
  const [a, b] = [replica('a'), replica('b')]
  await a.start()
  await b.follow()
  control.before = async (node) => {
    if (node !== 'b') return
    control.before = () => {}
    // A new term makes the candidate give up.
    await a.transferLead(60_000, null)
    await a.start()
    const copy = new Map(data.values)
    await write(a)
    b.appended(pushed.at(-1)!)
    data.values.clear()
    for (const [key, value] of copy) data.values.set(key, value)
  }
  t.false(await b.lead())
  t.is(b.index, a.index)
})
