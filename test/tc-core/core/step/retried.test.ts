// Transactions that keep failing: the room that a service's may take, and the budget for their retries.
import test from 'ava'
import {
  ALERTED_BACKLOG,
  FAILING_RETRIES_PER_SECOND as BUDGET,
  MAX_CALLS_PER_RESOURCE
} from '../../../../tc-core/base/limits.ts'
import { HTTP_APPLICATION } from '../../../../tc-core/wire/client-id.ts'
import { BranchStatus, BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { clientOf, Harness, type HarnessOptions } from '../harness.ts'

const { PhaseTwo_Committed: DONE, PhaseTwo_CommitFailed_Retryable: FAILED } = BranchStatus

class Shop extends Harness {
  constructor(options: HarnessOptions = {}) {
    super({ packed: false, ...options })
  }

  /** Leaves a transaction whose commit has failed. Returns null if its branch is refused. */
  owe(service = 'app', resourceId = 'r', applicationData = ''): string | null {
    this.client = clientOf('2.6.0', service)
    const xid = this.begin()
    if (this.register(xid, BranchType.TCC, { resourceId, applicationData }).resultCode !== 1) {
      this.rollback(xid)
      return null
    }
    this.commit(xid)
    this.step({ kind: 'answered', call: this.calls.pop()!.id, branchStatus: FAILED })
    return xid
  }

  /** Returns how many it could leave. */
  fill(...args: Parameters<Shop['owe']>): number {
    let count = 0
    while (this.owe(...args)) count++
    return count
  }

  /** Lets the first two retries fail, which need no turn. */
  age(): void {
    this.serve(2_000, () => FAILED)
  }

  /** Answers all calls for a while, and returns their XIDs. */
  serve(ms: number, statusOf: (xid: string) => number): string[] {
    const called: string[] = []
    for (let passed = 0; passed < ms; passed += 10) {
      this.pass(10)
      while (this.calls.length > 0) {
        called.push(this.calls[0]!.xid)
        this.answer(statusOf(this.calls[0]!.xid))
        this.pass(0)
      }
    }
    return called
  }
}

const SMALL = { limits: { maxTransactions: 40 } }

test('safety rule 5: the failing transactions of a service take half of the room that others leave', (t) => {
  const shop = new Shop(SMALL)
  t.deepEqual([shop.fill('a'), shop.fill('b'), shop.fill('c')], [20, 10, 5])
})

test('the resources of a service share its room, and one without failures is still served', (t) => {
  const shop = new Shop(SMALL)
  t.deepEqual([shop.fill('a', 'pay'), shop.fill('a', 'refund')], [20, 1])
})

test('each participant over plain HTTP counts as a service', (t) => {
  const shop = new Shop(SMALL)
  t.deepEqual([shop.fill(HTTP_APPLICATION, 'http:pay'), shop.fill(HTTP_APPLICATION, 'http:ship')], [20, 10])
})

test('limit: the room comes back when transactions end or need an operator, and a new leader counts them', (t) => {
  const shop = new Shop(SMALL)
  const first = shop.owe()!
  shop.fill()
  shop.restart()
  t.is(shop.fill(), 0)
  shop.act('pause', first)
  shop.calls.shift()
  shop.answer(BranchStatus.PhaseTwo_CommitFailed_Unretryable)
  t.is(shop.fill(), 2)
  for (let round = 0; round < 3; round++) {
    shop.serve(1_000, () => DONE)
    t.is(shop.fill(), 20)
  }
})

test('limit: failing transactions take half of the memory, and so do queued calls', (t) => {
  const data = 'x'.repeat(48_000)
  const failing = new Shop()
  failing.memory.roomBytes = 980_000
  t.is(failing.fill('app', 'r', data), 10)

  const hanging = new Shop()
  Object.assign(hanging.memory, { roomBytes: 980_000, isHalfFull: true })
  const commit = (applicationData: string) => {
    const xid = hanging.begin()
    const isRegistered = hanging.register(xid, BranchType.TCC, { applicationData }).resultCode === 1
    hanging.commit(xid)
    return isRegistered
  }
  while (hanging.fragment.calls.size === hanging.calls.length) commit('')
  for (let round = 0; round < 2; round++) {
    t.is(Array.from({ length: 20 }, () => commit(data)).filter(Boolean).length, 10)
    for (let n = 0; n < 11; n++) hanging.answer(DONE)
    commit('')
  }
})

test('the queued calls of all resources of a service count, but only while the memory is half full', (t) => {
  const shop = new Shop()
  shop.memory.roomBytes = 980_000
  const commit = (resourceId: string, applicationData = '') => {
    const xid = shop.begin()
    const isRegistered = shop.register(xid, BranchType.TCC, { resourceId, applicationData }).resultCode === 1
    shop.commit(xid)
    return isRegistered
  }
  for (const resourceId of ['a', 'b']) for (let n = 0; n <= MAX_CALLS_PER_RESOURCE; n++) commit(resourceId)
  for (let n = 0; n < 11; n++) t.true(commit('a', 'x'.repeat(48_000)))
  t.true(commit('a'))
  shop.memory.isHalfFull = true
  t.deepEqual([commit('a'), commit('b'), commit('c')], [false, false, true])
})

test('a few old failures do not stop a service, although another one has taken all the room', (t) => {
  const shop = new Shop()
  for (let n = 0; n < 30; n++) shop.owe('large', 'r', 'x'.repeat(48_000))
  shop.memory.roomBytes = 1_000_000
  const count = shop.fill('small', 'r', 'x'.repeat(1_000))
  t.true(count > 3 && count < 15, `${count}`)
})

test('the rows of a failing rollback count as its memory', (t) => {
  const shop = new Shop()
  shop.memory.roomBytes = 300_000
  const xid = shop.begin()
  shop.at(xid, `t:${Array.from({ length: 1_000 }, (_, n) => n)}`)
  shop.rollback(xid)
  shop.answer(BranchStatus.PhaseTwo_RollbackFailed_Retryable)
  t.is(shop.owe(), null)
})

test('a transaction counts for the service whose call has failed last', (t) => {
  const shop = new Shop({ limits: { maxTransactions: 2 } })
  const xid = shop.begin()
  for (const service of ['a', 'b']) shop.register(xid, BranchType.TCC, { clientId: `${service}:10.0.0.1:1` })
  shop.commit(xid)
  shop.fail('not-connected')
  const admitted = () => ['a', 'b'].filter((service) => shop.fragment.calls.admit('r', service))
  t.deepEqual(admitted(), ['b'])
  shop.pass(1_000)
  shop.fail('not-connected')
  shop.answer(FAILED)
  t.deepEqual(admitted(), ['a'])
  shop.serve(1_000, () => DONE)
  t.true(shop.atRest && shop.fragment.calls.retried.isEmpty)
})

/** If the service fails in so many fragments of the node, each may fail 100 times a second. */
const TENTH = { failingFragments: () => BUDGET / 100 }

test('below the budget, each failing branch is retried every second', (t) => {
  const shop = new Shop(TENTH)
  const xids = Array.from({ length: 100 }, () => shop.owe())
  for (let second = 0; second < 3; second++) t.deepEqual(shop.serve(1_000, () => FAILED).sort(), xids.toSorted())
})

test('limit: above the budget, failing branches take turns, and other services do not wait', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 500; n++) shop.owe()
  const other = shop.owe('other')
  shop.age()
  const called = shop.serve(10_000, () => FAILED)
  const own = called.filter((xid) => xid !== other)
  t.deepEqual([called.length - own.length, own.length, new Set(own.slice(0, 500)).size], [10, 1_000, 500])
  t.deepEqual(own.slice(500).sort(), own.slice(0, 500).sort())
})

