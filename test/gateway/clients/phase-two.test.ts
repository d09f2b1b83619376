// Which RM connection serves a branch, and which call an answer belongs to.
import test from 'ava'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import { RmCalls } from '../../../gateway/clients/rm-calls.ts'
import { workaroundsFor } from '../../../gateway/clients/workarounds.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { type BranchCall, type CallOutcome, MAX_MESSAGE_BYTES } from '../../../tc-core/link/contract.ts'
import type { Header } from '../../../tc-core/wire/frame.ts'
import { readBody, writeBody } from '../../../tc-core/wire/messages/index.ts'
import { parseVersion } from '../../../tc-core/wire/messages/version.ts'
import { ResourceList } from '../../../tc-core/wire/resource-list.ts'
import { collectGarbage } from '../../support/garbage.ts'
import { slowTest } from '../../support/slow-test.ts'

const V1 = { version: 1, shortMsg: false } as const

interface FakeSession {
  readonly name: string
  readonly sent: { header: Header; message: any }[]
  closed: boolean
  stuck: boolean
  readonly as: ClientSession
}

function session(application: string, ip: string, port: number, version = '2.0.0', frame: 0 | 1 = 1): FakeSession {
  const sent: FakeSession['sent'] = []
  const fake = {
    name: `${application}:${ip}:${port}`,
    sent,
    closed: false,
    stuck: false,
    workarounds: workaroundsFor(parseVersion(version), { version: frame, shortMsg: false }, false),
    clientId: `${application}:${ip}:${port}`,
    get usable() {
      return !fake.closed && !fake.stuck
    },
    ip,
    client: {
      applicationId: application,
      transactionServiceGroup: 'g',
      clientId: `${application}:${ip}:${port}`,
      version: parseVersion(version)
    },
    resources: new ResourceList(),
    calls: new Set<number>(),
    addCall: (id: number) => void fake.calls.add(id),
    dialect: { version: frame, shortMsg: false },
    codec: 1,
    send: (header: Header, body: Buffer) =>
      void sent.push({ header, message: readBody(new Reader(Buffer.from(body)), V1) })
  }
  return Object.defineProperty(fake, 'as', { value: fake }) as unknown as FakeSession
}

function call(clientId: string, more: Partial<BranchCall> = {}): BranchCall {
  return {
    id: 1,
    kind: 'commit',
    xid: 'h:1:1',
    branchId: 5n,
    branchType: 1,
    resourceId: 'r',
    clientId,
    applicationData: 'data',
    anyApplication: false,
    timeout: 1000,
    ...more
  }
}

function start(now: () => number, more: Partial<ConstructorParameters<typeof RmCalls>[0]> = {}, seed = 0): RmCalls {
  return new RmCalls({ now, stray: () => {}, called: () => {}, ...more }, seed)
}

function result(branchStatus: number, more: object = {}): Buffer {
  const w = new Writer()
  writeBody(w, { type: 4, resultCode: 1, xid: 'h:1:1', branchId: 5n, branchStatus, ...more } as never, V1)
  return Buffer.from(w.written)
}

test('the search prefers the same connection, then the same host, then the same application, and for AT any application', (t) => {
  const phaseTwo = start(() => 0)
  const exact = session('app', '10.0.0.1', 1)
  const sameHost = session('app', '10.0.0.1', 2)
  const sameApplication = session('app', '10.0.0.2', 3)
  const other = session('other', '10.0.0.1', 4)
  const unrelated = session('app', '10.0.0.1', 5)
  for (const s of [exact, sameHost, sameApplication, other]) phaseTwo.rms.add(s.as, ['r'])
  phaseTwo.rms.add(unrelated.as, ['another resource'])
  const outcomes: CallOutcome[] = []
  const served = (anyApplication: boolean) => {
    const all = [exact, sameHost, sameApplication, other, unrelated]
    const before = all.map((s) => s.sent.length)
    phaseTwo.call(call('app:10.0.0.1:1', { anyApplication }), (outcome) => void outcomes.push(outcome))
    return all.find((s, i) => s.sent.length > before[i]!)?.name ?? outcomes.at(-1)
  }
  t.is(served(false), exact.name)
  phaseTwo.sessionClosed(exact.as)
  t.is(served(false), sameHost.name)
  sameHost.stuck = true
  t.is(served(false), sameApplication.name)
  phaseTwo.rms.drop(sameApplication.as, ['r'])
  t.is(served(false), 'not-connected')
  t.is(served(true), other.name)
  other.closed = true
  t.is(served(true), 'not-connected')
})

