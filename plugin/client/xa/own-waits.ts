// Notices that a statement waits for a row of its own global transaction, which only the lock timeout could end.
import type { Clock } from '../../../tc-core/base/runtime.ts'

/** A statement that ends sooner costs no question to the database (ms). */
const ASK_EVERY_MS = 750

/**
 * Asks again and again, because the row may have another holder first. A question that fails, as for a missing
 * privilege, leaves the wait as it is. Returns a function that stops the questions.
 */
export function watchWait(clock: Clock, waitsForOwn: () => Promise<boolean>, onFound: () => void): () => void {
  let isStopped = false
  const ask = async () => {
    const isFound = await waitsForOwn().catch(() => false)
    if (isStopped) return
    if (isFound) onFound()
    else stopTimer = clock.timer(ASK_EVERY_MS, ask)
  }
  let stopTimer = clock.timer(ASK_EVERY_MS, ask)
  return () => {
    isStopped = true
    stopTimer()
  }
}