test('a rollback does not keep its row behind the backlog of another resource', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 1_000; n++) shop.owe('app', 'mail')
  shop.age()
  const xid = shop.begin()
  shop.at(xid, 'stock:1', 'db')
  shop.rollback(xid)
  shop.serve(4_000, (called) => (called === xid ? BranchStatus.PhaseTwo_RollbackFailed_Retryable : FAILED))
  t.true(shop.state.live(xid)!.at - shop.now <= 1_020, 'operators see that its turn is near')
  shop.serve(2_000, (called) => (called === xid ? BranchStatus.PhaseTwo_Rollbacked : FAILED))
  t.true(shop.lockable('', 'stock:1', 'db'))
})

test('a repaired resource catches up at full speed beside a broken one, which stays within the budget', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 500; n++) shop.owe('app', 'mail')
  const repaired = new Set(Array.from({ length: 500 }, () => shop.owe('app', 'pay')))
  shop.age()
  shop.serve(2_000, () => FAILED)
  const called = shop.serve(2_000, (xid) => (repaired.has(xid) ? DONE : FAILED))
  const own = called.filter((xid) => repaired.has(xid)).length
  t.is(own, 500)
  t.true(called.length - own <= 300, `${called.length - own}`)
})

test('limit: many resources with a few failures share one budget, and do not starve a long line', (t) => {
  const shop = new Shop(TENTH)
  const long = new Set(Array.from({ length: 100 }, () => shop.owe('app', 'long')))
  for (let n = 0; n < 300; n++) shop.owe('app', `r${n % 200}`)
  shop.age()
  shop.serve(2_000, () => FAILED)
  const called = shop.serve(10_000, () => FAILED)
  t.deepEqual([called.length, new Set(called.filter((xid) => !long.has(xid))).size], [1_000, 300])
  t.true(called.filter((xid) => long.has(xid)).length >= 4)
})

