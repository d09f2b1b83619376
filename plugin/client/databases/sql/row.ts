// The one row that a simple statement names by its key, as ORMs do to load or save a record. In doubt, there is none.
import { literalIn, nameIn, type Token, words } from './tokens.ts'

export interface Row {
  readonly table: string
  /** Only keys of one kind can be told apart, because the database may convert between the kinds. */
  readonly kind: number
  readonly key: string
}

/** Integers, UUIDs and words. Other values, such as dates, have several spellings. */
const KINDS = [/^[1-9]\d{0,14}$/, /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i, /^[a-z][\w-]*$/i]
const VERBS = words('select update delete')
/** With these, a statement may use further rows, or a comparison need not hold for all of its rows. */
const WIDENING = words('select table join straight_join using union or xor | between case')
const AFTER_CONDITION = words('group order limit offset for lock returning')

export function mayBeSame(one: Row, other: Row): boolean {
  return one.kind !== other.kind || one.key === other.key
}

/**
 * @param tokens of a statement that names only this table
 * @param column the table's primary key
 * @param values the statement's parameters
 */
export function rowIn(tokens: readonly Token[], table: string, column: string, values: unknown): Row | undefined {
  const [verb, ...rest] = withValues(tokens, Array.isArray(values) ? values : [])
  const where = rest.indexOf('where')
  if (!VERBS.has(verb) || where < 0 || rest.lastIndexOf('where') > where) return undefined
  if (rest.some((token) => WIDENING.has(token)) || !keepsToItsRows(verb!, rest.slice(0, where), column))
    return undefined
  const end = rest.findIndex((token, at) => at > where && AFTER_CONDITION.has(token) && rest[at - 1] !== '.')
  for (const term of termsOf(rest.slice(where + 1, end < 0 ? undefined : end))) {
    const value = valueIn(term, column) ?? ''
    const kind = KINDS.findIndex((pattern) => pattern.test(value))
    // A collation may ignore case and punctuation.
    if (kind >= 0) return { table, kind, key: value.toLowerCase().replace(/[-_]/g, '') }
  }
}

/** Empty if a parameter may stand for SQL: mysql2 makes assignments of an object, and fills marks in literals too. */
function withValues(tokens: readonly Token[], values: readonly unknown[]): Token[] {
  const marks = tokens.filter((token) => token === '?').length
  const isPlain = (value: unknown) => Object(value) !== value || value instanceof Date
  if (marks > 0 && (marks !== values.length || !values.every(isPlain))) return []
  let next = 0
  return tokens.map((token) => {
    const value = token === '?' ? values[next++] : /^\$\d+$/.test(token) && values[Number(token.slice(1)) - 1]
    return ['string', 'number', 'bigint'].includes(typeof value) ? `'${value}` : token
  })
}

/** Whether the part before WHERE uses the table once, and gives no row another key. */
function keepsToItsRows(verb: Token, head: readonly Token[], column: string): boolean {
  const isSingle = (tables: readonly Token[]) => !tables.includes(',') && !tables.includes('(')
  if (verb !== 'update') return head.includes('from') && isSingle(head.slice(head.indexOf('from')))
  const mentionsKey = head.some((token) => nameIn(token) === column)
  return !mentionsKey && !head.includes('from') && isSingle(head.slice(0, head.indexOf('set')))
}

/** The parts of a condition that must all hold. */
function termsOf(condition: readonly Token[]): Token[][] {
  const terms: Token[][] = [[]]
  let depth = 0
  let isEnclosed = condition[0] === '('
  for (const [at, token] of condition.entries()) {
    if (at > 0 && depth === 0) isEnclosed = false
    if (token === '(') depth++
    if (token === ')') depth--
    if (token === 'and' && depth === 0) terms.push([])
    else terms.at(-1)!.push(token)
  }
  if (isEnclosed) return termsOf(condition.slice(1, -1))
  return terms.length > 1 ? terms.flatMap(termsOf) : terms
}

/** For `column = value` and `column IN (value)`. */
function valueIn(term: readonly Token[], column: string): string | undefined {
  if (term[1] === '.') return valueIn(term.slice(2), column)
  const [name, sign, ...rest] = term
  const [value = '', more] = sign === '=' ? rest : sign === 'in' ? rest.slice(1, -1) : []
  if (nameIn(name) !== column || more) return undefined
  return /^\d+$/.test(value) ? value : literalIn(value)
}
