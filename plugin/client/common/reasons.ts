// What the client tells the coordinator about errors. An app may throw any value, so nothing here throws.
import { inline } from '../../../tc-core/base/texts.ts'
import { LOCK_TIMEOUTS } from '../../../tc-core/wire/own-client.ts'
import { shownMessage } from '../../../tc-core/wire/shown-resource.ts'

/** How far a chain of causes is followed. */
const MAX_DEPTH = 4
const MAX_MESSAGE = 500
/** A code or the name of a class, as opposed to free text. */
const IDENTIFIER = /^[\p{L}\w$][\p{L}\w$./-]*$/u
/** A longer one is cut, so that a reason has room for the name of its service. */
const MAX_NAME = 80
/** Names that tell nothing, or only that something else has failed. */
const VAGUE: readonly string[] = ['Error', 'Object', 'SEATA_ROLLBACK_ONLY', 'SEATA_TRANSACTION_ENDED']
/** `fetch` and Drizzle throw these whatever has failed, so their cause says more. */
const WRAPPERS: readonly string[] = ['TypeError', 'AggregateError', 'DrizzleQueryError']
/**
 * Drizzle quotes the statement with all its values, which may be personal, and would push the cause out of the
 * shortened message.
 */
const QUOTED_QUERY = /(?<=Failed query): .*/s
/** The driver pg has only the SQL state as its code, whereas mysql2 has a name. */
const SQL_STATES: ReadonlyMap<unknown, string> = new Map([
  ['22001', 'value too long'],
  ['22003', 'number out of range'],
  ['22012', 'division by zero'],
  ['22P02', 'invalid input syntax'],
  ['23502', 'not-null violation'],
  ['23503', 'foreign key violation'],
  ['23505', 'unique violation'],
  ['23514', 'check violation'],
  ['23P01', 'exclusion violation'],
  ['40001', 'serialization failure'],
  ['40P01', 'deadlock'],
  ['42501', 'insufficient privilege'],
  ['42601', 'syntax error'],
  ['42703', 'undefined column'],
  ['42P01', 'undefined table'],
  ['53300', 'too many connections'],
  ['55P03', 'lock not available'],
  ['57014', 'query canceled']
])

/** Where ORMs keep the error of the driver. */
export const WRAPPED = [
  'cause',
  'driverError',
  'original',
  'originalError',
  'nativeError',
  'meta',
  'driverAdapterError'
]

type Thrown = Partial<AggregateError> & { code?: unknown; statusCode?: unknown }

const reasons = new WeakMap<object, string>()

/**
 * Sets the reason that the coordinator is told for an error. Only for the client's own errors, whose texts hold no data
 * of users.
 */
export function withReason<T extends Error>(error: T, reason = error.message): T {
  reasons.set(error, reason)
  return error
}

/** An error and its causes, the outermost first. */
function chainOf(error: unknown): Thrown[] {
  const chain: Thrown[] = []
  for (let next = error; typeof next === 'object' && next !== null && chain.length < MAX_DEPTH;) {
    chain.push(next)
    next = (next as Thrown).cause ?? (next as Thrown).errors?.[0]
  }
  return chain
}

function namesOf(error: Thrown): string[] {
  const own = reasons.get(error)
  if (own) return [own]
  const lockTimeout = lockTimeoutIn(error)
  const { statusCode } = error
  const code = lockTimeout ?? error.code
  // Only errors have a stack. The `name` of any other thrown object may be that of a person.
  const name = error.stack === undefined ? undefined : error.name
  const isName = (one: unknown): one is string => typeof one === 'string' && IDENTIFIER.test(one)
  // An app's own codes may look like SQL states, so the error must be known to come from the database.
  if ((lockTimeout || 'severity' in error) && SQL_STATES.has(code)) return [`${SQL_STATES.get(code)} (${code})`]
  if (isName(code)) return [inline(code, MAX_NAME)]
  const classes = [name, error.constructor?.name].filter(isName).map((one) => inline(one, MAX_NAME))
  const status = Number.isInteger(statusCode) ? [`HTTP ${statusCode}`] : []
  return [...classes, ...status, ...(Number.isInteger(code) ? [`code ${code}`] : [])]
}

/** The code of a lock timeout that an ORM has wrapped in an error of its own, whose name says little. */
function lockTimeoutIn(error: unknown, depth = 0): unknown {
  if (typeof error !== 'object' || error === null || depth > MAX_DEPTH) return undefined
  const { code, originalCode = code } = error as Record<string, unknown>
  if (depth > 0 && LOCK_TIMEOUTS.includes(originalCode)) return originalCode
  // An app that gives its own error a cause has chosen the reason itself.
  const places =
    depth > 0 || (error as Error).name === 'DriverAdapterError' ? WRAPPED : WRAPPED.filter((name) => name !== 'cause')
  return places.map((name) => lockTimeoutIn(Reflect.get(error, name), depth + 1)).find(Boolean)
}

/** The code or class of an error, but never its message, which may be personal. Empty if it has neither. */
export function reasonOf(error: unknown): string {
  try {
    const names = chainOf(error).flatMap(namesOf)
    const telling = names.filter((name) => !VAGUE.includes(name))
    return telling.find((name) => !WRAPPERS.includes(name)) ?? telling[0] ?? names[0] ?? ''
  } catch {
    return ''
  }
}

/** The status of a route says more than an error without a code or class of its own. */
export function orStatus(error: unknown, status: number): unknown {
  return status >= 400 && reasonOf(error) === 'Error' ? withReason(error as Error, `HTTP ${status}`) : error
}

/** The messages of an error and its causes, as one short line without the passwords of URLs. */
export function messageOf(error: unknown): string {
  try {
    const texts = [error, ...chainOf(error).map(({ message }) => message)].filter((text) => typeof text === 'string')
    const joined = texts
      .map((text) => text.replace(QUOTED_QUERY, ''))
      .reduce((all, text) => (all.includes(text) ? all : all ? `${all}: ${text}` : text), '')
    return inline(shownMessage(joined.slice(0, 4 * MAX_MESSAGE)), MAX_MESSAGE) || reasonOf(error)
  } catch {
    return ''
  }
}
