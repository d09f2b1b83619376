// What an operator does with a coordinator that is on hold.
import type { AdminQueriesOptions } from '../../gateway/operations/admin-queries.ts'
import { ClusterOperations } from '../../gateway/operations/cluster-operations.ts'
import type { Operations } from '../../gateway/operations/operations.ts'
import { runCommand } from './command.ts'
import { eventually } from './eventually.ts'

export const ANN = { by: 'ann', reason: 'a test' }

export function operationsOf(upstream: AdminQueriesOptions['upstream'], runtime: AdminQueriesOptions['runtime']) {
  return new ClusterOperations({ upstream, runtime, ownClients: () => [], others: () => [] })
}

/** Pauses the undecided transactions, or declares their outcome, and ends the hold. Resolves with their XIDs. */
export async function endHold(operations: Operations, outcome?: 'committed' | 'rolled-back'): Promise<string[]> {
  const { items } = await operations.transactions({ stage: 'open' }, { limit: 500, ended: false })
  for (const { xid } of items)
    await operations.act(outcome ? { action: 'declare', xid, outcome } : { action: 'pause', xid }, ANN)
  const { wasOnHold, refused } = await operations.endHold(ANN)
  if (!wasOnHold || refused) throw new Error(refused ?? 'the coordinator is not on hold')
  return items.map(({ xid }) => xid)
}

/** The same with the commands, as soon as all fragments have leaders. */
export async function endHoldAt(at: string, outcome: 'committed' | 'rolled-back'): Promise<void> {
  const run = async (...words: string[]) => (await runCommand([...words, '--at', at])).join()
  const list = () => run('tx', 'list', '--stage', 'open', '--limit', '10000', '--json').then(JSON.parse, () => null)
  await eventually(async () => (await list())?.unavailable.length === 0, 'all leaders')
  for (const { xid } of (await list()).items)
    await run(
      'tx',
      'declare',
      xid,
      '--outcome',
      outcome,
      '--reason',
      'a test',
      '--confirm',
      `declare ${outcome} ${xid}`
    )
  await run('end-hold', '--reason', 'a test', '--yes')
}
