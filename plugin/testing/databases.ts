// What a test's clients keep in their databases: messages and prepared branches. The kit opens connections of its own,
// because a client may have closed or crashed.
import { errorIn, HAS_FAILED_LAST } from '../client/branches/outbox.ts'
import { sqlFor } from '../client/branches/tables.ts'
import type { Database } from '../client/databases/database.ts'
import { isMissingTable } from '../client/databases/own-tables.ts'
import type { ClientParts } from '../client/instance/client.ts'

const MAX_LISTED = 20

export class Databases {
  readonly #clients: readonly ClientParts[]
  readonly #copies = new Map<Database, Database>()

  constructor(clients: readonly ClientParts[]) {
    this.#clients = clients
  }

  /** Ends the pauses of failed messages, and describes all that are not sent, except for those with a running delay. */
  async hurryMessages(): Promise<string[]> {
    const left: string[] = []
    for (const { name, database, table, now, where, values } of this.#outboxes()) {
      const waiting = `SELECT error, due FROM ${table} WHERE ${where} AND (attempts > 0 OR due <= ${now})`
      const rows = await database.query(`${waiting} LIMIT ${MAX_LISTED}`, values)
      for (const [error, due] of rows) {
        const state = due === null ? 'needs an operator' : 'is not sent'
        left.push(`a message ${name} ${state}${error === null ? '' : `: ${errorIn(error)}`}`)
      }
      if (rows.some(([error]) => error !== null))
        await database.query(
          `UPDATE ${table} SET due = ${now} WHERE ${where} AND due > ${now} AND ${HAS_FAILED_LAST}`,
          values
        )
    }
    if (left.length > 0) this.#wake()
    return left
  }

  async advance(ms: number): Promise<void> {
    // A delay is stored one ms longer than it is.
    for (const { database, table, where, values } of this.#outboxes())
      await database.query(`UPDATE ${table} SET due = due - ?, created = created - ? WHERE ${where}`, [
        ms + 1,
        ms,
        ...values
      ])
    this.#wake()
  }

  /** To be called when no client runs any more. Only the branches of the coordinator at this address are finished. */
  async cleanUp(address: string, isCommitted: (xid: string) => Promise<boolean>): Promise<void> {
    try {
      for (const { engine, pools } of this.#clients.flatMap(({ xaPools }) => xaPools.resources))
        await this.#copyOf(pools.app).briefly(async ({ client }) => {
          const link = engine.link(client as object)
          for (const key of (await engine.listPrepared(link)) ?? [])
            if (key.xid.startsWith(`${address}:`))
              await link.send(engine.finishSql(key, (await isCommitted(key.xid)) ? 'commit' : 'rollback'))
        })
      for (const { database, table, where, values } of this.#outboxes())
        await database.query(`DELETE FROM ${table} WHERE ${where}`, values).catch((error) => {
          // The client's start has named that already.
          if (!isMissingTable(error)) throw error
        })
    } finally {
      await Promise.all(Array.from(this.#copies.values(), (copy) => copy.close()))
    }
  }

  /** Replicas share their outboxes, so each is listed once. */
  #outboxes() {
    const all = this.#clients.flatMap(({ applicationId, actions }) =>
      Array.from(actions.messages.kinds, ([name, kind]) => [`${name} of ${applicationId}`, kind] as const)
    )
    return Array.from(new Map(all), ([name, { database, outbox }]) => ({
      name,
      database: this.#copyOf(database),
      ...sqlFor(database.dialect, 'outbox'),
      ...outbox.unsent
    }))
  }

  #copyOf(database: Database): Database {
    return this.#copies.getOrInsertComputed(database, () => database.copy(1))
  }

  #wake(): void {
    for (const { actions } of this.#clients) for (const { relay } of actions.messages.kinds.values()) relay.wake()
  }
}
