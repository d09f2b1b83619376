// A stand-in for Seata's server that keeps sessions: it locks rows, retries phase two, times out, and has a console.
import { every } from '../../tc-core/base/runtime.ts'
import { BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalBegin, GlobalCommit, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import { type Branch, FakeServer } from '../gateway/java/fake-server.ts'
import type { Message } from '../gateway/java/peer.ts'
import { Host } from './host.ts'
import type { Site } from './site.ts'

export const JAVA_HOST = '10.0.8.1'
const LOCK_KEY_CONFLICT = 2
const { Begin, Committed, CommitRetrying, Finished, Rollbacked, RollbackFailed, RollbackRetrying } = GlobalStatus

interface Session {
  readonly xid: string
  readonly beginTime: number
  readonly timeout: number
  status: number
  branch?: Branch
  row?: string
  isCalling?: boolean
}

export class JavaServer {
  readonly sessions = new Map<string, Session>()
  console: 'works' | 'slow' | 'refuses' = 'works'
  readonly host: Host
  readonly #server: FakeServer

  constructor(site: Site) {
    const host = (this.host = new Host(site, 'java', JAVA_HOST))
    const server = (this.#server = new FakeServer(host, JAVA_HOST))
    for (const { code } of [GlobalBegin, BranchRegister, GlobalCommit, GlobalRollback])
      server.on.set(code, async (request, id, from) => {
        const result = server.resultOf(request, from)
        const { ms, error } = site.store.reaction(host, 'set')
        await host.sleep(ms)
        from.answer(id, { ...result, ...(error ? { resultCode: 0, msg: error } : await this.#handle(request, result)) })
      })
    every(host, 1_000, () => {
      for (const one of this.sessions.values()) {
        if (one.status === Begin && Date.now() > one.beginTime + one.timeout) one.status = RollbackRetrying
        if (one.status !== Begin && one.status !== RollbackFailed && !one.isCalling) void this.#end(one)
      }
    })
    site.web.serve(host, 7091, (url) => this.#list(url))
  }

  async #handle({ type, xid, timeout, lockKey: row }: Message, result: Message): Promise<object> {
    if (type === GlobalBegin.code) {
      this.sessions.set(result.xid, { xid: result.xid, beginTime: Date.now(), timeout, status: Begin })
      return {}
    }
    const session = this.sessions.get(xid)
    if (session?.status !== Begin) return { globalStatus: session?.status ?? Finished }
    if (type !== BranchRegister.code) {
      session.status = type === GlobalCommit.code ? CommitRetrying : RollbackRetrying
      return { globalStatus: await this.#end(session) }
    }
    if (row && [...this.sessions.values()].some((other) => other.row === row))
      return { resultCode: 0, msg: 'Global lock acquire failed', transactionExceptionCode: LOCK_KEY_CONFLICT }
    Object.assign(session, { row, branch: this.#server.branches.findLast((one) => one.xid === xid) })
    return {}
  }

  async #end(session: Session): Promise<number> {
    const commits = session.status === CommitRetrying
    const done = commits ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked
    session.isCalling = true
    const call = session.branch ? this.#server.end(session.branch, commits ? 'commit' : 'rollback') : done
    const answer = await Promise.race([call, this.host.sleep(30_000)])
    session.isCalling = false
    if (answer === BranchStatus.PhaseTwo_RollbackFailed_Unretryable) session.status = RollbackFailed
    if (answer !== done) return session.status
    this.sessions.delete(session.xid)
    return commits ? Committed : Rollbacked
  }

  async #list({ searchParams }: URL): Promise<{ statusCode: number; body: string }> {
    if (this.console === 'refuses') return { statusCode: 401, body: '{}' }
    if (this.console === 'slow') await this.host.sleep(20_000)
    const { pageNum, pageSize, status } = Object.fromEntries(searchParams)
    const all = [...this.sessions.values()].filter((one) => !status || one.status === Number(status))
    const data = all.splice((Number(pageNum) - 1) * Number(pageSize), Number(pageSize)).map(({ branch, ...one }) => ({
      ...one,
      applicationId: 'orders',
      transactionName: 'order',
      branchSessionVOs: branch && [
        { branchId: 1, branchType: 'AT', status: 1, resourceId: branch.resourceId, clientId: 'stock:10.0.0.1:1' }
      ]
    }))
    return { statusCode: 200, body: JSON.stringify({ code: '200', total: all.length + data.length, data }) }
  }
}