test('the first two retries of a transaction need no turn, and their successes add no tokens', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 2_000; n++) shop.owe()
  shop.age()
  shop.serve(1_000, () => FAILED)
  const failing = shop.owe()!
  const passing = new Set(Array.from({ length: 300 }, () => shop.owe()))
  const called = shop.serve(5_000, (xid) => (passing.has(xid) ? DONE : FAILED))
  t.deepEqual([called.filter((xid) => xid === failing).length, called.length], [2, 2 + 300 + 500])
})

test('a new leader grants no free retries to old failures', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 500; n++) shop.owe()
  shop.restart()
  t.is(shop.serve(2_500, () => FAILED).length, 500 + 200)
})

test('retries that succeed use none of the budget', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 500; n++) shop.owe()
  shop.age()
  shop.serve(2_000, () => FAILED)
  t.is(shop.serve(1_000, () => DONE).length, 500)
  t.true(shop.atRest)
})

test('a transaction with many failing branches takes a token for each', (t) => {
  const shop = new Shop(TENTH)
  const xid = shop.begin()
  for (let n = 0; n < 400; n++) shop.at(xid, `t:${n}`)
  shop.commit(xid)
  shop.serve(10, () => FAILED)
  shop.age()
  t.is(shop.serve(7_500, () => FAILED).length, 2 * 400)
})

test('a branch takes a further token for each 4 KiB of its data, and gives all back when it succeeds', (t) => {
  const shop = new Shop(TENTH)
  for (let n = 0; n < 100; n++) shop.owe('app', 'r', 'x'.repeat(4 * 4_096))
  shop.age()
  t.is(shop.serve(3_000, () => FAILED).length, 3 * 20)
  t.is(shop.serve(1_000, () => DONE).length, 100)
})

test('the timer of a waiting transaction, which operators see, is at most a move of the line after its turn', (t) => {
  const shop = new Shop(TENTH)
  const xids = Array.from({ length: 200 }, () => shop.owe('app', 'r', 'x'.repeat(4_096))!)
  shop.age()
  const early = shop.serve(1_000, () => FAILED)
  const waiting = xids.filter((xid) => !early.includes(xid)).map((xid) => shop.state.live(xid)!)
  const last = waiting.reduce((a, b) => (b.at > a.at ? b : a))
  t.is(last.at - shop.now, 4_000)
  t.false(shop.serve(2_990, () => FAILED).includes(last.xid))
  t.true(shop.serve(1_010, () => FAILED).includes(last.xid))
})

test('an operator need not wait for the turn of a transaction, and a paused one loses it', (t) => {
  const shop = new Shop(TENTH)
  const xids = Array.from({ length: 500 }, () => shop.owe()!)
  shop.age()
  const early = shop.serve(1_000, () => FAILED)
  const [retried, paused] = xids.filter((xid) => !early.includes(xid))
  shop.act('pause', paused!)
  shop.act('retry', retried!)
  const [call] = shop.calls.splice(0)
  t.is(call!.xid, retried!)
  const later = shop.serve(6_000, () => FAILED)
  t.deepEqual([later.includes(paused!), later.includes(retried!)], [false, false])
})

/** Leaves 300 failing transactions, and returns the 200 that wait for their turn. */
function waitingIn(shop: Shop): string[] {
  const xids = Array.from({ length: 300 }, () => shop.owe()!)
  shop.age()
  const early = new Set(shop.serve(1_000, () => FAILED))
  return xids.filter((xid) => !early.has(xid))
}

test('a transaction whose call is under way at its turn takes no token, and is not called twice', (t) => {
  const shop = new Shop(TENTH)
  const waiting = waitingIn(shop)
  for (const xid of waiting) shop.act('retry', xid)
  t.is(shop.calls.splice(0).length, 200)
  const called = shop.serve(1_500, () => FAILED)
  t.deepEqual([called.length, called.filter((xid) => waiting.includes(xid))], [100, []])
})

test('transactions that leave the line do not delay the next attempt that operators see', (t) => {
  const shop = new Shop(TENTH)
  const [last, ...others] = waitingIn(shop)
  for (const xid of others) shop.act('pause', xid)
  const session = shop.state.live(last!)!
  t.false(shop.fragment.calls.retried.hasTurn(session))
  t.is(session.at - shop.now, 1_010, 'it needs one token, and the line moves by 100')
})

slowTest('operators hear of a service from 10,000 failing branches on, and it is still served', (t) => {
  const shop = new Shop()
  for (let n = 1; n < ALERTED_BACKLOG; n++) shop.owe()
  t.deepEqual(shop.fragment.calls.retried.backlogs, [])
  shop.owe()
  t.deepEqual(shop.fragment.calls.retried.backlogs, [{ service: 'app', branches: 10_000 }])
  t.not(shop.owe(), null)
})
