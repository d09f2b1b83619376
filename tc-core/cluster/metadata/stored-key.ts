// The key for the links of peers that have no cluster key. Keeping it in the store is safe, because anyone who can read
// the store already has everything that the key protects.
import { randomBytes } from 'node:crypto'
import { Abandoned, type SlotOptions, writeSlot } from '../../replication/slot.ts'

const keyOf = (cluster: string): string => `{${cluster}:meta}:link-key`

export const changedKeyAdvice = (cluster: string): string =>
  `. If no peer has the option clusterKey, ${keyOf(cluster)} was changed in the store: restart all peers together`

/** Reads the key from the store. The first process creates it. */
export async function storedKey(options: SlotOptions, cluster: string): Promise<string> {
  const own = randomBytes(32).toString('hex')
  // The key is never deleted, so `gone` means that reads are behind.
  while (!options.abandoned()) {
    const outcome = await writeSlot(options, keyOf(cluster), Buffer.from(own))
    if (outcome.kind !== 'gone') return outcome.kind === 'written' ? own : String(outcome.bytes)
  }
  throw new Abandoned()
}
