// Finds the statements that begin or end a local transaction, or plainly write. No other SQL is ever parsed.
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

export function isWriting(sql: string, dialect: Dialect): boolean {
  return /(^|[;()])\s*(insert|update|delete|replace|merge|truncate)\s+[^\s(]/i.test(bare(sql, SYNTAX[dialect].skipped))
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
