// Counts running operations, so that a commit can wait for work that nobody has awaited.
import { setImmediate } from 'node:timers/promises'

export class Activity {
  #running = 0
  #onIdle: (() => void) | undefined

  get isBusy(): boolean {
    return this.#running > 0
  }

  /** Returns a function that ends the operation. Only its first call counts. */
  begin(): () => void {
    let isRunning = true
    this.#running++
    return () => {
      if (isRunning && --this.#running === 0) this.#onIdle?.()
      isRunning = false
    }
  }

  /**
   * Resolves when nothing runs, and the code that waited for the last operation has not started another. Only one
   * caller may wait at a time.
   */
  async idle(): Promise<void> {
    while (this.isBusy) {
      await new Promise<void>((resolve) => (this.#onIdle = resolve))
      await setImmediate()
    }
  }
}
