// The history keeps copies of transactions. Operators see the same of a copy as of the transaction itself.
import test from 'ava'
import { detailOf } from '../../../tc-core/core/inspect/detail.ts'
import type { End } from '../../../tc-core/core/inspect/summary.ts'
import { copyOf } from '../../../tc-core/history/ended.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { finish, World } from '../core/views.ts'

const { PhaseOne_Failed, PhaseTwo_Committed, PhaseTwo_Rollbacked, PhaseTwo_RollbackFailed_Unretryable } = BranchStatus

/** A transaction with branches at different times. */
function open(w: World): string {
  const xid = w.begin(5_000)
  for (const key of ['1,2', '3']) {
    w.pass(3)
    w.at(xid, `${xid.replaceAll(':', '-')}:${key}`, `r${key}`)
  }
  w.pass(3)
  w.report(xid, w.tcc(xid), BranchStatus.PhaseOne_Done, 'data')
  return xid
}

const ENDS: Readonly<Record<string, (w: World) => void>> = {
  committed: (w) => void w.commit(open(w)),
  'rolled back when an RM is back': (w) => {
    w.rollback(open(w))
    w.fail('not-connected')
    w.pass(1_000)
  },
  'rolled back because of a branch': (w) => {
    const xid = open(w)
    w.report(xid, w.tcc(xid), PhaseOne_Failed)
    w.rollback(xid)
  },
  'timed out': (w) => {
    open(w)
    w.pass(5_001)
  },
  'rolled back by an operator': (w) => void w.act('rollback', open(w)),
  'given up by an operator': (w) => {
    const xid = open(w)
    w.rollback(xid)
    w.answer(PhaseTwo_RollbackFailed_Unretryable)
    w.pass(15_000)
    w.act('give-up', xid)
  },
  'a saga': (w) => {
    const xid = w.begin(5_000, '$Saga_order')
    w.register(xid, BranchType.SAGA)
    w.pass(10)
    w.globalReport(xid, GlobalStatus.Committed)
  }
}

for (const [name, tell] of Object.entries(ENDS)) {
  test(`${name}: the copy shows what the transaction does`, (t) => {
    const w = new World()
    const seen: (() => void)[] = []
    w.state.onEnded = (session, status) => {
      const end: End = { status, at: w.now }
      const copy = copyOf(session)
      seen.push(() => t.deepEqual(finish(detailOf(w.led, copy, end)), finish(detailOf(w.led, session, end))))
    }
    tell(w)
    while (w.calls.length > 0) {
      w.pass(7)
      w.answer(w.calls[0]!.kind === 'commit' ? PhaseTwo_Committed : PhaseTwo_Rollbacked)
    }
    t.true(w.atRest)
    t.is(seen.length, 1)
    // The history asks later.
    for (const compare of seen) compare()
  })
}
