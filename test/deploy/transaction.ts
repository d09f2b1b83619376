// The proof that an installation works.
import type { ExecutionContext } from 'ava'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { connect } from '../support/processes.ts'

/** Locks a row, and commits. Resolves with the XID. */
export async function assertCommits(t: ExecutionContext, port: number, host = '127.0.0.1'): Promise<string> {
  const tm = await connect(t, { host, port })
  const rm = await connect(t, { host, port })
  await tm.registerTM()
  await rm.registerRM('db')
  const { xid } = await tm.begin()
  t.like(await rm.register(xid, 'db', BranchType.AT, 'stock:1'), { resultCode: 1 })
  t.like(await tm.commit(xid), { globalStatus: GlobalStatus.Committed })
  return xid
}
