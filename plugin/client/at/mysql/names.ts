// Finds the names in SQL. MySQL does not tell which tables a transaction has written, so a table without triggers is
// recognized by its name. This is no parser: in doubt, a name counts as written.

export interface Names {
  /** In lower case, as `name` or `qualifier.name`. */
  readonly all: Set<string>
  /** The names that may be written. */
  readonly targets: Set<string>
  /** The kinds of statements in the text whose changes the triggers may not report correctly. */
  readonly forms: Set<Form>
}

export type Form = 'EXECUTE' | 'UPDATE IGNORE' | 'DELETE IGNORE' | 'FOR PORTION OF'

/**
 * How string literals are quoted. `backslash`: a backslash escapes a quote. `standard`: it does not. `unknown`: the
 * ends of literals cannot be found, so their content is read as SQL.
 */
export type Quoting = 'backslash' | 'standard' | 'unknown'

const TOKENS: Readonly<Record<Quoting, RegExp>> = {
  backslash: tokenPattern(/'[^'\\]*(?:\\.[^'\\]*)*'/, /"[^"\\]*(?:(?:""|\\.)[^"\\]*)*"/),
  standard: tokenPattern(/'[^']*'/, /"[^"]*(?:""[^"]*)*"/),
  unknown: tokenPattern(/'/, /""/)
}

/**
 * Matches comments and texts, which are skipped, and captures names and marks. The server runs what is in a comment
 * that begins with `!`.
 */
function tokenPattern(text: RegExp, doubleQuoted: RegExp): RegExp {
  const comment = /(?:#|--(?=\s))[^\n]*|\/\*M?!\d*|\/\*.*?\*\//
  const token = /`[^`]*(?:``[^`]*)*`|[\w$\x80-\uffff]+|[();]|[\s,]?\./
  return new RegExp(`${comment.source}|${text.source}|(${doubleQuoted.source}|${token.source})`, 'gs')
}

/** After one of these words outside of parentheses, a statement names no more tables that it writes. */
const END_OF_TARGETS: ReadonlyMap<string, readonly string[]> = new Map([
  ['select', ['select']],
  ['show', ['show']],
  ['insert', ['(', 'values', 'select', 'set']],
  ['replace', ['(', 'values', 'select', 'set']],
  ['update', ['set']],
  ['delete', ['where']],
  ['call', ['call']]
])
/** In a stored program, a statement may follow these. */
const BEFORE_STATEMENT = [';', 'begin', 'atomic', 'then', 'else', 'do', 'loop', 'repeat', 'for']

/** @param names the names in `sql` are added to this object, which is returned */
export function namesIn(sql: string, quoting: Quoting = 'backslash', names = noNames()): Names {
  const tokens = Array.from(sql.matchAll(TOKENS[quoting])).flatMap(([, token]) => token?.toLowerCase() ?? [])
  let verb: string | undefined
  let depth = 0
  let isTarget = true
  let isHandler = false
  for (const [i, token] of tokens.entries()) {
    const previous = tokens[i - 1] ?? ';'
    if (previous === ';') [verb, depth, isTarget, isHandler] = [undefined, 0, true, false]
    const isWord = !previous.endsWith('.')
    // The names in a WITH clause are only read.
    if (verb === 'with' && depth === 0 && isWord && END_OF_TARGETS.has(token)) [verb, isTarget] = [token, true]
    if (token !== '(') verb ??= token
    if (verb === 'with' || ((depth === 0 || token === verb) && isWord && END_OF_TARGETS.get(verb!)?.includes(token)))
      isTarget = false
    isHandler ||= previous === 'handler' && token === 'for'
    const isExecute = token === 'execute' && (isHandler || BEFORE_STATEMENT.includes(previous))
    // The catalog lacks the routines of `sys`.
    if (isExecute || unquoted(token) === 'execute_prepared_stmt') names.forms.add('EXECUTE')
    if (token === 'portion' && previous === 'for') names.forms.add('FOR PORTION OF')
    if (token === 'ignore' && tokens[previous === 'low_priority' ? i - 2 : i - 1] === 'update')
      names.forms.add('UPDATE IGNORE')
    if (token === 'ignore' && tokens.slice(Math.max(0, i - 3), i).includes('delete')) names.forms.add('DELETE IGNORE')
    if (token === '(') depth++
    else if (token === ')') depth--
    else if (token !== ';' && !token.endsWith('.')) {
      const spellings = isWord ? [] : [`${unquoted(tokens[i - 2] ?? '')}.${unquoted(token)}`]
      // In MariaDB, `FROM .name` is a table of the current database.
      if (previous !== '.') spellings.push(unquoted(token))
      for (const name of spellings) {
        names.all.add(name)
        if (isTarget) names.targets.add(name)
      }
    }
  }
  // The server skips such a comment if it names a later version, or the other product.
  const skipped = sql.replace(/\/\*M?!.*?(\*\/|$)/gs, ' ')
  return skipped === sql ? names : namesIn(skipped, quoting, names)
}

export function noNames(): Names {
  return { all: new Set(), targets: new Set(), forms: new Set() }
}

function unquoted(token: string): string {
  const quote = token[0]!
  return quote === '`' || quote === '"' ? token.slice(1, -1).replaceAll(quote + quote, quote) : token
}
