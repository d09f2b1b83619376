// Hides transactions that hold rows among several pages of other ones at real Java servers, and checks that their console gives them away.
import type { ExecutionContext } from 'ava'
import { JavaConsole } from '../../gateway/java/java-console.ts'
import { JavaUpstream } from '../../gateway/java/java-upstream.ts'
import { type JavaUrl, parseJavaUrl } from '../../gateway/java/java-url.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../client/client.ts'
import { eventually } from '../support/eventually.ts'
import { recordingLog } from '../support/log.ts'
import { connect } from '../support/processes.ts'
import type { JavaServers } from './java-servers.ts'

/** More than a page of the console. */
const MANY = 120
const GROUP = 'hidden'
const TIMEOUT_MS = 600_000

/** Leaves more than two pages of ended rollbacks behind, which db and redis mode go on listing. */
export async function findsRowHolders(t: ExecutionContext, java: JavaServers): Promise<void> {
  const console = await consoleOf(t, java)
  const open = async () => (await console.open([GROUP])).xids
  const [tm, others, rm] = [
    await clientOf(t, java, GROUP),
    await clientOf(t, java, 'others'),
    await clientOf(t, java, GROUP, 'jdbc:hidden')
  ]
  const begin = async (client: SeataClient) => (await client.begin('test', TIMEOUT_MS)).xid
  const beginMany = () => Promise.all(Array.from({ length: MANY }, () => begin(others)))

  const [before, xid, after] = [await beginMany(), await begin(tm), await beginMany()]
  t.deepEqual(await open(), [xid], 'an open transaction')
  t.is((await console.sessions()).sessions.length, 2 * MANY + 1, 'transactions in the web console')
  await Promise.all(before.map((one) => others.rollback(one)))
  t.like(await rm.register(xid, 'jdbc:hidden', BranchType.AT, 't:0'), { resultCode: 1 })

  const called = Promise.withResolvers<void>()
  const answer = Promise.withResolvers<number>()
  rm.onBranch = () => {
    called.resolve()
    return answer.promise
  }
  const rolledBack = tm.rollback(xid).catch(() => {})
  await called.promise
  await Promise.all(after.map((one) => others.rollback(one)))
  t.deepEqual(await open(), [xid], 'a rollback under way')

  // Now the table of locks does not fit on a page either.
  const batch = await begin(others)
  const rows = Array.from({ length: MANY }, (_, i) => i + 1)
  t.like(await rm.register(batch, 'jdbc:hidden', BranchType.AT, `t:${rows}`), { resultCode: 1 })
  t.deepEqual(await open(), [xid], 'a rollback under way, with many locked rows')
  const shown = (await console.sessions()).sessions.map((one) => one.xid)
  t.deepEqual(shown.sort(), [xid, batch].sort(), 'the web console shows no ended rollbacks')

  answer.resolve(BranchStatus.PhaseTwo_Rollbacked)
  await rolledBack
  await eventually(async () => (await open()).length === 0, 'the end of the rollback')
  await others.rollback(batch)
  for (const client of [tm, others, rm]) client.close()
}

async function consoleOf(t: ExecutionContext, java: JavaServers): Promise<JavaConsole> {
  const url = parseJavaUrl(java.url) as JavaUrl
  const logger = recordingLog()
  const upstream = new JavaUpstream({ url, fragment: 0, logger, runtime: systemRuntime, downstream: () => null })
  t.teardown(() => upstream.close())
  const console = new JavaConsole(upstream)
  // The console only starts with its first request.
  await eventually(() => console.sessions().then(Boolean, () => false), 'the start of the console')
  return console
}

/** A TM, or an RM of this resource. Java servers give each connection one role. */
async function clientOf(t: ExecutionContext, { host, port }: JavaServers, group: string, resource?: string) {
  const client = await connect(t, { host, port, group, applicationId: group, timeoutMs: 60_000 })
  await (resource === undefined ? client.registerTM() : client.registerRM(resource))
  return client
}
