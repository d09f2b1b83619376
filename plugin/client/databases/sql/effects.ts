// What an SQL text does to tables and to the session. In doubt, it lists too much.
import type { Row } from './row.ts'
import { type Setting, settingsIn } from './settings.ts'
import { type Dialect, literalIn, nameIn, scan, type Token, tokensOf, words } from './tokens.ts'

/** `inserts` only adds rows, whatever the table holds. */
export const ACCESSES = ['reads', 'locks', 'inserts', 'changes'] as const
export type Access = (typeof ACCESSES)[number]

/** Stands for columns that only a parameter names, as in mysql2's `SET ?`. */
export const ANY_COLUMN = '*'

/** Names are in lower case, and without their schemas. */
export class Effects {
  readonly reads = new Set<string>()
  readonly locks = new Set<string>()
  readonly inserts = new Set<string>()
  readonly changes = new Set<string>()
  /** The words before parentheses, which may be routines. */
  readonly calls = new Set<string>()
  /** The columns that an UPDATE or an upsert sets. */
  readonly assigned = new Set<string>()
  readonly settings: Setting[] = []
  mayDelete = false
  /** The text reads custom settings or user variables. */
  readsSettings = false
  /** The text may do anything, as DDL or dynamic SQL may. */
  isUnknown = false
  /**
   * Set only for a statement on a single table. Returns the only row that the statement uses there, if it names one.
   * Few requests need that, so it is computed on demand. `add` does not copy it.
   */
  findRow: (() => Row | undefined) | undefined

  get tables(): string[] {
    return [...this.reads, ...this.locks, ...this.inserts, ...this.changes]
  }

  get writes(): boolean {
    return this.isUnknown || this.inserts.size + this.changes.size > 0
  }

  get onlyReads(): boolean {
    return !this.writes && this.locks.size + this.settings.length === 0
  }

  get onlySets(): boolean {
    return this.settings.length > 0 && !this.isUnknown && this.tables.length === 0
  }

  /** @param reading the kind of access under which the tables that `other` reads are added */
  add(other: Effects, reading: Access = 'reads'): this {
    for (const access of ACCESSES)
      for (const name of other[access]) this[access === 'reads' ? reading : access].add(name)
    for (const name of other.calls) this.calls.add(name)
    for (const name of other.assigned) this.assigned.add(name)
    for (const setting of other.settings) this.settings.push(setting)
    this.mayDelete ||= other.mayDelete
    this.readsSettings ||= other.readsSettings
    this.isUnknown ||= other.isUnknown
    return this
  }
}

const KNOWN_VERBS = words(`select with values table ( insert replace update delete merge truncate copy lock call do set
  reset show savepoint release rollback declare fetch move close explain notify discard`)
const WRITES = words('insert replace update delete merge truncate')
const BEFORE_TABLES = words('from join straight_join using table')
const AFTER_TABLES = words('select perform where set values returning having window order group limit')
const MODIFIERS = {
  postgres: words('only lateral into with'),
  mysql: words('lateral ignore low_priority high_priority delayed into with')
}
/** These built-in functions run SQL that they get as a value, or use data outside of tables. */
const UNKNOWN_CALLS = /^((query|table|cursor|schema|database)_to_xml|lo_|lo(read|write)$|crosstab|set_user$)/
/** All advisory locks count as one table. */
const ADVISORY = 'advisory locks'
/** How deep code may be nested in string literals, as in dynamic SQL that builds dynamic SQL. */
const MAX_DEPTH = 4

/** @param depth above 0 for the body of a routine, whose statements may begin with any word */
export function effectsOf(statements: readonly Token[][], dialect: Dialect, depth = 0): Effects {
  const effects = new Effects()
  // Any literal may be a part of the dynamic SQL.
  const isDynamic = statements.some((tokens) => tokens.includes('execute'))
  for (const tokens of statements) {
    effects.isUnknown ||= isDynamic || depth > MAX_DEPTH || (depth === 0 && !KNOWN_VERBS.has(tokens[0]))
    effects.readsSettings ||= tokens[0] === 'show' || (dialect === 'mysql' && tokens.includes('@'))
    // A definition does not run the code in it.
    if (tokens[0] === 'create' || tokens[0] === 'alter') effects.isUnknown = true
    else {
      noteTables(tokens, dialect, effects)
      noteCalls(tokens, effects)
      if (tokens.includes('update')) noteAssigned(tokens, dialect, effects)
      // In a routine, a value may depend on arguments and conditions.
      for (const setting of settingsIn(tokens, dialect, depth > 0))
        effects.settings.push(depth > 0 ? { ...setting, value: undefined } : setting)
    }
    if (depth > MAX_DEPTH || !((isDynamic && depth > 0) || (tokens[0] === 'do' && dialect === 'postgres'))) continue
    for (const code of tokens.flatMap((token) => literalIn(token) ?? []))
      effects.add(effectsOfBody(`${code} ?`, dialect, depth + 1))
  }
  return effects
}

export function effectsOfBody(body: string, dialect: Dialect, depth = 1): Effects {
  return effectsOf(tokensOf(scan(body, dialect)), dialect, depth)
}

