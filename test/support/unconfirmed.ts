// Produces a commit that its XA branch never confirms.
import type { FastifyInstance } from 'fastify'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../client/client.ts'
import { eventually } from './eventually.ts'

/** The options that the coordinator needs. */
export const IMPATIENT = { xaerNotaRetryTimeout: 0, retryPeriod: 20 }

/** Returns the XID when the transaction has ended. */
export async function commitUnconfirmed(
  { app, client }: { app: FastifyInstance; client: SeataClient },
  resource: string
): Promise<string> {
  const answers: number[] = [BranchStatus.PhaseTwo_CommitFailed_Retryable]
  client.onBranch = (_, kind) =>
    kind === 'rollback'
      ? BranchStatus.PhaseTwo_Rollbacked
      : (answers.pop() ?? BranchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable)
  // The branch is judged at twice the timeout, so use the shortest one in which this machine gets to the commit.
  for (let timeout = 100; ; timeout *= 2) {
    const { xid } = await client.begin('buy', timeout)
    await client.register(xid, resource, BranchType.XA, '')
    if ((await client.commit(xid)).globalStatus !== GlobalStatus.CommitRetrying) continue
    const url = `/api/v1/transactions/${encodeURIComponent(xid)}`
    await eventually(async () => (await app.inject({ url })).json().stage === 'ended')
    return xid
  }
}
