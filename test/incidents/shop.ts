// The callers: `orders` begins transactions at a steady rate, and `stock` has their branches. It notes what they got.
import { every } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import * as m from '../../tc-core/wire/messages/index.ts'
import type { Message } from '../gateway/java/peer.ts'
import { Client } from '../gateway/java/world.ts'
import { Host } from './host.ts'
import type { Server } from './server.ts'
import type { Site } from './site.ts'

const REQUEST_MS = 30_000
const { Committed, Committing, CommitRetrying, AsyncCommitting } = GlobalStatus
const COMMITS: readonly number[] = [Committed, Committing, CommitRetrying, AsyncCommitting]
const DONE: readonly number[] = [BranchStatus.PhaseTwo_Committed, BranchStatus.PhaseTwo_Rollbacked]

export const USUAL = {
  perSecond: 2,
  timeout: 60_000,
  /** Between the branch and the decision. */
  workMs: 10,
  /** The row that all want, unless it has a `#` for the order's number; empty: the branches are TCC. */
  row: '',
  /** How often a refused branch is tried, 20 ms apart. */
  attempts: 1,
  /** Further branches of each order. */
  moreBranches: 0,
  resources: ['stock-db'],
  decision: 'commit' as 'commit' | 'rollback',
  stock: 'works' as 'works' | 'gone' | 'hangs' | 'fails once' | 'cannot roll back',
  stockMs: 1
}
export type Habits = typeof USUAL

export class Shop {
  habits = USUAL
  readonly orders: { readonly at: number; readonly ok: boolean }[] = []
  readonly counts = {
    committed: 0,
    rolledBack: 0,
    answered: 0,
    refused: 0,
    /** Calls of phase two, by the answer of `stock`. The gateway may have given up a late one. */
    done: 0,
    failed: 0,
    late: 0,
    /** Orders whose outcome the caller has not learned, and requests whose answers it has not got. */
    inDoubt: 0,
    unanswered: 0
  }
  /** The XID of a transaction that stays open. */
  lasting = ''
  readonly #site: Site
  readonly #host: Host
  readonly #clients = new Map<string, Client>()
  readonly #dialled: Client[] = []
  readonly #called = new Set<string>()
  #turn = 0

  constructor(site: Site) {
    this.#site = site
    this.#host = new Host(site, 'shop', '10.0.3.1')
  }

  start(): void {
    let second = 0
    every(this.#host, 1_000, () => {
      for (const door of this.#site.doors) this.#connect(door)
      const { perSecond } = this.habits
      if (second++ % Math.ceil(1 / perSecond) !== 0) return
      for (let i = 0; i < perSecond; i++) this.#host.timer(100 + (1_000 * i) / perSecond, () => void this.order())
    })
  }

  #connect({ address }: Server): void {
    for (const applicationId of ['orders', 'stock']) {
      const known = this.#clients.get(`${applicationId} ${address}`)
      const isGone = applicationId === 'stock' && this.habits.stock === 'gone'
      if (isGone) known?.stream.destroy()
      if (isGone || known?.isClosed === false) continue
      const client = new Client(this.#site, this.#host, address)
      this.#dialled.push(client)
      client.onRequest = (call, id) => this.#answer(client, call, id)
      const type = (applicationId === 'stock' ? m.RegisterRM : m.RegisterTM).code
      const about = { version: '2.0.0', transactionServiceGroup: 'shop', resourceIds: 'stock-db,stock-proxy' }
      void client.request({ type, applicationId, ...about }).then(({ identified }) => {
        if (identified) return this.#clients.set(`${applicationId} ${address}`, client)
        this.counts.answered++
        this.counts.refused++
        client.stream.destroy()
      })
    }
  }

  #answer(client: Client, call: Message, id: number, isLate = false): void {
    const { stock, stockMs } = this.habits
    if (stock === 'hangs') return void this.#host.timer(1_000, () => this.#answer(client, call, id, true))
    if (!call.xid) return
    const fails = stock === 'fails once' && !this.#called.has(call.xid)
    this.#called.add(call.xid)
    const commit = fails ? 'PhaseTwo_CommitFailed_Retryable' : 'PhaseTwo_Committed'
    const rollback = stock === 'cannot roll back' ? 'PhaseTwo_RollbackFailed_Unretryable' : 'PhaseTwo_Rollbacked'
    const status = BranchStatus[call.type === m.BranchCommit.code ? commit : rollback]
    this.#host.timer(stockMs, () => {
      this.counts[isLate ? 'late' : DONE.includes(status) ? 'done' : 'failed']++
      client.reply(call, id, status)
    })
  }

  /** Null if it has failed. Like a load balancer, it avoids servers that do not run. */
  async #ask(application: string, turn: number, request: Message): Promise<Message | null> {
    const doors = this.#site.doors.filter(({ isRunning }) => isRunning)
    const clients = doors.flatMap(({ address }) => this.#clients.get(`${application} ${address}`) ?? [])
    const open = clients.filter(({ isClosed }) => !isClosed)
    if (open.length === 0) return null
    this.counts.unanswered++
    const answer = await withDeadline(this.#host, REQUEST_MS, open[turn % open.length]!.request(request), () => null)
    if (answer) {
      this.counts.unanswered--
      this.counts.answered++
    }
    if (answer?.resultCode === 0) this.counts.refused++
    return answer?.resultCode === 1 ? answer : null
  }

  get connections(): number {
    return this.#dialled.filter(({ isClosed }) => !isClosed).length
  }

  async beginLasting(): Promise<void> {
    this.lasting = (await this.#begin(2 ** 30))!
  }

  async #begin(timeout: number, turn = 0): Promise<string | undefined> {
    return (await this.#ask('orders', turn, { type: m.GlobalBegin.code, timeout, transactionName: 'order' }))?.xid
  }

  async order(changed: Partial<Habits> = {}): Promise<void> {
    const ok = await this.#order({ ...this.habits, ...changed }, this.#turn++)
    this.orders.push({ at: this.#site.time.now, ok })
  }

  async #order(
    { timeout, workMs, row, attempts, moreBranches, resources, decision }: Habits,
    turn: number
  ): Promise<boolean> {
    const since = this.#site.time.now
    const xid = await this.#begin(timeout, turn)
    // A begin that fails after a long wait may still be written.
    if (xid || this.#site.time.now - since > 1_000) this.counts.inDoubt++
    if (!xid) return false
    const branch = {
      type: m.BranchRegister.code,
      xid,
      branchType: row ? BranchType.AT : BranchType.TCC,
      resourceId: resources[turn % resources.length],
      lockKey: row.replace('#', String(turn)),
      applicationData: '{"undoLog":"node-postgres","database":"d1"}'
    }
    let left = attempts
    while (!(await this.#ask('stock', turn, branch)) && --left > 0) await this.#host.sleep(20)
    for (let i = 0; i < moreBranches; i++) if (!(await this.#ask('stock', turn, branch))) left = 0
    if (left > 0) await this.#host.sleep(workMs)
    const { code: type } = left > 0 && decision === 'commit' ? m.GlobalCommit : m.GlobalRollback
    const answer = await this.#ask('orders', turn, { type, xid })
    if (!answer) return false
    this.counts.inDoubt--
    const isCommitted = COMMITS.includes(answer.globalStatus)
    this.counts[isCommitted ? 'committed' : 'rolledBack']++
    return isCommitted || decision === 'rollback'
  }
}
