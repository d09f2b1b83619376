// Places orders at the gateways, as customers who never try again.
import { setTimeout as sleep } from 'node:timers/promises'

export const LOGIN_TOKEN = 'demo'
/** So few orders are all traced. */
const PAUSE_MS = 200

export async function order(gateway: string): Promise<{ xid: string; traceId?: string }> {
  const headers = { authorization: `Bearer ${LOGIN_TOKEN}` }
  const response = await fetch(`${gateway}/orders/book`, { method: 'POST', headers })
  if (!response.ok) throw new Error(`an order failed with ${response.status}: ${await response.text()}`)
  return response.json() as ReturnType<typeof order>
}

export class Customers {
  done = 0
  failed = 0
  slowestMs = 0
  #isFinished = false
  readonly #running: Promise<void>[]

  constructor(gateways: readonly string[]) {
    this.#running = gateways.map((gateway) => this.#keepOrdering(gateway))
  }

  async #keepOrdering(gateway: string): Promise<void> {
    while (!this.#isFinished) {
      const start = performance.now()
      await order(gateway).then(
        () => this.done++,
        () => this.failed++
      )
      this.slowestMs = Math.max(this.slowestMs, Math.round(performance.now() - start))
      await sleep(PAUSE_MS)
    }
  }

  async finish(): Promise<void> {
    this.#isFinished = true
    await Promise.all(this.#running)
  }
}
