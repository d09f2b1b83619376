// Keeps applications apart, if that is configured: none ends a transaction that another one began, or reports on its
// branches.
import { RateLimited } from '../../base/logger.ts'
import type { MessageOf } from '../../base/schema.ts'
import { parseClientId } from '../../wire/client-id.ts'
import { BranchReport, GlobalCommit, GlobalReport, GlobalRollback } from '../../wire/messages/index.ts'
import type { Request } from '../model/inputs.ts'
import { failure } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { calleeOf } from './remote-actions.ts'

const ENDS: readonly number[] = [GlobalCommit.code, GlobalRollback.code, GlobalReport.code]
/** What the audit log calls the requests that can be refused. */
const ACTIONS: Readonly<Record<number, string>> = {
  [GlobalCommit.code]: 'global-commit',
  [GlobalRollback.code]: 'global-rollback',
  [GlobalReport.code]: 'global-report',
  [BranchReport.code]: 'branch-report'
}

export class Ownership {
  readonly #log = new RateLimited()

  /** Refuses the request if it is about something of another application. Returns false if it may go on. */
  refuses(f: Context, request: Request): boolean {
    const { message, client } = request
    const owners = ownersOf(f, message as MessageOf<typeof BranchReport>)
    const [owner] = owners
    if (owner === undefined || owners.includes(client.applicationId)) return false
    const { type, xid, branchId } = message as MessageOf<typeof BranchReport>
    f.reply(request, failure(message, client, 'SEATA_OTHER_APPLICATION', [xid]), 'confirmed')
    // Every refusal is passed on, because the audit log itself counts repetitions.
    f.audit({
      result: 'refused',
      action: ACTIONS[type]!,
      subject: type === BranchReport.code ? `${xid}, branch ${branchId}` : xid,
      who: client.applicationId,
      from: client.clientId.slice(client.applicationId.length + 1),
      reason: `it belongs to the application ${owner}`
    })
    const text = `${client.clientId} tried to end or change what belongs to the application ${owner}, and was refused`
    this.#log.pass(f.now, (held) => f.note('warn', xid, held > 0 ? `${text}; so were ${held} requests before` : text))
    return true
  }
}

/**
 * The applications that own the transaction or branch that the message would change; none if there is no such thing.
 */
function ownersOf(f: Context, { type, xid, branchId }: MessageOf<typeof BranchReport>): string[] {
  const session = ENDS.includes(type) || type === BranchReport.code ? f.state.live(xid) : undefined
  if (!session) return []
  if (type !== BranchReport.code) return [session.applicationId]
  const branch = session.branch(branchId)
  // The answer of a remote action's provider arrives as a report if it reaches another gateway than the call.
  return branch ? [branch.clientId, calleeOf(f, branch)].map((clientId) => parseClientId(clientId).applicationId) : []
}
