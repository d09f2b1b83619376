// Changes the due times of many messages of one outbox: after delays, after a repair, and after a wrong clock.
import { unflushedColumn, type Values } from '../databases/database.ts'
import { MAX_PAUSE_MS } from './message-states.ts'
import { IS_OWN, type Outbox } from './outbox.ts'
import { BATCH, batchSql } from './tables.ts'

/**
 * How often the chores look for delayed messages that were stored before the clock went back (ms). That is seldom,
 * because this search reads all unsent messages if the database's statistics are old.
 */
export const CLOCK_CHECK_MS = 60_000

interface Chore {
  readonly name: string
  readonly where: string
  /** The column of the index that finds the rows. Default: `due`. */
  readonly order?: string
  readonly set: string
  /** Those of `set`. */
  readonly values?: Values
}

/** Which of the messages that pause after a failure become due. */
export type Waking = 'none' | 'one' | 'all'

export class OutboxChores {
  readonly #outbox: Outbox
  /** Called when messages have become due. */
  readonly #onDue: () => void
  readonly #longestWait: number
  #clockCheckedAt = -Infinity

  constructor(outbox: Outbox, leaseMs: number, onDue: () => void) {
    this.#outbox = outbox
    this.#onDue = onDue
    this.#longestWait = Math.max(leaseMs, MAX_PAUSE_MS)
  }

  /** Looks with one statement what is to be done, and does it. */
  async run(waking: Waking = 'none'): Promise<void> {
    const { database, sql, application, name, delayedName } = this.#outbox
    const { table, now, is, repair } = sql
    const tasks: [Omit<Chore, 'set'>, (time: number) => Promise<unknown>][] = []
    const add = (chore: Chore) => tasks.push([chore, () => this.#carryOut(chore)])
    add({ name, ...repair.cutWait(this.#longestWait) })
    const startedAt = performance.now()
    const checksClock = startedAt >= this.#clockCheckedAt + CLOCK_CHECK_MS
    if (checksClock) add({ name: delayedName, order: 'created', ...repair.restartDelay })
    tasks.push([{ name: delayedName, where: is.due }, () => this.endDelays()])
    if (waking === 'one') tasks.push([this.#pausing, () => this.#change(this.#pausing, 1)])
    if (waking === 'all') tasks.push([this.#pausing, (time) => this.#endPauses(this.#pausing, time)])

    // This read takes a lock, so that it fails on a server that is no longer the primary. That failure ends the
    // connection, whereas a plain read would go on succeeding there.
    const anyDue = `SELECT * FROM (SELECT -1 AS task, ${now} AS at, ${unflushedColumn(database.dialect)} AS unused
      FROM ${table} WHERE ${IS_OWN} AND ${is.due} ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) AS found`
    const probes = tasks.map(([chore], i) => `(SELECT ${i}, ${now}, '' FROM ${table} WHERE ${rowsOf(chore)} LIMIT 1)`)
    const values = [name, ...tasks.map(([chore]) => chore.name)].flatMap((one) => [application, one])
    const found = await database.query([anyDue, ...probes].join(' UNION ALL '), values)
    const needed = found.map(([task, time]) => [Number(task), Number(time)] as const).sort(([a], [b]) => a - b)
    for (const [task, time] of needed) await (task < 0 ? this.#onDue() : tasks[task]![1](time))
    if (checksClock) this.#clockCheckedAt = startedAt
  }

  /** Makes the messages due whose delay is over. */
  async endDelays(): Promise<void> {
    const { sql, name, delayedName } = this.#outbox
    const { where, set } = sql.repair.restoreDelay
    await this.#carryOut({ name: delayedName, where: `${sql.is.due} AND ${where}`, set })
    const isOver = `${sql.is.due} AND (${where}) IS NOT TRUE`
    await this.#carryOut({ name: delayedName, where: isOver, set: sql.change.endDelay, values: [name] })
  }

  /**
   * Makes failed messages due, but none that is being sent.
   * @param keys default: all
   * @returns how many
   */
  async retry(keys?: readonly [string, string]): Promise<number> {
    const { database, sql, application, name } = this.#outbox
    const { table, now, is, change } = sql
    if (keys) {
      const where = `id IN (?, ?) AND (${IS_OWN} AND (${is.pausing} OR ${is.stopped})) IS TRUE`
      const changed = await database.change(`UPDATE ${table} SET ${change.hurry} WHERE ${where}`, [
        ...keys,
        application,
        name
      ])
      this.#onDue()
      return changed
    }
    const [[time] = []] = await database.query(`SELECT ${now}`)
    // One statement, because a message that stops again must not be found a second time.
    const stopped = { name, where: is.stopped, order: 'created', set: change.hurry }
    const restarted = await this.#change(stopped, Number.MAX_SAFE_INTEGER)
    const hurried = await this.#endPauses({ name, where: is.pausing, set: change.hurry }, Number(time))
    this.#onDue()
    return restarted + hurried
  }

  /** A suspect keeps its pause, because the success of others says nothing about it. */
  get #pausing(): Chore {
    const { is, isSuspect, change } = this.#outbox.sql
    return { name: this.#outbox.name, where: `${is.pausing} AND NOT (${isSuspect})`, set: change.hurry }
  }

  /**
   * Makes pausing messages due, batch by batch. A message may fail again meanwhile, and a later batch would find it
   * again. So only pauses that end within MAX_PAUSE_MS of `time` are ended. Pauses grow with each failure, so such a
   * message soon falls outside that limit, and the batches come to an end.
   */
  #endPauses(chore: Chore, time: number): Promise<number> {
    return this.#carryOut({ ...chore, where: `${chore.where} AND due <= ?` }, [time + MAX_PAUSE_MS])
  }

  async #carryOut(chore: Chore, given?: Values): Promise<number> {
    for (let total = 0; ; total += BATCH) {
      const changed = await this.#change(chore, BATCH, given)
      if (changed < BATCH) return total + changed
    }
  }

  async #change(chore: Chore, limit: number, given: Values = []): Promise<number> {
    const { database, sql, application } = this.#outbox
    const rows = { sql: `${rowsOf(chore)} LIMIT ${limit}`, values: [application, chore.name, ...given] }
    const statement = batchSql(database.dialect, sql.table, rows, { sql: chore.set, values: chore.values ?? [] })
    const changed = await database.change(statement.sql, statement.values)
    if (changed > 0) this.#onDue()
    return changed
  }
}

function rowsOf({ where, order = 'due' }: Omit<Chore, 'set'>): string {
  return `${IS_OWN} AND ${where} ORDER BY ${order}`
}
