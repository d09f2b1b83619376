// Places orders at the gateways, as customers who never try again.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

export const LOGIN_TOKEN = 'demo'
/** So few orders are all traced. */
const PAUSE_MS = 200

export async function order(gateway: string): Promise<{ xid: string; traceId?: string }> {
  // As an ingress or an instrumented front end does.
  const traceparent = `00-${randomBytes(16).toString('hex')}-${randomBytes(8).toString('hex')}-01`
  const headers = { authorization: `Bearer ${LOGIN_TOKEN}`, traceparent }
  const response = await fetch(`${gateway}/orders/book`, { method: 'POST', headers })
  if (!response.ok) throw new Error(`an order failed with ${response.status}: ${await response.text()}`)
  return response.json() as ReturnType<typeof order>
}

export class Customers {
  done = 0
  failed = 0
  slowestMs = 0
  readonly doneByNode = new Map<string, number>()
  readonly #nodeOf: (xid: string) => Promise<string | null | undefined>

  /** They order until the process ends. */
  constructor(gateways: readonly string[], nodeOf: (xid: string) => Promise<string | null | undefined>) {
    this.#nodeOf = nodeOf
    for (const gateway of gateways) void this.#keepOrdering(gateway)
  }

  async #keepOrdering(gateway: string): Promise<void> {
    for (; ; await sleep(PAUSE_MS)) {
      const start = performance.now()
      const placed = await order(gateway).catch(() => null)
      this.slowestMs = Math.max(this.slowestMs, Math.round(performance.now() - start))
      if (placed) await this.#count(placed.xid)
      else this.failed++
    }
  }

  async #count(xid: string): Promise<void> {
    const node = (await this.#nodeOf(xid).catch(() => null)) ?? 'unknown'
    this.doneByNode.set(node, (this.doneByNode.get(node) ?? 0) + 1)
    this.done++
  }
}
