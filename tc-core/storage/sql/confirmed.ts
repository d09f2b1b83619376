// Makes rows that were read as durable as rows that were written. A primary can show a row that its synchronous standby
// does not have: after a cancelled wait, or its own restart. A process that built on that row would take a failover for
// a loss. A later commit that is confirmed covers all rows before it.
import { randomBytes } from 'node:crypto'
import type { Connection } from './dialect.ts'

/** A key that was forgotten only costs another commit. */
const MAX_KEYS = 4_096

/** Resolves when all rows that can be seen now are as durable as a confirmed write. */
export function confirmVisible(connection: Connection): Promise<unknown> {
  return connection.set('scratch', randomBytes(8))
}

/** The keys that need no such commit any more. Idle processes read the same few again and again. */
export class ConfirmedKeys {
  readonly #keys = new Set<string>()

  add(key: string): void {
    if (this.#keys.size === MAX_KEYS) this.#keys.clear()
    this.#keys.add(key)
  }

  /** @param keys the keys that were just read over this connection */
  async confirm(connection: Connection, keys: readonly string[]): Promise<void> {
    if (keys.every((key) => this.#keys.has(key))) return
    await confirmVisible(connection)
    for (const key of keys) this.add(key)
  }
}
