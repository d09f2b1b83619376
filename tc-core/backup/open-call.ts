// Finds the roll call of a store repair that still waits for answers. Only an operator knows whether the missing
// processes are gone for good.
import type { HaltReport } from '../cluster/metadata/halt.ts'
import { absentFrom, callIn, readAnswers } from '../cluster/metadata/stored-call.ts'
import { retry } from '../replication/slot.ts'
import type { Access } from './store-calls.ts'

/**
 * Resolves with the report that a process would make if it gave up the repair now.
 * @param id the full id of the data in the store
 */
export async function findOpenCall(meta: Access, id: string): Promise<HaltReport | null> {
  const { lane, keys } = meta
  const call = callIn(await retry(meta, () => lane.get(keys.rollCall)), keys)
  if (!call || call.isOver) return null
  const absent = absentFrom(call, await retry(meta, () => readAnswers(meta, call)))
  const evidence = absent.length > 0 ? `writes of ${absent.join(', ')} may be missing` : 'the repair has not ended'
  return { kind: 'lost', id, node: 'a repair', at: call.at, evidence, fragments: [] }
}
