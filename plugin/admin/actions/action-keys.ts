// Adds to a transaction the keys that the handlers of its actions get. Services pass such a key on to their providers,
// so a refund by hand needs it.
import type { TransactionDetail } from '../../../tc-core/operator/operator.ts'

/** How the client for Node.js begins the application data of an action. Other clients give their handlers no key. */
const OWN_ENVELOPE = /^\{(?:"unseenCommit":true,)?"actionContext":\{"actionName":"(?:[^"\\]|\\.)*"(?:,"input":|\})/

export function withActionKeys(transaction: TransactionDetail): TransactionDetail {
  const branchList = transaction.branchList.map((branch) =>
    OWN_ENVELOPE.test(branch.applicationData) ? { ...branch, key: `${transaction.xid}:${branch.id}` } : branch
  )
  return { ...transaction, branchList }
}
