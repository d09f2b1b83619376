// How long a message about locks may wait to share a write with others to the same node. Every node talks to every
// other, so in a large cluster few messages share a write, and writes become a node's largest cost. Only a busy node
// delays messages, because its requests are queued anyway.
import { type HomeMessage, RowsFreed } from '../core/model/lock-messages.ts'
import { BATCH_DELAY_MS } from '../link/protocol.ts'

/** From this load on, a node lets messages wait (percent of its time). */
const BUSY = 85
/** The wait grows by a millisecond with every so many nodes. */
const NODES_PER_MS = 5

/** How long the message may wait (ms). */
export function delayOf({ type }: HomeMessage, busy: number, nodes: number): number {
  // No client waits for this message.
  if (type === RowsFreed.code) return BATCH_DELAY_MS
  return busy < BUSY ? 0 : Math.min(BATCH_DELAY_MS, Math.floor(nodes / NODES_PER_MS))
}
