// Decides from a store's profile how a process proves that the store has lost a value which it had confirmed.
// last-key.ts does the same for finding the next key.
import { isRepairable } from '../storage/common/port.ts'
import type { LogAccess } from './context.ts'
import { Abandoned, readAll, retry } from './slot.ts'

type OfStore = Pick<LogAccess, 'storage'>

/** The pause between two probes that stale reads have not shown (ms). */
const PROBE_PAUSE_MS = 20

/**
 * What it takes to prove that a value is lost, once a read has missed it.
 * - `read`: nothing more, because reads are never stale.
 * - `primary`: a read at the primary server, which the repair of the store makes.
 * - `probe`: a read that also shows a value which was written just before it.
 */
export function lossProofOf({ storage }: OfStore): 'read' | 'primary' | 'probe' {
  if (storage.profile.linearizableReads) return 'read'
  return isRepairable(storage) ? 'primary' : 'probe'
}

/** Whether the store can go back in time while this process runs. An embedded store restarts only with its process. */
export const mayGoBack = ({ storage }: OfStore): boolean => !storage.profile.embedded

/** Whether a late copy of a write can land behind a lost value, and so hide the loss: see late-writes.ts. */
export const acceptsLateCopies = ({ storage }: OfStore): boolean => !storage.profile.atomicAnchors

export interface Probe {
  /** The key must be in the same shard as the keys that are read. */
  readonly key: string
  /** The value must differ from that of every earlier probe. */
  readonly bytes: Buffer
}

/** Reads keys as they are now, also in a store whose reads may be stale. */
export async function readCurrent(log: LogAccess, names: readonly string[], probe: Probe): Promise<(Buffer | null)[]> {
  if (lossProofOf(log) === 'read') return readAll(log, names)
  for (; !log.abandoned(); await log.sleep(PROBE_PAUSE_MS)) {
    // The probe is written in each round, because a process of the same name may have replaced it.
    await retry(log, () => log.lane.set(probe.key, probe.bytes))
    const [seen, ...values] = await retry(log, () => log.lane.getMany([probe.key, ...names]))
    if (!seen?.equals(probe.bytes)) continue
    await retry(log, () => log.lane.delete([probe.key]))
    return values
  }
  throw new Abandoned()
}
