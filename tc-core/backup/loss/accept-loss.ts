// Lets processes use halted or damaged stores again, with every decision that is still known.
import type { Storage } from '../../storage/common/port.ts'
import { StoreCalls } from '../store-calls.ts'
import { type CarryOutOptions, carryOut } from './carry-out.ts'
import type { Plan } from './plan.ts'
import { type PlanOptions, planLoss } from './planner.ts'

export interface AcceptOptions extends PlanOptions, CarryOutOptions {
  /** No data is changed before this resolves. */
  agree(plan: Plan): Promise<void>
  /** Gives the stores to change, if the plan is made on copies of them. It is called once the operator has agreed. */
  originals?(): Promise<readonly Storage[]>
}

/** Resolves with null if no loss is recorded or found. Rejects with SEATA_ACCEPT_FAILED, or because a store is missing. */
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
