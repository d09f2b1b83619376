// A registration waits for a locked row, first come first served. Every case runs with the row's home in the transactions' fragment, and in another one.
import test from 'ava'
import { NOT_NOW } from '../../../../tc-core/core/step/answers.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { MAX_WAITERS, MAX_WAITERS_OF_ROW } from '../../../../tc-core/core/step/row-queues.ts'
import type { Rule } from '../../../../tc-core/core/step/rules.ts'
import { runs } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import type { Register } from '../clients.ts'
import { clientOf, Harness } from '../harness.ts'
import { holds, locked, named, open, scripted } from '../script.ts'
import { World } from '../world-of-fragments.ts'

const LOCK_WAIT = 200
const statesOf = (registers: readonly Register[]) => registers.map(({ state }) => state).join(' ')

function pass(w: World, ms: number): void {
  w.elapse(ms)
  w.settle()
}

function asks(w: World, fragment: number, rows: readonly string[], data = '') {
  const transaction = open(w, fragment)
  const register = transaction.register(rows, data)
  w.settle()
  return Object.assign(register, { transaction })
}

/** The home of the rows 0, 3, 6 and so on is fragment 0. */
for (const [where, own] of Object.entries({ 'at the home': 0, 'in another fragment': 1 })) {
  /** A transaction holds row 0, and others wait for it. */
  function contended(waiters: number, without?: Rule, lockWait = LOCK_WAIT) {
    const w = scripted({ without }, { lockWait })
    const holder = open(w, own)
    holds(w, holder, ['0'])
    return { w, holder, queue: Array.from({ length: waiters }, () => asks(w, own, ['0'])) }
  }

  test(`${where}: each commit hands the row to the next one, in the order of arrival`, (t) => {
    const { w, holder, queue } = contended(3)
    // Long enough for owners to repeat their questions.
    pass(w, 150)
    t.is(statesOf(queue), 'asked asked asked')
    holder.end('commit')
    queue.push(asks(w, own, ['0']))
    t.is(statesOf(queue), 'holds asked asked asked')
    pass(w, 150)
    queue[0]!.transaction.end('commit')
    w.settle()
    t.is(statesOf(queue), 'holds holds asked asked')
    t.is(w.clients.refused, 0)
  })

  test(`${where}: rule yield-to-rollback: all are refused when the holder starts to roll back, before its RM has answered`, (t) => {
    const after = (without?: Rule) => {
      const { w, holder, queue } = contended(2, without)
      holder.end('rollback')
      w.settle(({ kind }) => kind !== 'call')
      return statesOf(queue)
    }
    t.is(after(), 'failed failed')
    t.is(after('yield-to-rollback'), 'asked asked')
  })

  test(`${where}: rule short-wait: nobody waits for an old holder, so a cycle ends`, (t) => {
    const after = (without?: Rule) => {
      const { w, holder } = contended(0, without)
      const other = open(w, own)
      holds(w, other, ['3'])
      const cycle = [holder.register(['3']), other.register(['0'])]
      w.settle()
      pass(w, LOCK_WAIT - 1)
      const before = statesOf(cycle)
      pass(w, 1)
      return [before, statesOf([...cycle, asks(w, own, ['0'])])]
    }
    t.deepEqual(after(), ['asked asked', 'failed failed failed'])
    t.deepEqual(after('short-wait'), ['asked asked', 'asked asked asked'])
  })

  test(`${where}: a holder stays old when the home has asked for it, and under a new leader`, (t) => {
    const { w } = contended(0)
    pass(w, 1_500)
    t.is(statesOf([asks(w, own, ['0']), asks(w, own, ['0'])]), 'failed failed')
    w.takeOver(0)
    t.regex(asks(w, own, ['0']).answer!.msg!, /t:0/)
  })

  test(`${where}: limit: nobody waits longer than five times lockWait, and only so many wait for one row`, (t) => {
    const { w, holder, queue } = contended(MAX_WAITERS_OF_ROW + 1)
    t.is(statesOf(queue.slice(-2)), 'asked failed')
    for (const transaction of [holder, ...queue.slice(0, 5).map((one) => one.transaction)]) {
      t.is(queue.at(-2)!.state, 'asked')
      transaction.end('commit')
      w.settle()
      pass(w, 170)
    }
    t.is(queue.at(-2)!.state, 'failed')
    t.is(w.leader(0).core.queues.size, 0)
  })

  test(`${where}: a waiter that is rolled back gets nothing, and its place goes to the next one`, (t) => {
    const { w, holder, queue } = contended(2)
    queue[0]!.transaction.end('rollback')
    w.settle()
    holder.end('commit')
    w.settle()
    t.is(statesOf(queue), 'failed holds')
    t.is(locked(w, 0), 1)
  })

  test(`${where}: a second branch of the new holder does not wait behind others`, (t) => {
    const { w, holder, queue } = contended(2)
    const second = queue[0]!.transaction.register(['0'])
    w.settle()
    holder.end('commit')
    w.settle()
    t.is(statesOf([...queue, second]), 'holds asked holds')
  })

  test(`${where}: nobody waits if it is turned off, or with a large registration`, (t) => {
    t.is(statesOf(contended(1, undefined, 0).queue), 'failed')
    t.is(asks(contended(0).w, own, ['0'], 'x'.repeat(4_096)).state, 'failed')
  })
}