test('connections of one application take turns', (t) => {
  const phaseTwo = start(() => 0)
  const sessions = [1, 2, 3].map((port) => session('app', '10.0.0.9', port))
  for (const s of sessions) phaseTwo.rms.add(s.as, ['r'])
  for (let i = 0; i < 9; i++) phaseTwo.call(call('app:10.0.0.1:77'), () => {})
  t.deepEqual(
    sessions.map((s) => s.sent.length),
    [3, 3, 3]
  )
})

test('an answer ends its call once, over whichever connection it arrives; only the branch status counts', (t) => {
  const phaseTwo = start(() => 0)
  const rm = session('app', '10.0.0.1', 1)
  phaseTwo.rms.add(rm.as, ['r'])
  const outcomes: CallOutcome[] = []
  phaseTwo.call(call('app:10.0.0.1:1'), (outcome) => void outcomes.push(outcome))
  const { header, message } = rm.sent[0]!
  t.like(message, { type: 3, xid: 'h:1:1', branchId: 5n, resourceId: 'r', applicationData: 'data' })
  const bytes = result(5)
  phaseTwo.answered(rm.as, header.id, bytes, 0, bytes.length, V1)
  phaseTwo.answered(rm.as, header.id, bytes, 0, bytes.length, V1)
  phaseTwo.answered(rm.as, 4711, bytes, 0, bytes.length, V1)
  t.deepEqual(outcomes, [5])
  t.is(phaseTwo.size, 0)
})

test('an answer ends the call of its own branch, whatever its id; answers to calls of other processes are forwarded', (t) => {
  let now = 0
  const strays: unknown[] = []
  const phaseTwo = start(() => now, { stray: (_, answer) => void strays.push(answer) }, 7)
  const rm = session('app', '10.0.0.1', 1)
  const after = session('app', '10.0.0.1', 2)
  phaseTwo.rms.add(rm.as, ['r'])
  const outcomes: [string, CallOutcome][] = []
  const ask = (name: string, more: Partial<BranchCall>) => {
    phaseTwo.call(call('app:10.0.0.1:1', more), (outcome) => void outcomes.push([name, outcome]))
    return rm.sent.at(-1)!.header.id
  }
  const answer = (id: number, from: FakeSession, more: object) => {
    const bytes = result(5, more)
    phaseTwo.answered(from.as, id, bytes, 0, bytes.length, V1)
  }
  const first = ask('first', { branchId: 1n })
  const second = ask('second', { branchId: 2n })
  t.is(first, 0x4000_0000 + 8)
  answer(first, after, { branchId: 2n })
  t.deepEqual(outcomes, [['second', 5]])
  answer(first, rm, { branchId: 1n, type: 6 })
  answer(first, rm, { branchId: 1n, xid: 'h:1:2' })
  answer(second, rm, { branchId: 3n })
  t.deepEqual(outcomes, [['second', 5]], 'the first one still waits')
  t.is(strays.length, 3)
  t.like(strays[0], { type: 6, xid: 'h:1:1', branchId: 1n, branchStatus: 5 })
  // An RM whose handler failed names no branch.
  answer(first, after, { branchId: 0n, xid: '', branchStatus: 6 })
  t.is(outcomes.length, 1)
  answer(first, rm, { branchId: 0n, xid: '', branchStatus: 6 })
  t.deepEqual(outcomes[1], ['first', 6])
  now = 100
  ask('third', { branchId: 3n })
  answer(4711, after, { branchId: 3n })
  t.deepEqual(outcomes[2], ['third', 5])
  t.is(phaseTwo.size, 0)
})

test('an unreadable answer, a lost one, and a closed connection end the call without an answer', (t) => {
  const phaseTwo = start(() => 0)
  const rm = session('app', '10.0.0.1', 1)
  phaseTwo.rms.add(rm.as, ['r'])
  const outcomes: CallOutcome[] = []
  for (let i = 0; i < 4; i++) phaseTwo.call(call('app:10.0.0.1:1'), (outcome) => void outcomes.push(outcome))
  const ids = rm.sent.map((s) => s.header.id)
  t.is(new Set(ids).size, 4)
  const short = result(5).subarray(0, 9)
  phaseTwo.answered(rm.as, ids[0]!, short, 0, short.length, V1)
  phaseTwo.lost(rm.as, ids[1]!)
  phaseTwo.sessionClosed(rm.as)
  t.deepEqual(outcomes, ['no-answer', 'no-answer', 'no-answer', 'no-answer'])
  t.is(rm.as.calls.size, 0)
})

