// What a test's clients keep in their databases: messages, idempotency keys and prepared branches. The kit opens
// connections of its own, because a client may have closed or crashed.
import { messageIn } from '../client/branches/message-states.ts'
import { sqlFor } from '../client/branches/tables.ts'
import type { Database, Values } from '../client/databases/database.ts'
import { databaseOf } from '../client/databases/databases.ts'
import { isMissingTable } from '../client/databases/own-tables.ts'
import type { ClientParts } from '../client/instance/client.ts'
import type { Services } from './services.ts'

const MAX_LISTED = 20
/**
 * `advance` stops at the end of a failing message's pause only for this many attempts. Otherwise it would stop 10,000
 * times for one such message while it lets a week pass.
 */
export const TIMED_ATTEMPTS = 10

const BIGINT = { postgres: 'CAST(? AS BIGINT)', mysql: 'CAST(? AS SIGNED)' }

/** A point in time, by the clock of each outbox. */
export type Times = ReadonlyMap<string, number>

export class Databases {
  readonly #clients: readonly ClientParts[]
  readonly #keyPools: ReadonlySet<unknown>
  readonly #copies = new Map<unknown, Database>()

  constructor({ clients, keyPools }: Services) {
    this.#clients = clients
    this.#keyPools = keyPools
  }

  /** Ends the pauses of failed messages, and describes all that are not sent, except for those with a running delay. */
  async hurryMessages(): Promise<string[]> {
    const left: string[] = []
    for (const { name, database, sql, owner, values } of this.#outboxes()) {
      const { table, columns, is, isUnsent, change } = sql
      const waiting = `SELECT ${columns} FROM ${table} WHERE ${owner} AND ${isUnsent} AND (${is.delayed}) IS NOT TRUE`
      const messages = (await database.query(`${waiting} LIMIT ${MAX_LISTED}`, values)).map(messageIn)
      for (const { state, error } of messages)
        left.push(
          `a message ${name} ${state === 'stopped' ? 'needs an operator' : 'is not sent'}${error ? `: ${error}` : ''}`
        )
      if (messages.length > 0)
        await database.query(`UPDATE ${table} SET ${change.hurry} WHERE ${owner} AND ${is.pausing}`, values)
    }
    if (left.length > 0) for (const relay of this.#relays()) void relay.poll()
    return left
  }

  /** Lets the running clients send what is due. Resolves when all their attempts have ended. */
  async sendDue(): Promise<void> {
    await Promise.all(
      this.#relays().map(async (relay) => {
        // A poll that has begun earlier may have missed a message.
        await relay.idle()
        await relay.poll()
        await relay.idle()
      })
    )
  }

  async now(): Promise<Times> {
    const times = new Map<string, number>()
    for (const { name, database, sql } of this.#outboxes())
      times.set(name, Number((await database.query(`SELECT ${sql.now}`))[0]![0]))
    return times
  }

  /** How long it takes from `since` to the next due time, if no time has passed for the messages since then. */
  async untilNext(since: Times): Promise<number> {
    let next = Infinity
    for (const { name, database, sql, owner, values } of this.#outboxes()) {
      const left = `due - GREATEST(created, ${BIGINT[database.dialect]})`
      const time = String(since.get(name) ?? 0)
      // The outbox adds one ms to each delay, so that no message is early. That ms must not count for `advance`.
      const [[ms] = []] = await database.query(
        `SELECT MIN(ms) - 1 FROM (SELECT ${left} AS ms FROM ${sql.table} WHERE ${owner} AND attempts < ${TIMED_ATTEMPTS}) AS waits WHERE ms > 1`,
        [time, ...values]
      )
      if (ms !== null) next = Math.min(next, Number(ms))
    }
    return next
  }

  /** Lets exactly `ms` pass from `since`: the real time that has passed meanwhile does not count. */
  async shift(since: Times, ms: number): Promise<Times> {
    const times = await this.now()
    for (const { name, database, sql, owner, values } of this.#outboxes()) {
      const number = BIGINT[database.dialect]
      const shifted = (column: string) => `${column} = ${column} - GREATEST(created, ${number}) + ${number}`
      const given = [since.get(name) ?? 0, times.get(name)! - ms].map(String)
      await database.query(
        `UPDATE ${sql.table} SET ${shifted('due')}, ${shifted('created')} WHERE ${owner} AND ${sql.isUnsent}`,
        [...given, ...given, ...values]
      )
    }
    return times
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
      for (const { database, sql, owner, values } of this.#outboxes())
        await deleteRows(database, `${sql.table} WHERE ${owner}`, values)
      for (const pool of this.#keyPools) {
        const database = this.#copies.getOrInsertComputed(pool, () => databaseOf(pool).copy(1))
        await deleteRows(database, `${sqlFor(database.dialect, 'idempotency').table} WHERE xid LIKE ?`, [
          `${address}:%`
        ])
      }
    } finally {
      await Promise.all(Array.from(this.#copies.values(), (copy) => copy.close()))
    }
  }

  /** Replicas share their outboxes, so each is listed once. */
  #outboxes() {
    const all = this.#clients.flatMap(({ applicationId, actions }) =>
      Array.from(actions.messages.kinds, ([name, kind]) => [`${name} of ${applicationId}`, kind] as const)
    )
    return Array.from(new Map(all), ([name, { outbox }]) => ({
      name,
      database: this.#copyOf(outbox.database),
      sql: outbox.sql,
      owner: 'application = ? AND name IN (?, ?)',
      values: [outbox.application, outbox.name, outbox.delayedName]
    }))
  }

  #copyOf(database: Database): Database {
    return this.#copies.getOrInsertComputed(database, () => database.copy(1))
  }

  #relays() {
    return this.#clients.flatMap(({ actions }) => Array.from(actions.messages.kinds.values(), ({ relay }) => relay))
  }
}

async function deleteRows(database: Database, rows: string, values: Values): Promise<void> {
  await database.query(`DELETE FROM ${rows}`, values).catch((error) => {
    // A missing table has nothing to delete, and the client has reported it at its start.
    if (!isMissingTable(error)) throw error
  })
}
