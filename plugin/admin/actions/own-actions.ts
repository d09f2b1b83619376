// Completes the details of a transaction with what they imply about the actions of our client: their states, the steps
// behind a timeout, and the keys that their handlers get. Services pass such a key on to their providers, so an
// operator needs it for a refund by hand.
import { beforeTimeout, stateOf, withActions } from '../../../tc-core/operator/actions.ts'
import type { BranchDetail, TransactionDetail } from '../../../tc-core/operator/operator.ts'

/** How the client for Node.js begins the application data of an action. Other clients give their handlers no key. */
const OWN_ENVELOPE = /^\{(?:"unseenCommit":true,)?"actionContext":\{"actionName":"(?:[^"\\]|\\.)*"(?:,"input":|\})/

export function withOwnActions(transaction: TransactionDetail): TransactionDetail {
  const { xid, cause } = transaction
  const branchList = described(transaction).map((branch) => ({
    ...branch,
    ...(branch.action && { action: { ...branch.action, state: stateOf(branch.action, branch) } }),
    ...(OWN_ENVELOPE.test(branch.applicationData) && { key: `${xid}:${branch.id}` })
  }))
  const detail = { ...transaction, branchList }
  return cause?.kind === 'timeout' ? { ...detail, cause: { ...cause, ...beforeTimeout(detail) } } : detail
}

/**
 * The branches, each with its `action`. A node of 3.0.0 and its history do not give that field, so it is then derived
 * from each branch's application data. That fails for data that was cut to fit into the details.
 */
function described({ branchList, status }: TransactionDetail): readonly BranchDetail[] {
  if (branchList.some(({ action }) => action)) return branchList
  const data = branchList.map(({ applicationData }) => applicationData)
  return withActions(branchList, data, status.includes('Commit'))
}
