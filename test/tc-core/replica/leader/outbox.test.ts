// What waits for the log, and what causes a record.
import test from 'ava'
import { MAX_RECORD_BYTES } from '../../../../tc-core/base/limits.ts'
import {
  BranchChanged,
  BranchRemoved,
  type Effect,
  RowsUnlocked,
  SessionEnded,
  StatusChanged
} from '../../../../tc-core/core/model/effects.ts'
import { RowsFreed } from '../../../../tc-core/core/model/lock-messages.ts'
import type { Release } from '../../../../tc-core/core/model/release.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { type Batch, Outbox, type Parcel } from '../../../../tc-core/replica/leader/outbox.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { longTest } from '../../../support/long-test.ts'
import { readEffects } from '../../../support/state.ts'

const XID = '127.0.0.1:8091:1'

/** An outbox, and the output that it released at once. */
function box() {
  const left: string[] = []
  const leave = {
    reply: () => void left.push('reply'),
    call: () => void left.push('call'),
    send: () => void left.push('send')
  }
  const outbox = new Outbox({})
  const take = (
    now: number,
    {
      effect = false,
      effects = [],
      reply,
      call,
      send
    }: { effect?: boolean; effects?: Effect[]; call?: Release; reply?: Release; send?: Release }
  ) => {
    const out = new Outputs()
    if (effect) out.effects.push({ type: SessionEnded.code, xid: XID, status: GlobalStatus.Committed })
    out.effects.push(...effects)
    if (call) out.calls.push({ call: {} as never, release: call })
    if (reply) out.replies.push({ request: {} as never, message: {} as never, release: reply })
    if (send) out.sends.push({ to: 1, message: { type: RowsFreed.code, xid: XID, branchIds: [1n] }, release: send })
    outbox.take(out, now, leave)
  }
  return { outbox, left, take }
}

const waiting = ({ replies, sends }: Parcel) => `${replies.length} replies, ${sends.length} sends`

test('effects that nobody waits for cause no record, and are written with the next one that somebody waits for', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true })
  take(11, { effect: true, send: 'eventually' })
  t.false(outbox.isAwaited)
  t.is(outbox.idleSince, 10)
  take(12, { effect: true, reply: 'confirmed' })
  t.true(outbox.isAwaited)
  t.is(outbox.idleSince, Number.POSITIVE_INFINITY)
  t.is(waiting(outbox.next()!), '1 replies, 1 sends')
  t.false(outbox.hasEffects)
  t.false(outbox.isAwaited)
  t.deepEqual(left, [])
})

test('a read that finds unwritten effects causes their record, which proves the leadership for the read', (t) => {
  const { outbox, take } = box()
  take(10, { effect: true })
  take(11, { reply: 'confirmed' })
  t.true(outbox.isAwaited)
  t.false(outbox.hasReads)
})

test('effects that arrive after a read take the read with them and are written at once', (t) => {
  const { outbox, take } = box()
  take(10, { reply: 'confirmed' })
  t.true(outbox.hasReads)
  take(11, { effect: true })
  t.true(outbox.isAwaited)
  t.is(waiting(outbox.next()!), '1 replies, 0 sends')
})

test('a record is written at once when a home is asked meanwhile, because the answer will wait for it', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true, send: 'now' })
  t.deepEqual(left, ['send'])
  t.true(outbox.isAwaited)
})

test('output that depends on earlier replies is released with the newest record that somebody waits for', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true, send: 'now' })
  take(11, { reply: 'logged' })
  const first = outbox.next()!
  t.is(waiting(first), '1 replies, 0 sends')
  // In flight.
  take(12, { effect: true })
  take(13, { reply: 'logged' })
  t.is(waiting(first), '2 replies, 0 sends')
  t.false(outbox.isAwaited)
  t.deepEqual(left, ['send'])
  // In the log: nothing that was promised waits for the remaining effects.
  outbox.confirmed(first)
  take(14, { reply: 'logged' })
  t.deepEqual(left, ['send', 'reply'])
})

