// The life of a stored message: its states, and the changes between them. No other file interprets or assigns the
// columns `due`, `attempts`, `error` and `expires`.
//
//   state     meaning                                        ends with
//   delayed   its delay is running                           the time `due`, and then `endDelay`
//   due       it waits for a process that has room for it    `lease`
//   sending   a process holds a lease on it                  `succeed`, `fail`, `stop`, or the time `due`
//   pausing   its last attempt has failed                    `hurry`, or the time `due`
//   stopped   its handler has thrown NeedsOperator           `hurry`
//   sent      it is kept to drop duplicates                  its deletion, after the time `expires`
//
// A delayed message is stored under a second name, so that no search for due or overdue messages reads it. An error
// begins with the number of its attempt, which tells a pause from a lease, and shows how many attempts had no result.
import { hash } from 'node:crypto'
import type { Dialect } from '../databases/database.ts'
import { asciiJson, sqlFor } from './tables.ts'

export type MessageState = 'delayed' | 'due' | 'sending' | 'pausing' | 'stopped' | 'sent'

/**
 * What the earlier attempts say about a message.
 * - `healthy`: none has failed.
 * - `failed`: the last one with a result has failed.
 * - `suspect`: several in a row had no result, so the message may be crashing its process. A kill leaves the same row.
 */
export type Health = 'healthy' | 'failed' | 'suspect'

/** The longest pause between two attempts to send a message. */
export const MAX_PAUSE_MS = 60_000
/** A message is a suspect after this many attempts in a row without a result. */
export const MAX_LOST_ATTEMPTS = 3
/** The error of a suspect. Rows are recognized by this text, so it must not change. */
export const NO_RESULT = 'several attempts had no result, so the message may be crashing its process'
const MAX_ERROR_LENGTH = 1_000
const DELAYED = ' delayed '

/** What a message keeps beside its input. */
export interface Details {
  /** Only if the key does not name it. */
  readonly xid?: string
  readonly traceparent?: string
  /** It was stored with a delay. */
  readonly isTimer?: true
}

/** A row of the outbox. Times are milliseconds since 1970, by the clock of the database. */
export interface Message extends Details {
  /** The primary key. For the message of a transaction, it is the XID and the branch id, joined by a colon. */
  readonly key: string
  readonly input: unknown
  readonly state: MessageState
  readonly health: Health
  /** The number of attempts, including a running one. */
  readonly attempts: number
  /** The last lease has ended without a result, and nothing says so yet. */
  readonly isAbandoned: boolean
  /** That of the last attempt that has failed. */
  readonly error: string | undefined
  /** When it was stored. After a delay, when that was over. */
  readonly createdAt: number
  /** The end of its delay, pause or lease. Undefined if it is stopped or sent. */
  readonly dueAt: number | undefined
  readonly readAt: number
}

/** The transaction that has scheduled the message, or has begun its chain. Empty if there is none. */
export function xidOf({ key, xid }: Pick<Message, 'key' | 'xid'>): string {
  return xid ?? (key.startsWith('sent:') ? '' : key.replace(/:[^:]*$/, ''))
}

/**
 * The name under which a message is stored while it is delayed. It contains a space, which no declared name does, so
 * the two cannot collide. The column has 64 characters, so the name is cut, and a hash keeps long names apart.
 */
export function delayedName(name: string): string {
  return `${[...name].slice(0, 40).join('')}${DELAYED}${hash('sha256', name, 'base64url').slice(0, 11)}`
}

/** The name as it was declared. Of a delayed message, only the first 40 characters are stored. */
export function declaredName(stored: string): string {
  return stored.split(DELAYED)[0]!
}