test('the message of a failure is told with the outcome, cut to its limit', (t) => {
  const phaseTwo = start(() => 0)
  const rm = session('app', '10.0.0.1', 1)
  phaseTwo.rms.add(rm.as, ['r'])
  const told: (string | CallOutcome)[] = []
  const answer = (bytes: Buffer) => {
    phaseTwo.call(call('app:10.0.0.1:1'), (outcome, text) => void told.push(...(text ? [text] : []), outcome))
    phaseTwo.answered(rm.as, rm.sent.at(-1)!.header.id, bytes, 0, bytes.length, V1)
    return told.splice(0)
  }
  t.deepEqual(answer(result(6, { resultCode: 0, msg: 'TransactionException[x]' })), ['TransactionException[x]', 6])
  t.deepEqual(answer(result(6)), [6], 'most failures have none')
  for (const [msg, length] of [
    ['x'.repeat(MAX_MESSAGE_BYTES + 1), MAX_MESSAGE_BYTES],
    [`${'x'.repeat(MAX_MESSAGE_BYTES - 1)}é`, MAX_MESSAGE_BYTES - 1],
    [`${'x'.repeat(MAX_MESSAGE_BYTES - 1)}😀`, MAX_MESSAGE_BYTES - 1]
  ] as const) {
    t.deepEqual(answer(result(6, { resultCode: 0, msg })), ['x'.repeat(length), 6])
  }
  // A handler that failed knows no branch status, and perhaps not the branch either.
  const whole = result(0, { resultCode: 0, msg: 'no handler' })
  for (const omitted of [1, 16, 17]) t.deepEqual(answer(whole.subarray(0, -omitted)), ['no handler', 0], `${omitted}`)
  t.deepEqual(answer(whole.subarray(0, 8)), ['no-answer'], 'but the message must be complete')
  t.is(phaseTwo.size, 0)
})

test('an answer after the timeout of its call counts; without an answer a call ends after ten minutes', (t) => {
  let now = 0
  const counted: CallOutcome[] = []
  const phaseTwo = start(() => now, { called: (_, outcome) => void counted.push(outcome) })
  const rm = session('app', '10.0.0.1', 1)
  phaseTwo.rms.add(rm.as, ['r'])
  const outcomes: CallOutcome[] = []
  for (let i = 0; i < 2; i++)
    phaseTwo.call(call('app:10.0.0.1:1', { timeout: 100 }), (outcome) => void outcomes.push(outcome))
  now = 100
  phaseTwo.sweep()
  t.deepEqual(counted, ['no-answer', 'no-answer'], 'for who counts it comes too late')
  now = 599_999
  phaseTwo.sweep()
  const bytes = result(5)
  phaseTwo.answered(rm.as, rm.sent[0]!.header.id, bytes, 0, bytes.length, V1)
  t.deepEqual(outcomes, [5])
  now = 600_000
  phaseTwo.sweep()
  t.deepEqual(outcomes, [5, 'no-answer'])
  t.is(counted.length, 2)
  t.is(phaseTwo.size, 0)
  t.is(rm.as.calls.size, 0)
})

slowTest('a call that waits for minutes holds little memory', async (t) => {
  const phaseTwo = start(() => 0)
  const rm = session('app', '10.0.0.1', 1)
  phaseTwo.rms.add(rm.as, ['r'])
  const make = () => {
    const large = call('app:10.0.0.1:1')
    phaseTwo.call(large, () => {})
    return new WeakRef(large)
  }
  const left = make()
  // An object that a WeakRef returned is kept until the end of the turn.
  await new Promise((resolve) => setImmediate(resolve))
  collectGarbage()
  t.is(left.deref(), undefined)
  t.is(phaseTwo.size, 1)
})

test('undo logs: one RM of each resource is told, but none that is too old', (t) => {
  const phaseTwo = start(() => 0)
  const old = session('app', '10.0.0.1', 1, '0.6.1', 0)
  const a = session('app', '10.0.0.1', 2)
  const b = session('app', '10.0.0.1', 3)
  phaseTwo.rms.add(old.as, ['db1', 'db2'])
  phaseTwo.rms.add(a.as, ['db1'])
  phaseTwo.rms.add(b.as, ['db1'])
  phaseTwo.deleteUndoLogs(7)
  t.is(old.sent.length, 0)
  t.is(a.sent.length + b.sent.length, 1)
  t.like(a.sent[0], { message: { type: 111, resourceId: 'db1', saveDays: 7, branchType: 0 } })
  t.is(a.sent[0]!.header.messageType, 2)
})
