// Callers that never retry, and the judge of what became of their transactions.
import type { ExecutionContext } from 'ava'
import { BranchStatus, BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../client/client.ts'
import { realSleep } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { poll } from './engine.ts'

type Decision = 'commit' | 'rollback'

const CALLERS = 4
const PAUSE_MS = 20
const TIMEOUT_MS = 3_600_000

export class Load {
  /** The transactions whose branch was confirmed, and how each must end. */
  readonly #wanted = new Map<string, Decision>()
  /** Those whose caller has not heard of their end. */
  readonly #undecided = new Map<string, Decision>()
  readonly #calls = new Map<string, Set<Decision>>()
  readonly #callers: Promise<void>[] = []
  #ended = 0
  #isStopped = false

  /** Adds callers at this server. It also leaves one transaction open there, so that a kill always meets one. */
  async add(t: ExecutionContext, port: number): Promise<SeataClient> {
    const [tm, rm] = [await connect(t, { port }), await connect(t, { port })]
    rm.onBranch = ({ xid }, kind) => {
      this.#calls.set(xid, (this.#calls.get(xid) ?? new Set<Decision>()).add(kind))
      return kind === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked
    }
    await tm.registerTM()
    await rm.registerRM('stock')
    t.truthy(await this.#open(tm, rm, 'commit'))
    for (let i = 0; i < CALLERS; i++) this.#callers.push(this.#call(tm, rm, i % 2 ? 'rollback' : 'commit'))
    return tm
  }

  /** Resolves when this many more transactions have ended. */
  advances(count: number): Promise<void> {
    const goal = this.#ended + count
    return poll(async () => this.#ended >= goal, `${count} more transactions`)
  }

  /** Ends what is open through a living server. Each branch must have got its caller's decision, and no other. */
  async judge(t: ExecutionContext, tm: SeataClient): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#callers)
    for (const [xid, decision] of this.#undecided) await tm[decision](xid)
    await poll(async () => [...this.#wanted.keys()].every((xid) => this.#calls.has(xid)), 'phase two of all branches')
    for (const [xid, decision] of this.#wanted) t.deepEqual([...this.#calls.get(xid)!], [decision], xid)
    t.log(`${this.#wanted.size} transactions, and ${this.#undecided.size} were ended after the load`)
  }

  async #open(tm: SeataClient, rm: SeataClient, decision: Decision): Promise<string | null> {
    const { xid } = await tm.begin('order', TIMEOUT_MS)
    if (!xid) return null
    this.#undecided.set(xid, decision)
    if ((await rm.register(xid, 'stock', BranchType.TCC)).resultCode !== 1) return null
    this.#wanted.set(xid, decision)
    return xid
  }

  async #call(tm: SeataClient, rm: SeataClient, decision: Decision): Promise<void> {
    const done = decision === 'commit' ? GlobalStatus.Committed : GlobalStatus.Rollbacked
    while (!this.#isStopped && !tm.socket.destroyed) {
      await realSleep(PAUSE_MS)
      // Calls to a killed server fail.
      const xid = await this.#open(tm, rm, decision).catch(() => null)
      if (!xid || (await tm[decision](xid).catch(() => null))?.globalStatus !== done) continue
      this.#undecided.delete(xid)
      this.#ended++
    }
  }
}
