// XA branches that their database does not know at the commit. The generated test repeats one case with SEED=N.
import test from 'ava'
import { summaryOf } from '../../../../tc-core/core/inspect/summary.ts'
import { MAX_LOGGED } from '../../../../tc-core/core/model/notes.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Harness } from '../harness.ts'
import { random } from '../random.ts'

const { PhaseTwo_Committed: DONE, PhaseTwo_CommitFailed_Retryable: LATER } = BranchStatus
const NOT_FOUND = BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable
const TIMEOUT = 10_000
/** When a missing branch is judged, in ms after the begin. */
const OVERDUE = TIMEOUT + 60_000

/** A transaction with a branch of each type. The resources are named by their places. */
function order(...types: number[]) {
  const h = new Harness()
  const xid = h.begin(TIMEOUT)
  for (const [i, type] of types.entries()) h.register(xid, type, { resourceId: `${i}`, lockKey: `t:${i}` })
  const session = () => h.state.sessions.get(xid)!
  const marks: boolean[] = []
  const watch = () => {
    h.state.onEnded = (ended) => void marks.push(summaryOf(ended, null).unconfirmed === true)
  }
  /** Lets time pass, and answers every call. Returns the resources that were called. */
  const run = (ms: number, answer: (resource: string) => number) => {
    const called = new Set<string>()
    watch()
    for (let left = ms; left >= 0; left -= 1_000) {
      while (h.calls.length > 0) {
        called.add(h.calls[0]!.resourceId)
        h.answer(answer(h.calls[0]!.resourceId))
      }
      if (left > 0) h.pass(1_000)
    }
    return [...called]
  }
  return { h, xid, session, marks, run }
}

const { XA, TCC, AT } = BranchType

test('two lost XA branches hold up the others until they are overdue, and then wait for an operator', (t) => {
  const { h, xid, session, run } = order(TCC, XA, XA, AT, XA, TCC)
  const answer = (resource: string) => (resource === '1' || resource === '4' ? NOT_FOUND : DONE)
  h.commit(xid)
  t.deepEqual(run(OVERDUE, answer), ['1', '2', '4'])
  t.is(h.outcome(xid), GlobalStatus.CommitRetrying)
  t.deepEqual(run(1_000, answer), ['1', '4', '0', '3', '5'])
  t.is(h.outcome(xid), GlobalStatus.CommitFailed)
  t.deepEqual(
    session().branches.map(({ resourceId }) => resourceId),
    ['1', '4']
  )
  t.deepEqual(run(5_000, answer), [])
  h.restart()
  t.regex(summaryOf(session(), null).trouble, /does not know the XA branch: No call can have committed it/)
  t.is(h.act('retry', xid).refused, null)
  t.deepEqual(run(5_000, answer), ['1', '4'])
  t.is(h.outcome(xid), GlobalStatus.CommitFailed)
  t.true(h.agrees)
})

test('a lost XA branch is left out while another branch fails, and a retry finds it if it is back', (t) => {
  const { h, xid, marks, run } = order(XA, TCC)
  h.commit(xid)
  run(OVERDUE + 1_000, (resource) => (resource === '0' ? NOT_FOUND : LATER))
  t.deepEqual(
    run(3_000, () => LATER),
    ['1']
  )
  t.deepEqual(
    run(3_000, () => DONE),
    ['1']
  )
  t.is(h.outcome(xid), GlobalStatus.CommitFailed)
  h.act('retry', xid)
  t.deepEqual(
    run(0, () => DONE),
    ['0']
  )
  t.deepEqual(marks, [false])
})

const CERTAIN: Record<string, (h: Harness, xid: string) => void> = {
  'its RM was not connected': (h, xid) => {
    h.commit(xid)
    h.fail('not-connected')
  },
  'its RM answered late': (h, xid) => {
    h.commit(xid)
    h.pass(40_000)
  },
  'the leader changed before the decision': (h, xid) => {
    h.restart()
    h.commit(xid)
  }
}

for (const [story, begin] of Object.entries(CERTAIN)) {
  test(`a missing XA branch is lost although ${story}`, (t) => {
    const { h, xid, run } = order(XA)
    begin(h, xid)
    run(OVERDUE + 2_000, () => NOT_FOUND)
    t.is(h.outcome(xid), GlobalStatus.CommitFailed)
  })
}

const silence = (h: Harness) => {
  h.calls.length = 0
  while (h.calls.length === 0) h.pass(1_000)
}

