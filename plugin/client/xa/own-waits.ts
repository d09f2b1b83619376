// Notices that a statement waits for a row of its own global transaction, which only the lock timeout could end.
import type { Clock } from '../../../tc-core/base/runtime.ts'

/** A statement that ends sooner costs no question to the database (ms). */
const ASK_EVERY_MS = 750

/**
 * Asks again and again while `running` lasts, because the row may have another holder first. A question that fails, as
 * for a missing privilege, leaves the wait as it is.
 */
export function watchWait<T>(
  clock: Clock,
  running: Promise<T>,
  waitsForOwn: () => Promise<boolean>,
  onFound: () => void
): Promise<T> {
  let isRunning = true
  const ask = async () => {
    const isFound = await waitsForOwn().catch(() => false)
    if (!isRunning) return
    if (isFound) onFound()
    else stopTimer = clock.timer(ASK_EVERY_MS, ask)
  }
  let stopTimer = clock.timer(ASK_EVERY_MS, ask)
  return running.finally(() => {
    isRunning = false
    stopTimer()
  })
}