function noteCalls(tokens: readonly Token[], effects: Effects): void {
  for (const [at, token] of tokens.entries()) {
    // MySQL needs no parentheses after the name of a procedure.
    const isCalled = tokens[at + 1] === '(' || tokens[at - (tokens[at - 1] === '.' ? 3 : 1)] === 'call'
    const name = isCalled && nameIn(token)
    if (!name) continue
    effects.calls.add(name)
    effects.readsSettings ||= name === 'current_setting'
    effects.isUnknown ||= UNKNOWN_CALLS.test(name)
    if (/^pg_.*advisory|^(get|release)_lock$/.test(name)) effects.locks.add(ADVISORY)
  }
}

/** What precedes the name of a column, a variable or a parameter. */
const BEFORE_NAME = words('. @ :')

/** Notes the names on the left of each `=` in a list of assignments. */
function noteAssigned(tokens: readonly Token[], dialect: Dialect, effects: Effects): void {
  let [depth, listDepth, isLeft] = [0, -1, false]
  for (const [at, token] of tokens.entries()) {
    if (token === '(') depth++
    else if (token === ')') depth--
    // A key word begins nothing inside a value, as in CHARACTER SET, and it may also be the name of something.
    const isInValue = listDepth >= 0 && depth > listDepth
    const isName = BEFORE_NAME.has(tokens[at - 1]) || tokens[at + 1] === '='
    const word = isInValue || isName ? '' : token
    const isEnd = depth < listDepth || word === 'where' || (word === 'returning' && dialect === 'postgres')
    const isStart = word === 'set' || (word === 'update' && tokens[at - 1] === 'key')
    if (isStart) [listDepth, isLeft] = [depth, true]
    else if (isEnd) [listDepth, isLeft] = [-1, false]
    else if (depth === listDepth && (token === ',' || token === '=' || token === ':=')) isLeft = token === ','
    else if (isLeft && (token === '?' || token === ':') && dialect === 'mysql' && tokens[at - 1] !== 'limit')
      effects.assigned.add(ANY_COLUMN)
    else if (isLeft && nameIn(token)) effects.assigned.add(nameIn(token)!)
  }
}

/** A name is a table if it begins an item of a list of tables. Each level of parentheses has its own list. */
function noteTables(tokens: readonly Token[], dialect: Dialect, effects: Effects): void {
  const [targets, others]: [string[], string[]] = [[], []]
  /** The tables of a SELECT, which not even a statement around it can change. */
  const selected: string[] = []
  const isInList = [false]
  const isInSelect: boolean[] = []
  let expected: string[] | undefined
  let access: Access = 'reads'
  let isUpsert = false
  let locksTables = false
  for (const [at, token] of tokens.entries()) {
    const [before, after] = [tokens[at - 1], tokens[at + 1]]
    const beginList = (names: string[] | undefined) => {
      isInList[isInList.length - 1] = names === others
      expected = names
    }
    if (token === '(') isInSelect[isInList.length + 1] = false
    else if (before !== '.' && (token === 'select' || token === 'lock' || WRITES.has(token)))
      isInSelect[isInList.length] = token === 'select'
    if (token === '(') isInList.push(expected !== undefined)
    else if (token === ')' && isInList.length > 1) isInList.pop()
    else if (token === ',') expected = isInList.at(-1) ? others : undefined
    else if (token === '.' || after === '.') continue
    else if (before === 'on' && (token === 'conflict' || token === 'duplicate')) isUpsert = true
    else if (token === 'update' && (before === 'do' || before === 'key') && isUpsert) beginList(undefined)
    else if ((token === 'update' || token === 'share') && ['for', 'key', 'in'].includes(before!)) {
      if (access === 'reads') access = 'locks'
    } else if (
      WRITES.has(token) &&
      before !== '.' &&
      (!expected || before === '(') &&
      (after !== '(' || token === 'update')
    ) {
      effects.mayDelete ||= token !== 'insert' && token !== 'update'
      if (token !== 'insert') access = 'changes'
      beginList(token === 'insert' ? targets : others)
    } else if (token === 'lock' && (at === 0 || after === 'table')) {
      // The strongest mode keeps readers out too.
      access = 'changes'
      locksTables = true
      beginList(others)
    } else if (token === 'copy' && at === 0) beginList(tokens.includes('to') ? others : targets)
    else if (token === 'using' && after === '(') continue
    else if (token === 'from' && (before === 'distinct' || after === 'stdin' || tokens[at - 3] === 'extract')) continue
    else if (BEFORE_TABLES.has(token) && before !== '.') beginList(others)
    else if (AFTER_TABLES.has(token) && before !== '.') beginList(undefined)
    else if (MODIFIERS[dialect].has(token) && before !== '.') isUpsert ||= token === 'ignore' && expected === targets
    else {
      const name = nameIn(token)
      const isFunction = after === '(' && expected === others && access !== 'changes'
      const list = expected === others && isInSelect[isInList.length] ? selected : expected
      if (name && !isFunction) list?.push(name)
      expected = undefined
    }
  }
  for (const name of targets) effects[isUpsert ? 'changes' : 'inserts'].add(name)
  for (const name of others) effects[access].add(name)
  for (const name of selected) effects[access === 'reads' ? 'reads' : 'locks'].add(name)
  if (locksTables) for (const name of others) effects.locks.add(name)
}
