// The invariants of the state, the outbox and the appender, and what a replica does when one is violated.
import test from 'ava'
import { Writer } from '../../../tc-core/base/bytes.ts'
import { DEFAULT_SNAPSHOTS } from '../../../tc-core/base/defaults.ts'
import { DEFAULT_LIMITS } from '../../../tc-core/base/limits.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import * as e from '../../../tc-core/core/model/effects.ts'
import { State } from '../../../tc-core/core/state/state.ts'
import { Outputs } from '../../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS } from '../../../tc-core/core/step/settings.ts'
import { Outbox } from '../../../tc-core/replica/leader/outbox.ts'
import { Replica } from '../../../tc-core/replica/replica.ts'
import { Appender } from '../../../tc-core/replication/append.ts'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { TestContext } from '../../support/context.ts'
import { keys, replica as textLog } from '../replication/replicas.ts'

const xid = '127.0.0.1:8091:1'
const names = { applicationId: 'a', transactionServiceGroup: 'g', transactionName: 'n' }
const begun: e.Effect = { type: e.SessionBegun.code, xid, ...names, timeout: 1, beginTime: 1, idempotencyKey: 0n }
const ended: e.Effect = { type: e.SessionEnded.code, xid, status: GlobalStatus.Committed }
const status = (status: number): e.Effect => ({ type: e.StatusChanged.code, xid, status })
const added = (branchId: bigint): e.Effect => ({
  type: e.BranchAdded.code,
  xid,
  branchId,
  branchType: 1,
  resourceId: 'r',
  clientId: 'c',
  lockKey: '',
  applicationData: '',
  rowsLocked: false,
  homes: [],
  idempotencyKey: 0n
})
const changed: e.Effect = { type: e.BranchChanged.code, xid, branchId: 2n, status: 2, applicationData: '' }
const MISSING = `invariant violated: a transaction that changes or ends exists (${xid})`

test('the state refuses effects that do not fit it', (t) => {
  const cases: [e.Effect[], e.Effect, RegExp | string][] = [
    [[begun], begun, /begins only once/],
    [[], added(1n), MISSING],
    [[begun, ended], ended, MISSING],
    [[begun, added(2n)], added(2n), /order of their ids/],
    [[begun, added(2n)], added(1n), /order of their ids/],
    [[begun, added(1n)], changed, /a branch that changes exists/],
    [[begun, status(GlobalStatus.Committing)], status(GlobalStatus.Begin), /never opened again/]
  ]
  for (const [before, effect, message] of cases) {
    const state = new State(0, DEFAULT_LIMITS)
    for (const one of before) state.apply(one)
    t.throws(() => state.apply(effect), { message })
  }
})

test('the outbox refuses to separate output from the effects that it has to wait for', (t) => {
  const sink = { reply() {}, call() {}, send() {} }
  const step = (effects: e.Effect[], ...releases: ('now' | 'confirmed')[]) => {
    const out = new Outputs()
    out.effects.push(...effects)
    out.replies.push(...releases.map((release) => ({ request: {} as never, message: { type: 0 }, release })))
    return out
  }
  const waiting = new Outbox({})
  waiting.take(step([ended]), 0, sink)
  t.throws(() => waiting.takeReads(), { message: /only while no effects wait/ })

  const nested = new Outbox({})
  const nesting = { ...sink, reply: () => nested.take(step([ended]), 0, sink) }
  t.throws(() => nested.take(step([], 'now', 'confirmed'), 0, nesting), { message: /reads join the open record/ })

  const halfWritten = new Outbox({})
  t.throws(() => halfWritten.take(step([status(256)]), 0, sink), { message: /does not fit/ })
  t.throws(() => halfWritten.next(), { message: /effects belong to an open record/ })
})

test('the appender keeps to its window, its term and the order of the log', async (t) => {
  const leading = async () => {
    const log = textLog(new MemoryData(), 'a')
    await claim(log)
    const appender = new Appender(log, () => {})
    return { log, append: () => appender.append(RecordKind.Data, Buffer.from('x')) }
  }
  const full = await leading()
  const inFlight = [full.append(), full.append()]
  t.throws(full.append, { message: /fit into the window/ })
  await Promise.all(inFlight)

  const transferred = await leading()
  await appendTransfer(transferred.log, { node: 'b', writer: 2n })
  t.throws(transferred.append, { message: /only in its own term/ })

  const moved = await leading()
  const confirmed = moved.append()
  moved.log.position.index++
  await t.throwsAsync(confirmed, { message: /confirmed in order/ })
})

/** A replica, and the errors that it logs. */
function replica(t: TestContext, data: MemoryData, node: string, fragment = 0) {
  const errors: string[] = []
  const error = ({ err }: { err?: Error }, text: string) => void errors.push(`${text}: ${err?.message}`)
  const one = new Replica({
    cluster: 'test',
    fragment,
    node,
    writer: BigInt(node.charCodeAt(0)),
    window: 2,
    inflight: 1,
    storage: openMemory(data),
    settings: { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS },
    snapshots: DEFAULT_SNAPSHOTS,
    clock: systemRuntime,
    logger: { debug() {}, info() {}, warn() {}, error },
    downstream: () => null,
    sendHomeMessage: () => {},
    changed: () => {}
  })
  t.teardown(() => one.stop(0))
  return Object.assign(one, { errors })
}

test('a record that violates an invariant stops a follower, and a start, with a clear line in the log', async (t) => {
  const data = new MemoryData()
  const [leader, follower, starting, other] = [
    replica(t, data, 'a'),
    replica(t, data, 'b'),
    replica(t, data, 'c'),
    replica(t, data, 'c', 1)
  ]
  await leader.start()
  await follower.follow()
  const w = new Writer()
  e.writeEffect(w, ended)
  const header = { kind: RecordKind.Data, index: leader.index + 1, term: leader.term, writer: 1n, node: 'a' }
  const record = encodeRecord({ ...header, payload: w.written })
  data.values.set(keys.entry(header.index), record)
  t.true(follower.appended(record), 'it is applied later')
  t.false(await follower.lead())
  await Promise.all([starting.start(), other.start()])
  for (const stopped of [follower, starting]) {
    t.is(stopped.health.trouble, MISSING)
    t.deepEqual(stopped.errors, [`the fragment is stopped: ${MISSING}`])
  }
  t.true(other.serving)
})

test('a leader that violates an invariant logs no record, stops, and recovers from its log', async (t) => {
  const leader = replica(t, new MemoryData(), 'a')
  await leader.start()
  const { index } = leader
  const { state } = leader.led!
  state.apply = () => State.prototype.apply.call(state, ended)
  leader.decideClosure(1, true)
  t.is(leader.role, 'stopped')
  t.deepEqual(leader.errors, [`the fragment is stopped: ${MISSING}`])
  await leader.follow()
  t.is(leader.index, index)
  t.true(await leader.lead())
})
