// Finds the names in SQL. MySQL does not tell which tables a transaction has written, so a table without triggers is recognized by its name.
// This is no parser: in doubt, a name counts as written.

export interface Names {
  /** In lower case, as `name` or `qualifier.name`. */
  readonly all: Set<string>
  /** Those that may be written. */
  readonly targets: Set<string>
  /** It runs SQL that is built at run time. */
  isDynamic: boolean
}

const NAME = /`[^`]*(?:``[^`]*)*`|"[^"\\]*(?:(?:""|\\.)[^"\\]*)*"|[\w$\x80-\uffff]+/
/** Comments and texts, which are skipped, then names and marks. The server runs what is in a comment that begins with `!`. */
const TOKEN = new RegExp(
  String.raw`(?:#|--(?=\s))[^\n]*|/\*M?!\d*|/\*.*?\*/|'[^'\\]*(?:\\.[^'\\]*)*'|(${NAME.source}|[();.])`,
  'gs'
)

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

export function namesIn(sql: string): Names {
  const names: Names = { all: new Set(), targets: new Set(), isDynamic: false }
  const tokens = Array.from(sql.matchAll(TOKEN), ([, token]) => token?.toLowerCase()).filter((one) => one !== undefined)
  let verb: string | undefined
  let depth = 0
  let isTarget = true
  for (const [i, token] of tokens.entries()) {
    const previous = tokens[i - 1] ?? ';'
    if (previous === ';') [verb, depth, isTarget] = [undefined, 0, true]
    const isWord = previous !== '.'
    // The names in a WITH clause are only read.
    if (verb === 'with' && depth === 0 && isWord && END_OF_TARGETS.has(token)) [verb, isTarget] = [token, true]
    if (token !== '(') verb ??= token
    if (verb === 'with' || ((depth === 0 || token === verb) && isWord && END_OF_TARGETS.get(verb!)?.includes(token)))
      isTarget = false
    if (token === 'execute' && BEFORE_STATEMENT.includes(previous)) names.isDynamic = true
    if (token === '(') depth++
    else if (token === ')') depth--
    else if (token !== ';' && token !== '.') {
      const name = isWord ? unquoted(token) : `${unquoted(tokens[i - 2] ?? '')}.${unquoted(token)}`
      names.all.add(name)
      if (isTarget) names.targets.add(name)
    }
  }
  return names
}

function unquoted(token: string): string {
  const quote = token[0]!
  return quote === '`' || quote === '"' ? token.slice(1, -1).replaceAll(quote + quote, quote) : token
}
