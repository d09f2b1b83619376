// A launcher that sends only the XID, reads only the status, and commits whatever that is, as a Java program may.
import type { ExecutionContext } from 'ava'
import { PATIENCE_MS } from '../support/eventually.ts'
import { startClient } from '../support/node-client.ts'

export interface Order {
  readonly status: number
  /** Resolves with the outcome that the coordinator reports. */
  commit(): Promise<string>
}

/** Resolves with a function that begins a transaction, and calls a URL in it. */
export async function startCarelessLauncher(
  t: ExecutionContext,
  servers: string[]
): Promise<(url: string) => Promise<Order>> {
  const { transactions } = await startClient(t, undefined, { servers, commitTimeout: PATIENCE_MS })
  const { requests } = transactions
  return async (url) => {
    const xid = await requests.begin('order', 600_000)
    const response = await fetch(url, { method: 'POST', headers: { TX_XID: xid } })
    await response.arrayBuffer()
    return { status: response.status, commit: async () => (await requests.commit(xid)).outcome }
  }
}
