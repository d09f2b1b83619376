// A load that continues when the coordinator is killed: TMs that retry, and RMs that answer. Everything is reported to a judge.
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../client/client.ts'
import { eventually } from '../support/eventually.ts'
import { type Random, random } from '../tc-core/core/random.ts'
import type { Decision, Judge } from './judge.ts'
import { isSpare } from './spares.ts'

export const AT_RESOURCE = 'jdbc:db'
const TCC_RESOURCE = 'tcc'

export class Load {
  /** The address and the transaction group of the clients. */
  host = '127.0.0.1'
  group = 'default_tx_group'
  /** The rows are spread over the tables t0, t1 and so on, so that many fragments are homes. */
  tables = 16
  /** The share of branches that lock rows, and the number of all rows. */
  locking = 0.5
  rows = 120
  readonly #port: () => number
  readonly #judge: Judge
  readonly #r: Random
  #tm: Promise<SeataClient> | null = null
  #rm: Promise<SeataClient> | null = null
  #running = true
  #killed = false
  /** Number of transactions that their TMs have completed. */
  done = 0
  /** Number of requests without an answer. */
  lost = 0
  lastError = ''
  /** Number of begins that have got a spare XID. */
  spares = 0
  /** The share of transactions that their TM leaves open until they time out. */
  abandons = 0
  /** Timeout of transactions (ms). It matters if the TM gives up. */
  timeout = 5_000

  /** @param port the coordinator's port, or a function that returns the port for the next connection */
  constructor(port: number | (() => number), judge: Judge, seed: number) {
    this.#port = typeof port === 'number' ? () => port : port
    this.#judge = judge
    this.#r = random(seed)
  }

  /** Runs `callers` transactions at a time, until `stop`. */
  async run(callers: number): Promise<void> {
    await Promise.all(Array.from({ length: callers }, () => this.#caller()))
  }

  /** Resolves when `count` more transactions are done. It only fails if the load stands still, however slow the machine is. */
  async more(count: number, when = 'of the load'): Promise<void> {
    for (const goal = this.done + count; this.done < goal;) {
      const { done } = this
      await eventually(() => this.done > done, `the next transaction ${when}`)
    }
  }

  stop(): void {
    this.#running = false
  }

  async close(): Promise<void> {
    for (const client of [await this.#tm, await this.#rm]) client?.close()
  }

  /** Ends everything at once. For teardowns, after which nothing may try to connect. */
  kill(): void {
    this.#running = false
    this.#killed = true
    for (const client of [this.#tm, this.#rm]) void client?.then((one) => one.close()).catch(() => {})
  }

  /** Tries to connect until it succeeds. */
  async connect(): Promise<void> {
    await Promise.all([this.#client('tm'), this.#client('rm')])
  }

  #client(role: 'tm' | 'rm'): Promise<SeataClient> {
    if (role === 'tm') return (this.#tm ??= this.#dial(role))
    return (this.#rm ??= this.#dial(role))
  }

  async #dial(role: 'tm' | 'rm'): Promise<SeataClient> {
    while (!this.#killed) {
      try {
        const { host, group } = this
        const client = await SeataClient.connect({ host, port: this.#port(), group, timeoutMs: 30_000 })
        if (this.#killed) client.close()
        client.socket.once('close', () => {
          if (role === 'tm') this.#tm = null
          else this.#rm = null
        })
        if (role === 'rm') client.onBranch = (request, kind) => this.#branch(request.xid, request.branchId, kind)
        await (role === 'tm' ? client.registerTM() : client.registerRM(AT_RESOURCE, TCC_RESOURCE))
        return client
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 20))
      }
    }
    throw new Error('the load was killed')
  }

  #branch(xid: string, branchId: bigint, kind: Decision): number {
    this.#judge.called(xid, branchId, kind)
    const again = this.#r.next() < 0.02
    if (kind === 'commit') return again ? BranchStatus.PhaseTwo_CommitFailed_Retryable : BranchStatus.PhaseTwo_Committed
    return again ? BranchStatus.PhaseTwo_RollbackFailed_Retryable : BranchStatus.PhaseTwo_Rollbacked
  }

  async #caller(): Promise<void> {
    while (this.#running) {
      try {
        await this.#transaction()
        this.done++
      } catch (error) {
        this.#lose(error)
      }
    }
  }

  #lose(error: unknown): void {
    this.lost++
    this.lastError = String(error)
  }

  async #transaction(): Promise<void> {
    const judge = this.#judge
    const tm = await this.#client('tm')
    const sentAt = Date.now()
    const begun = await tm.begin('load', this.timeout)
    if (begun.resultCode !== 1) throw new Error(begun.msg)
    const { xid } = begun
    judge.begun(xid)
    if (isSpare(xid, sentAt)) this.spares++
    let decision: Decision = this.#r.next() < 0.3 ? 'rollback' : 'commit'
    try {
      for (let branches = this.#r.below(4); branches > 0; branches--)
        if (!(await this.#register(xid))) decision = 'rollback'
    } catch (error) {
      if (this.#r.next() < 0.5) {
        judge.abandoned(xid)
        throw error
      }
      decision = 'rollback'
    }
    if (this.#r.next() >= this.abandons) await this.#end(xid, decision)
  }

  async #register(xid: string): Promise<boolean> {
    const at = this.#r.next() < this.locking
    const rows = at ? Array.from({ length: 1 + this.#r.below(3) }, () => `${this.#r.below(this.rows)}`) : []
    const lockKey = rows.map((row) => `t${Number(row) % this.tables}:${row}`).join(';')
    const branchType = at ? BranchType.AT : BranchType.TCC
    const rm = await this.#client('rm')
    const answer = await rm.register(xid, at ? AT_RESOURCE : TCC_RESOURCE, branchType, lockKey)
    if (answer.resultCode !== 1) {
      this.#judge.conflicts++
      return false
    }
    this.#judge.registered(xid, answer.branchId, rows)
    return true
  }

  /** Repeats the request if there is no answer, as Java's TM does. */
  async #end(xid: string, decision: Decision): Promise<void> {
    this.#judge.asks(xid, decision)
    for (let attempt = 0; attempt < 5; attempt++) {
      try {
        const answer = await (await this.#client('tm')).end(decision === 'commit' ? 7 : 9, xid)
        if (answer.resultCode === 1) return this.#judge.told(xid, answer.globalStatus)
      } catch (error) {
        this.#lose(error)
      }
    }
    this.#judge.abandoned(xid)
  }
}
