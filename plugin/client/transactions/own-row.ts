// The error of a call that waits for a row of its own transaction. XA finds that out (xa/own-waits.ts), and each caller
// on the way back makes the error anew from the reason in the answer, so that none of them invites a repeat.
import { SeataError } from '../common/errors.ts'
import { withReason } from '../common/reasons.ts'

export const OWN_ROW = 'a wait for a row of the same transaction'

export function ownRowError(xid: string): SeataError {
  const text =
    'a statement waits for a row that another call of its own transaction keeps locked until the commit, so no repeat can succeed: let one call do all the work on that row, such as one call for the whole cart'
  return withReason(new SeataError('SEATA_STATEMENT_UNSUPPORTED', text, { xid }), OWN_ROW)
}
