// How long a message about locks may wait for others to the same node. Every node talks to every other, so in a large cluster few messages share a write,
// and writes become the largest cost of a node. Only a busy node waits: its requests stand in line anyway.
import { type HomeMessage, RowsFreed } from '../core/model/lock-messages.ts'
import { BATCH_DELAY_MS } from '../link/protocol.ts'

/** From this load on, a node lets messages wait (percent of its time). */
const BUSY = 85
/** The wait grows by a millisecond with every so many nodes. */
const NODES_PER_MS = 5

/** How long the message may wait (ms). */
export function delayOf({ type }: HomeMessage, busy: number, nodes: number): number {
  // No client waits for it.
  if (type === RowsFreed.code) return BATCH_DELAY_MS
  return busy < BUSY ? 0 : Math.min(BATCH_DELAY_MS, Math.floor(nodes / NODES_PER_MS))
}
