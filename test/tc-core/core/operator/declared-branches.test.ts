// What an operator may declare about a transaction on hold, for every mixture of up to three branches.
import test from 'ava'
import { BranchStatus, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchReport } from '../../../../tc-core/wire/messages/index.ts'
import { VETO } from '../../../../tc-core/wire/own-client.ts'
import { sequencesOf } from '../../../support/sequences.ts'
import { Harness } from '../harness.ts'

const BRANCHES = {
  at: (h: Harness, xid: string) => h.at(xid, 't:1'),
  tcc: (h: Harness, xid: string) => h.tcc(xid),
  failed: (h: Harness, xid: string) => h.report(xid, h.tcc(xid), BranchStatus.PhaseOne_PrepareFailed),
  veto: (h: Harness, xid: string) =>
    h.request({
      type: BranchReport.code,
      xid,
      ...VETO,
      branchStatus: BranchStatus.PhaseOne_Failed,
      applicationData: ''
    })
}

for (const action of ['declare', 'skip'] as const)
  test(`${action}: one veto or failed branch among others rules the outcome committed out`, (t) => {
    for (const kinds of sequencesOf(['at', 'tcc', 'failed', 'veto'], 3)) {
      const h = new Harness()
      const xid = h.begin()
      for (const kind of kinds) BRANCHES[kind](h, xid)
      h.hold()
      const { refused } = h.act(action, xid, { outcome: 'committed' })
      if (kinds.includes('failed') || kinds.includes('veto'))
        t.deepEqual([refused?.code, h.outcome(xid)], ['decided-otherwise', GlobalStatus.Begin], kinds.join())
      else {
        const decided = kinds.includes('tcc') ? GlobalStatus.Committing : GlobalStatus.AsyncCommitting
        t.deepEqual(
          [refused, h.outcome(xid)],
          [null, action === 'skip' ? GlobalStatus.Committed : decided],
          kinds.join()
        )
      }
    }
  })
