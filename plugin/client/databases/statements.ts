// Finds the statements that begin or end a local transaction, write or lock, by their keywords. No SQL is parsed.
import type { Dialect } from './database.ts'

/** `unsupported` controls transactions in a way that would get past the wrapper. A `setting` is for the next transaction, so it needs none of its own. */
export type Kind = 'begin' | 'commit' | 'rollback' | 'prepare' | 'setting' | 'unsupported' | 'other'

interface Syntax {
  /** Finds the next comment or quoted text. A group named `comment` or `nested` marks a comment. */
  readonly skipped: RegExp
  /** The first that matches counts. */
  readonly kinds: readonly (readonly [Kind, RegExp])[]
}

const SYNTAX: Readonly<Record<Dialect, Syntax>> = {
  postgres: {
    skipped:
      /(?<comment>--[^\r\n]*)|(?<nested>\/\*)|(?<![\w$])e'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|'[^']*'|"[^"]*"|(?<![\w$])(?<tag>\$(?:[\p{L}_][\p{L}\w]*)?\$).*?\k<tag>/gisu,
    kinds: [
      ['begin', /^(begin|start transaction)\b/i],
      ['commit', /^(commit|end)( work| transaction)?( and no chain)?$/i],
      ['rollback', /^(rollback|abort)( work| transaction)?( and no chain)?$/i],
      ['other', /^rollback( work| transaction)? to\b/i],
      ['prepare', /^prepare transaction\b/i],
      ['unsupported', /^(commit|end|rollback|abort)\b/i]
    ]
  },
  mysql: {
    skipped: /(?<comment>(?:#|--(?=\s))[^\n]*|\/\*.*?\*\/)|'[^'\\]*(?:\\.[^'\\]*)*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`/gs,
    kinds: [
      ['begin', /^(begin( work)?$|start transaction\b)/i],
      ['commit', /^commit( work)?( and no chain)?( no release)?$/i],
      ['rollback', /^rollback( work)?( and no chain)?( no release)?$/i],
      ['other', /^rollback( work)? to\b/i],
      ['setting', /^set (session |local )?transaction\b/i],
      ['unsupported', /^(commit|rollback|xa|use)\b|^set\b.*\bautocommit\b/i]
    ]
  }
}

/** Nearly all statements are like this, and need no closer look unless they have a semicolon. */
const ORDINARY = /^\s*(select|insert|update|delete|with)\b/i

/** One for each statement in the text. */
export function kindsOf(sql: string, dialect: Dialect): Kind[] {
  const { kinds } = SYNTAX[dialect]
  return statementsOf(sql, dialect).map(
    (statement) => kinds.find(([, pattern]) => pattern.test(statement))?.[0] ?? 'other'
  )
}

/** Whether a local transaction is open after this text. Undefined if it neither begins nor ends one. */
export function leavesOpen(sql: string, dialect: Dialect): boolean | undefined {
  const last = kindsOf(sql, dialect).findLast((kind) => kind !== 'other' && kind !== 'setting')
  return last && last !== 'unsupported' ? last === 'begin' : undefined
}

export function isWriting(sql: string, dialect: Dialect): boolean {
  return /(^|[;()])\s*(insert|update|delete|replace|merge|truncate)\s+[^\s(]/i.test(bare(sql, SYNTAX[dialect].skipped))
}

const LOCKING = /\bfor\s+((no\s+key\s+)?update|(key\s+)?share)\b|\block\s+in\s+share\s+mode\b/i
/** Words before a parenthesis that are syntax, or built-in functions that write nothing. */
const HARMLESS = new Set(
  `select from join on using where and or not in exists any all some as by having when then else case over filter values
  union except intersect distinct lateral limit offset between like ilike row array index cast count sum min max avg
  coalesce nullif ifnull if greatest least lower upper length concat substring trim round abs extract now date date_trunc
  row_number rank unnest string_agg group_concat array_agg json_agg jsonb_agg json_arrayagg json_array json_object
  json_build_array json_build_object jsonb_build_object row_to_json to_json json_extract version database
  current_database current_schema last_insert_id found_rows row_count`.split(/\s+/)
)

export function isLockingRead(sql: string, dialect: Dialect): boolean {
  return hasWords(sql, dialect, LOCKING)
}

export function isDdl(sql: string, dialect: Dialect): boolean {
  return /^(create|alter|drop|rename|truncate|grant|revoke)\b(?! temp)/i.test(statementsOf(sql, dialect)[0] ?? '')
}

/** By its text. In doubt it may, as with any unknown function. Only a view or an operator can hide a write. */
export function mayWriteRows(sql: string, dialect: Dialect): boolean {
  const statements = bare(sql, SYNTAX[dialect].skipped).split(';')
  // The body of a trigger or routine of MySQL has semicolons, and no quotes around it.
  if (dialect === 'mysql' && isDdl(sql, dialect)) return false
  return statements.some((text) => {
    if (/^\s*(insert|update|delete|replace|merge|call|do|execute|begin\s+not)\b/i.test(text)) return true
    if (!/^[\s(]*(select|with|values)\b/i.test(text)) return false
    const calls = text.matchAll(/(?<![\p{L}\w$?.])([\p{L}\w$?.]+)\s*\(/gu)
    return isWriting(text, dialect) || [...calls].some(([, name]) => !HARMLESS.has(name!.toLowerCase()))
  })
}

/** One query that, by its text, neither writes nor locks. */
export function isPlainRead(sql: string, dialect: Dialect): boolean {
  const [first = '', second] = statementsOf(sql, dialect)
  return /^(select|with)\b/i.test(first) && !second && !isLockingRead(sql, dialect) && !mayWriteRows(sql, dialect)
}

const TABLE = /\b(?:from|join|into|(?<!(?:for|do|key)\s+)update|table)\s+(?:(?:only|ignore)\s+)?([\p{L}\w$."`]+)/giu

/** The tables that the text names, in lower case and without their schemas. It may list further words. */
export function tablesIn(sql: string): string[] {
  return Array.from(sql.matchAll(TABLE), ([, name]) => name!.replace(/.*\.|["`]/g, '').toLowerCase())
}

/** Whether the pattern matches outside of comments and quotes. */
export function hasWords(sql: string, dialect: Dialect, pattern: RegExp): boolean {
  return pattern.test(sql) && pattern.test(bare(sql, SYNTAX[dialect].skipped))
}

/** The statements in the text, far enough to tell their kinds. */
export function statementsOf(sql: string, dialect: Dialect): string[] {
  const ordinary = !sql.includes(';') && ORDINARY.exec(sql)
  if (ordinary) return [ordinary[1]!]
  const statements = bare(sql, SYNTAX[dialect].skipped).replace(/\s+/g, ' ').split(';')
  return statements.map((statement) => statement.trim()).filter((statement) => statement !== '')
}

/** The text without comments, and with a question mark in place of everything that is quoted. */
function bare(sql: string, skipped: RegExp): string {
  let text = ''
  for (let at = 0; ; ) {
    skipped.lastIndex = at
    const found = skipped.exec(sql)
    if (!found) return text + sql.slice(at)
    const { comment, nested } = found.groups!
    text += sql.slice(at, found.index) + (comment || nested ? ' ' : '?')
    at = nested ? endOfComment(sql, skipped.lastIndex) : skipped.lastIndex
  }
}

function endOfComment(sql: string, from: number): number {
  const marks = /\/\*|\*\//g
  marks.lastIndex = from
  for (let depth = 1; depth > 0; ) {
    const mark = marks.exec(sql)
    if (!mark) return sql.length
    depth += mark[0] === '/*' ? 1 : -1
  }
  return marks.lastIndex
}
