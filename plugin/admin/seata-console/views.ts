// What Seata's console reads of transactions, branches and locked rows: GlobalSessionVO, BranchSessionVO and
// GlobalLockVO in Java. Its MCP tools need times as numbers.
import type {
  BranchDetail,
  LockDetail,
  TransactionDetail,
  TransactionEvent,
  TransactionSummary
} from '../../../tc-core/operator/operator.ts'
import { BranchStatus, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'

/** @param detail undefined if the branches are not wanted, null if the transaction is not known any more */
export function sessionOf(item: TransactionSummary, detail?: TransactionDetail | null) {
  const { xid, application, group, name, status, timeout, begun, ended } = item
  return {
    xid,
    transactionId: transactionIdOf(xid),
    status: GlobalStatus[status as keyof typeof GlobalStatus] ?? GlobalStatus.UnKnown,
    applicationId: application,
    transactionServiceGroup: group,
    transactionName: name,
    timeout,
    beginTime: begun,
    applicationData: null,
    gmtCreate: begun,
    gmtModified: detail?.events.at(-1)?.at ?? ended,
    branchSessionVOs: detail === undefined ? null : (detail?.branchList.map((branch) => branchOf(detail, branch)) ?? [])
  }
}

function branchOf({ xid, events }: TransactionDetail, branch: BranchDetail) {
  return {
    xid,
    transactionId: transactionIdOf(xid),
    branchId: branch.id,
    resourceGroupId: null,
    resourceId: branch.resource,
    branchType: branch.mode,
    status: BranchStatus[branch.status as keyof typeof BranchStatus] ?? BranchStatus.Unknown,
    clientId: branch.client,
    applicationData: branch.applicationData,
    ...timesOf(events, branch.id)
  }
}

/** @param events the events of the transaction that holds the lock */
export function lockOf({ xid, branch, resource, table, key }: LockDetail, events: readonly TransactionEvent[]) {
  return {
    xid,
    transactionId: transactionIdOf(xid),
    branchId: branch,
    resourceId: resource,
    tableName: table,
    pk: key,
    rowKey: `${resource}^^^${table}^^^${key}`,
    // The page sends the group back with its actions, and the naming server then finds only gateways that registered
    // with this group.
    vgroup: null,
    ...timesOf(events, branch)
  }
}

/**
 * When a branch was registered, and when something last happened to it. A time is null if it is not known, as after a
 * change of leader.
 */
function timesOf(events: readonly TransactionEvent[], id: string) {
  const own = events.filter(({ branch }) => branch === id)
  return { gmtCreate: own.find(({ kind }) => kind === 'register')?.at ?? null, gmtModified: own.at(-1)?.at ?? null }
}

export function transactionIdOf(xid: string): string {
  return xid.slice(xid.lastIndexOf(':') + 1)
}