test('a branch with rows at several homes does not wait, because it would keep some of them meanwhile', (t) => {
  const w = scripted({}, { lockWait: LOCK_WAIT })
  holds(w, open(w, 0), ['0'])
  t.is(statesOf([asks(w, 1, ['0', '1']), asks(w, 1, ['0', '2'])]), 'failed failed')
})

test('a client whose merged requests are answered as a whole does not wait', (t) => {
  const w = scripted({}, { lockWait: LOCK_WAIT })
  holds(w, open(w, 0), ['0'])
  const register = open(w, 0).register(['0'])
  Object.assign(w.net[0]!.kind === 'request' ? w.net[0]!.sending : {}, { client: clientOf('2.2.0') })
  w.settle()
  t.is(register.state, 'failed')
})

test('a retry at a new leader takes the waiter out of the queue', (t) => {
  const w = scripted({}, { lockWait: LOCK_WAIT })
  holds(w, open(w, 0), ['0'])
  const register = asks(w, 1, ['0'])
  w.takeOver(1)
  w.clients.askAgain(register.ask)
  w.settle((packet) => !named('unlockRows')(packet))
  t.is(register.state, 'failed')
  t.is(w.leader(0).core.queues.size, 0)
})

test('limit: only so many wait in a fragment', (t) => {
  const w = scripted({}, { lockWait: LOCK_WAIT })
  const rows = Array.from({ length: MAX_WAITERS / MAX_WAITERS_OF_ROW + 1 }, (_, n) => `${3 * n}`)
  holds(w, open(w, 0), rows)
  const waiter = open(w, 0)
  const all = Array.from({ length: MAX_WAITERS + 1 }, (_, n) => {
    const register = waiter.register([rows[n % rows.length]!])
    w.settle()
    return register
  })
  t.is(statesOf(all.slice(-2)), 'asked failed')
})

slowTest('random walks with queues, moves, lost messages and deposed leaders find no breach', (t) => {
  const first = Number(process.env.SEED ?? 1)
  for (let seed = first; seed < first + Number(process.env.WALKS ?? runs(25, 2_000)); seed++) {
    const w = new World(seed, { moving: seed % 3 === 0, careless: seed % 2 === 0, settings: { lockWait: 800 } })
    t.is(w.run(700), null, `seed ${seed}`)
    for (const { core } of w.leaders) t.is(core.queues.size, 0)
  }
})

test('a leader that is behind its fence lets nobody wait, because only a request that has just arrived can be sent back at once', (t) => {
  const h = new Harness({ lockWait: LOCK_WAIT })
  h.at(h.begin(), 't:1')
  h.state.fence = 1
  const out = new Outputs()
  const message = { type: 11, xid: h.begin(), branchType: 0, resourceId: 'r', lockKey: 't:1', applicationData: '' }
  h.fragment.step(h.now, { kind: 'request', request: { client: h.client, message } }, out)
  t.is(out.replies[0]?.message, NOT_NOW)
  t.is(h.fragment.queues.size, 0)
})