/** The SQL for the states of one dialect. */
export function statesSql(dialect: Dialect) {
  const { table, now } = sqlFor(dialect, 'outbox')
  const hasResult = `(error LIKE CONCAT('"attempt ', attempts, ': %')) IS TRUE`
  const isSuspect = `(error LIKE '"attempt %: ${NO_RESULT}"') IS TRUE`
  /**
   * When a delayed message was first stored, if `restartDelay` has overwritten `created`. That time is kept in the
   * column `error`, which is free because the message has had no attempt.
   */
  const firstCreated = 'CASE WHEN attempts = 0 THEN CAST(error AS DECIMAL(20)) END'
  const is = {
    delayed: `due > ${now} AND name LIKE '%${DELAYED}%'`,
    due: `due <= ${now}`,
    sending: `due > ${now} AND attempts > 0 AND NOT (${hasResult})`,
    pausing: `due > ${now} AND ${hasResult}`,
    stopped: 'due IS NULL AND expires IS NULL',
    sent: 'expires IS NOT NULL'
  } satisfies Record<MessageState, string>
  // Only a wrong clock leaves a row in none of the states.
  const state = `CASE ${Object.entries(is)
    .map(([name, condition]) => `WHEN ${condition} THEN '${name}'`)
    .join(' ')} ELSE 'due' END`
  const columnsWith = (input: string) => `id, ${input}, ${state}, attempts, error, created, due, ${now}`
  return {
    table,
    now,
    is,
    isUnsent: 'expires IS NULL',
    /** Its last attempt has no result yet. */
    isOpen: `due IS NOT NULL AND NOT (${hasResult})`,
    isUntried: 'attempts = 0',
    /** No attempt has failed. Use it only after the delay, because a delayed row may keep a time in `error`. */
    hasNoError: 'error IS NULL',
    isSuspect,
    /** What `messageIn` reads. */
    columns: columnsWith('input'),
    columnsWithoutInput: columnsWith("'{}'"),

    /** Assignments, some with parameters. MySQL assigns from left to right, and later ones see the new values. */
    change: {
      /** Takes the name as it was declared. From here on, the message counts as waiting. */
      endDelay: `created = due, due = ${now}, error = NULL, name = ?`,
      /** Takes the number of the attempt, and the length of the lease. */
      lease: `attempts = ?, due = ${now} + ?`,
      /** Takes the retention. */
      succeed: `due = NULL, error = NULL, expires = ${now} + ?`,
      /** Takes a result of `errorColumn`, and the pause. */
      fail: `error = ?, due = ${now} + ?`,
      /** Takes a result of `errorColumn`. */
      stop: 'error = ?, due = NULL',
      hurry: `due = ${now}`
    },

    /** For each repair after a wrong clock, which rows need it, and its assignments. */
    repair: {
      /**
       * A row is due later than any lease or pause allows, so the clock was ahead when it was written. A message
       * without attempts becomes due at once. Any other waits for `longestMs`, because its attempt may still be
       * running.
       */
      cutWait: (longestMs: number) => ({
        where: `due > ${now} + ${longestMs}`,
        set: `due = ${now} + LEAST(attempts, 1) * ${longestMs}`
      }),
      /** The clock has gone back. Nobody knows how much of the delay has passed, so it begins anew. */
      restartDelay: {
        where: `expires IS NULL AND created > ${now} + ${MAX_PAUSE_MS}`,
        set: `error = COALESCE(error, CONCAT(created)), due = ${now} + due - created, created = ${now}`
      },
      /**
       * Undoes `restartDelay` once the clock has reached the time at which the message was first stored. The clock may
       * then only have been behind for a while, and the restarted delay would end too early.
       */
      restoreDelay: {
        where: `${firstCreated} <= ${now}`,
        set: `due = ${firstCreated} + due - created, created = ${firstCreated}, error = NULL`
      }
    }
  }
}

export type StatesSql = ReturnType<typeof statesSql>

export function errorColumn(attempt: number, error: string): string {
  return asciiJson(JSON.stringify(`attempt ${attempt}: ${error.slice(0, MAX_ERROR_LENGTH)}`))
}

/** @param row has the `columns` of `statesSql` */
export function messageIn([id, stored, state, count, column, created, due, now]: unknown[]): Message {
  const attempts = Number(count)
  const text = column === null || attempts === 0 ? undefined : String(JSON.parse(String(column)))
  // An error that 2.0.0 has stored has no number.
  const [prefix = '', lastResult = text === undefined ? 0 : attempts] = /^attempt (\d+): /.exec(text ?? '') ?? []
  const error = text?.slice(prefix.length)
  const lost = attempts - Number(lastResult) - Number(state === 'sending')
  const isSuspect = state !== 'sent' && (error === NO_RESULT || lost >= MAX_LOST_ATTEMPTS)
  return {
    input: undefined,
    ...JSON.parse(String(stored)),
    key: String(id),
    state: String(state) as MessageState,
    health: isSuspect ? 'suspect' : error === undefined ? 'healthy' : 'failed',
    attempts,
    isAbandoned: state === 'due' && lost > 0,
    error,
    createdAt: Number(created),
    dueAt: due === null ? undefined : Number(due),
    readAt: Number(now)
  }
}
