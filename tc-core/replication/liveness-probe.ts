// Finds out through the store whether the leader's process is alive. Used by a process that lost the lead and has no
// link to the process that took it. Nothing is written unless a process asks.

import { type Clock, every } from '../base/runtime.ts'
import type { Lane } from '../storage/common/port.ts'

/** How often a leader looks for a question (ms). */
const POLL_INTERVAL_MS = 2_000
/** Without a sign of life for this long, a process counts as dead (ms). A living leader answers sooner. */
export const DEAD_AFTER_MS = 5_000

/**
 * The value is a counter: an even number is a question, the next odd one its answer. Several processes may ask: while
 * the leader is alive, all of them see the counter grow, no matter which one reads the answer first.
 */
async function read(lane: Lane, key: string): Promise<number> {
  const number = Number.parseInt(String(await lane.get(key)), 10)
  return Number.isNaN(number) ? -1 : number
}

const isQuestion = (number: number) => number % 2 === 0

/** Answers questions until the returned function is called. */
export function answerProbes(lane: Lane, key: string, clock: Clock): () => void {
  const look = async () => {
    try {
      const number = await read(lane, key)
      if (isQuestion(number)) await lane.set(key, Buffer.from(`${number + 1}`))
    } catch {
      // While the store fails, nobody can ask or read an answer. The next look is soon enough.
    }
  }
  return every(clock, POLL_INTERVAL_MS, look)
}

/**
 * Asks, unless a question is open. Resolves with the number of the open question: a new number means that the previous
 * question was answered.
 */
export async function probe(lane: Lane, key: string): Promise<number> {
  const number = await read(lane, key)
  if (isQuestion(number)) return number
  await lane.set(key, Buffer.from(`${number + 1}`))
  return number + 1
}