const DOUBTFUL: Record<string, (h: Harness, xid: string) => void> = {
  'a change of leader': (h, xid) => {
    h.commit(xid)
    h.restart()
  },
  'a broken connection': (h, xid) => {
    h.commit(xid)
    h.fail('no-answer')
  },
  'another error of the database': (h, xid) => {
    h.commit(xid)
    h.answer(LATER)
  },
  'a call that timed out': (h, xid) => {
    h.commit(xid)
    silence(h)
  },
  'a call that timed out, and an absent RM': (h, xid) => {
    h.commit(xid)
    silence(h)
    h.fail('not-connected')
  },
  'a restore': (h, xid) => {
    h.hold()
    h.act('declare', xid, { outcome: 'committed' })
    h.endHold()
  }
}

for (const [story, begin] of Object.entries(DOUBTFUL)) {
  test(`after ${story}, a missing XA branch ends as unconfirmed`, (t) => {
    const { h, xid, marks, run } = order(XA, TCC)
    begin(h, xid)
    run(OVERDUE + 2_000, (resource) => (resource === '0' ? NOT_FOUND : DONE))
    t.is(h.outcome(xid), GlobalStatus.Committed)
    t.deepEqual(marks, [true])
    t.true(h.atRest)
  })
}

test('doubt about one XA branch does not excuse another', (t) => {
  const { h, xid, session, run } = order(XA, XA)
  h.commit(xid)
  h.fail('no-answer')
  run(OVERDUE + 2_000, () => NOT_FOUND)
  t.like(summaryOf(session(), null), { status: 'CommitFailed', unconfirmed: true })
  t.like(session().branches, [{ resourceId: '1' }])
})

test('the mark outlasts a change of leader, and more notes than the log keeps', (t) => {
  const { h, xid, marks, run } = order(XA, TCC)
  const fidget = (times: number) => {
    for (let n = 0; n < times; n++) for (const action of ['pause', 'resume'] as const) h.act(action, xid)
  }
  h.commit(xid)
  h.restart()
  fidget(MAX_LOGGED)
  run(OVERDUE + 2_000, (resource) => (resource === '0' ? NOT_FOUND : LATER))
  fidget(MAX_LOGGED)
  h.restart()
  run(1_000, () => DONE)
  t.deepEqual(marks, [true])
  t.true(h.agrees)
})

test('generated: restarts and lost answers call no operator, and a lost branch never ends as a clean commit', (t) => {
  const seeds = process.env.SEED ? [Number(process.env.SEED)] : Array.from({ length: 150 }, (_, i) => i)
  const seen = new Set<string>()
  for (const seed of seeds) {
    const draw = random(seed)
    const types = [XA, ...Array.from({ length: draw.below(4) }, () => draw.pick([XA, XA, TCC, AT]))]
    const { h, xid, marks, run } = order(...types)
    const isLost = seed % 3 === 0
    const committed = new Set<string>()
    const database = (resource: string) => {
      const isKnown = !committed.has(resource) && !(isLost && resource === '0')
      if (types[Number(resource)] === XA && !isKnown) return NOT_FOUND
      committed.add(resource)
      return DONE
    }
    run(0, database)
    h.commit(xid)
    for (let faults = draw.below(8); faults > 0 && h.state.live(xid); faults--) {
      const resource = h.calls[0]?.resourceId
      const fault = draw.pick(['restart', 'break', 'absent', 'silent', 'error', 'wait', 'none'])
      if (resource === undefined || fault === 'wait') h.pass(draw.pick([1_000, 40_000]))
      else if (fault === 'absent') h.fail('not-connected')
      else if (fault === 'none') h.answer(database(resource))
      else {
        if (draw.next() < 0.6) database(resource)
        if (fault === 'restart') h.restart()
        else if (fault === 'break') h.fail('no-answer')
        else if (fault === 'error') h.answer(LATER)
        else h.calls.shift()
        run(-1, database)
      }
    }
    for (let n = 0; n < 30 && h.state.live(xid) && h.outcome(xid) !== GlobalStatus.CommitFailed; n++)
      run(OVERDUE, database)
    const end =
      h.outcome(xid) === GlobalStatus.CommitFailed ? 'operator' : { true: 'marked', false: 'clean' }[`${marks[0]!}`]
    seen.add(`${isLost ? 'lost' : 'healthy'} ${end}`)
    t.not(end, isLost ? 'clean' : 'operator', `seed ${seed}`)
    t.is(committed.size, types.length - Number(isLost), `seed ${seed}`)
    t.true(h.agrees, `seed ${seed}`)
  }
  if (seeds.length > 1)
    t.deepEqual([...seen].sort(), ['healthy clean', 'healthy marked', 'lost marked', 'lost operator'])
})