/** The effects of a rollback whose branches need no call. */
function rollbackOf(branches: number): Effect[] {
  const effects: Effect[] = [{ type: StatusChanged.code, xid: XID, status: GlobalStatus.Rollbacking }]
  for (let n = 0; n < branches; n++) {
    effects.push({ type: RowsUnlocked.code, xid: XID, branchId: BigInt(n) })
    effects.push({ type: BranchRemoved.code, xid: XID, branchId: BigInt(n) })
  }
  return effects
}

longTest('a step that exceeds one record fills several, and is answered with the last one', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true, reply: 'confirmed' })
  const out = new Outputs()
  out.effects.push(...rollbackOf(50_000))
  out.replies.push({ request: {} as never, message: {} as never, release: 'confirmed' })
  outbox.take(out, 11, { reply: () => left.push('reply'), call: () => {}, send: () => {} })
  const batches: Batch[] = []
  for (let batch = outbox.next(); batch; batch = outbox.next()) batches.push(batch)
  t.true(batches.length > 3)
  // The answer to the previous step does not wait for this one.
  t.deepEqual(
    batches.map(({ replies }) => replies.length),
    [1, ...Array(batches.length - 2).fill(0), 1]
  )
  t.deepEqual(left, [])
  const read: Effect[] = []
  for (const { payload } of batches) {
    t.true(payload.length <= MAX_RECORD_BYTES)
    const before = read.length
    readEffects(payload, (effect) => read.push(effect))
    // A reader that stops at any record finds no branch that still exists without its rows.
    if (before > 0) t.is(read[before]!.type, RowsUnlocked.code)
  }
  t.deepEqual(read.slice(1), out.effects)
})

test('safety rule 2: a call of phase two waits for the record of its decision', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true, call: 'confirmed' })
  t.deepEqual(left, [])
  t.is(outbox.next()!.calls.length, 1)
})

test('safety rule 2: the confirmation of one record releases nothing that depends on the next', (t) => {
  const { outbox, left, take } = box()
  take(10, { effect: true, reply: 'confirmed' })
  const first = outbox.next()!
  take(11, { effect: true, reply: 'confirmed' })
  const second = outbox.next()!
  outbox.confirmed(first)
  take(12, { reply: 'logged' })
  t.deepEqual([left, second.replies.length], [[], 2])
})

test('safety rule 2: reads without a proof wait for another one, or for the next record', (t) => {
  const { outbox, left, take } = box()
  take(10, { reply: 'confirmed' })
  outbox.returnReads(outbox.takeReads()!)
  const reads = outbox.takeReads()!
  take(11, { effect: true })
  outbox.returnReads(reads)
  t.true(outbox.isAwaited)
  t.deepEqual([left, outbox.next()!.replies.length], [[], 1])
})

test('safety rule 2: waiting for the log includes the effects that nobody else waits for', (t) => {
  const { outbox, take } = box()
  take(10, { effect: true })
  outbox.awaitLog(11)
  t.true(outbox.isAwaited)
})

/** An effect that leaves so many bytes of a record free. */
function filler(free: number): Effect {
  const empty = { type: BranchChanged.code, xid: XID, branchId: 1n, status: 0, applicationData: '' }
  return { ...empty, applicationData: 'x'.repeat(MAX_RECORD_BYTES - bytesOf([empty]) - free) }
}

function bytesOf(effects: Effect[]): number {
  const { outbox, take } = box()
  take(0, { effects })
  return outbox.bytes
}

test('safety rule 2: a read waits for a full record that is not written yet', (t) => {
  const { outbox, take } = box()
  take(10, { effects: [filler(0)] })
  take(11, { reply: 'confirmed' })
  t.true(outbox.isAwaited)
  t.is(outbox.next()!.replies.length, 1)
})

test('safety rules 4 and 5: a record ends within its limit, but never between freed rows and their branch', (t) => {
  const { outbox, take } = box()
  const undone = rollbackOf(1).slice(1)
  take(10, { effects: [filler(bytesOf(undone) - 1), ...undone], reply: 'confirmed' })
  const [first, second] = [outbox.next()!, outbox.next()!]
  t.true(first.payload.length <= MAX_RECORD_BYTES)
  t.is(second.payload.length, bytesOf(undone))
  t.deepEqual([first.replies.length, second.replies.length], [0, 1])
})
