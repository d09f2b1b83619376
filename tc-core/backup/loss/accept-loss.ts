// `accept-loss`: lets processes use halted or damaged stores again, with every decision that is still known.
//
// The command works in three stages:
// 1. planner.ts reads the stores and makes a plan (plan.ts), which changes no log. It refuses if a process still leads
//    a damaged fragment, because that process has all the data.
// 2. The operator agrees to the plan.
// 3. carry-out.ts halts all processes if a log has to change, writes a new snapshot for each affected fragment, mends
//    the cluster log and the groups' log, and at last lets processes use the stores again.
//
// The new state of a fragment continues the state before the first damage (salvage.ts). Its sources are the intact
// records behind the damage, the locks at other homes, the reports of halted processes, and the history. Each
// transaction gets the furthest status that any source has confirmed, and a verdict for the operator:
//
//   decisions found   furthest status            all branches known   the transaction        a person must find
//   none              open                       any                  stays open (1)         the outcome
//   one               in phase two               yes                  continues phase two    nothing
//   one               in phase two               no                   continues phase two    the lost branches
//   one               AsyncCommitting or ended   any                  continues, or ends     nothing
//   both (a fork)     any                        any                  is paused (2)          the outcome
//
//   (1) A lost record may have committed it.
//   (2) Unless it has ended.
//
// If any transaction needs a person, or the list may be incomplete, all fragments are put on hold
// (core/transactions/hold.ts).
//
// A person must also find the outcome of a saga that is still rolling back, because its engine may have reported a
// success in a lost record. A transaction of which only the XID and a status are known cannot continue: at most its
// outcome is remembered.
//
// What must stay true:
// - No process reads a log while it is replaced.
// - A record behind the end of a log is deleted only after its decisions have been saved.
// - The command may be interrupted at any point, and can then be repeated.
// - The stores may change between plan and execution. A step that finds this fails, and asks for a repetition.
import type { Storage } from '../../storage/common/port.ts'
import { StoreCalls } from '../store-calls.ts'
import { type CarryOutOptions, carryOut } from './carry-out.ts'
import type { Plan } from './plan.ts'
import { type PlanOptions, planLoss } from './planner.ts'

export interface AcceptOptions extends PlanOptions, CarryOutOptions {
  /** No data is changed before this resolves. */
  agree(plan: Plan): Promise<void>
  /**
   * Returns the stores to change, if the plan was made on copies of them. It is called once the operator has agreed.
   */
  originals?(): Promise<readonly Storage[]>
}

/**
 * Resolves with null if no loss is recorded or found. Rejects with SEATA_ACCEPT_FAILED, or because a store is missing.
 */
export function acceptLoss(options: AcceptOptions): Promise<Plan | null> {
  const calls = new StoreCalls(options.cluster, options.clock)
  return calls.run('SEATA_ACCEPT_FAILED', async () => {
    const planned = await planLoss(options, calls)
    if (!planned) return null
    await options.agree(planned.plan)
    await carryOut(planned.plan, (await options.originals?.()) ?? planned.stores, options, calls)
    return planned.plan
  })
}
