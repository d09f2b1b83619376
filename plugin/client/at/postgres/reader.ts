// Reads the client's tables inside the application's local transaction, and leaves that transaction as it was.

import type { Change } from '../common/changes.ts'
import type { Reader } from '../common/engine.ts'
import { showsOrphans } from './foreign-keys.ts'
import { AS_TEXT, type PgClient } from './images.ts'

export class PgReader implements Reader {
  readonly #client: PgClient
  #hasOldSnapshot = false

  constructor(client: PgClient) {
    this.#client = client
  }

  /** Takes one round trip, and so no parameters. It drops the session's role, which might hide rows. */
  async query(sql: string): Promise<unknown[][]> {
    const text = `SHOW transaction_isolation; SAVEPOINT seata_read; SET LOCAL ROLE NONE; ${sql}; ROLLBACK TO seata_read; RELEASE seata_read`
    const [isolation, , , result] = [await this.#client.query({ text, rowMode: 'array', types: AS_TEXT })].flat()
    this.#hasOldSnapshot = !isolation!.rows[0]![0]!.startsWith('read ')
    return result!.rows
  }

  async hasMissedRemoval(changes: readonly Change[]): Promise<boolean> {
    return this.#hasOldSnapshot && showsOrphans(this.#client, changes)
  }
}
