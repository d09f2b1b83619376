// Tells the code of an SQL text from its comments and quotes.

export type Dialect = 'postgres' | 'mysql'

/** A word or a sign in lower case, `"` followed by a quoted name, or `'` followed by the content of a literal. */
export type Token = string

export interface Scanned {
  /** The text without comments, and with a question mark in place of everything that is quoted. */
  readonly bare: string
  /** What was quoted, by its position in `bare`. */
  readonly quotes: ReadonlyMap<number, Token>
}

/** Finds the next comment or quoted text. MySQL executes the `code` in a comment that begins with `!`. */
const SKIPPED: Readonly<Record<Dialect, RegExp>> = {
  postgres:
    /(?<comment>--[^\r\n]*)|(?<nested>\/\*)|(?<![\w$])e'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|'[^']*'|"[^"]*"|(?<![\w$])(?<tag>\$(?:[\p{L}_][\p{L}\w]*)?\$).*?\k<tag>/gisu,
  mysql:
    /\/\*!\d*(?<code>.*?)\*\/|(?<comment>(?:#|--(?=\s))[^\n]*|\/\*.*?\*\/)|'[^'\\]*(?:\\.[^'\\]*)*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`/gs
}
const TOKEN = /[\p{L}\w$]+|::|:=|@@|\S/gu
/** A bulk INSERT can have a million tokens in rows that hold only constants. */
const CONSTANT_ROW = /(?<=\)),\s*\((?:[\s\d?$,.-]|null|true|false|default|now\(\)){1,5000}\)/gi

export function scan(text: string, dialect: Dialect): Scanned {
  const skipped = SKIPPED[dialect]
  const quotes = new Map<number, Token>()
  let bare = ''
  for (let at = 0; ;) {
    skipped.lastIndex = at
    const found = skipped.exec(text)
    if (!found) return { bare: bare + text.slice(at), quotes }
    const { comment, nested, code, tag } = found.groups!
    bare += text.slice(at, found.index)
    at = nested ? endOfComment(text, skipped.lastIndex) : skipped.lastIndex
    // Whether MySQL runs the code in a `/*!` comment may depend on its version. So a statement that begins with such a
    // comment gets `!` as its first token, and its effects count as unknown.
    if (code !== undefined) [text, at] = [`${/(^|;)\s*$/.test(bare) ? '!' : ''} ${code} ${text.slice(at)}`, 0]
    else if (comment || nested) bare += ' '
    else {
      quotes.set(bare.length, tokenOf(found[0], tag?.length))
      bare += '?'
    }
  }
}

function tokenOf(quoted: string, markLength = 1): Token {
  return (/^["`]/.test(quoted) ? '"' : "'") + quoted.replace(/^e/i, '').slice(markLength, -markLength)
}

function endOfComment(text: string, from: number): number {
  const marks = /\/\*|\*\//g
  marks.lastIndex = from
  for (let depth = 1; depth > 0;) {
    const mark = marks.exec(text)
    if (!mark) return text.length
    depth += mark[0] === '/*' ? 1 : -1
  }
  return marks.lastIndex
}

/** One list for each statement. */
export function tokensOf({ bare, quotes }: Scanned): Token[][] {
  const statements: Token[][] = [[]]
  const isInsert = /^\s*insert\b/i.test(bare) && !/\b(select|set_config)\b|;\s*\S/i.test(bare)
  const code = isInsert ? bare.replace(CONSTANT_ROW, (row) => ' '.repeat(row.length)) : bare
  for (const { 0: text, index } of code.matchAll(TOKEN)) {
    const [tokens, quote] = [statements.at(-1)!, quotes.get(index)]
    if (text === ';') statements.push([])
    // A doubled quotation mark continues its literal.
    else if (quote && quotes.get(index - 1)?.[0] === quote[0]) tokens.push(tokens.pop() + quote)
    else tokens.push(quote ?? text.toLowerCase())
  }
  return statements.filter((tokens) => tokens.length > 0)
}

/** In lower case. Undefined for a sign, a number, a parameter or a literal. */
export function nameIn(token: Token = ''): string | undefined {
  if (token[0] === '"') return token.slice(1).toLowerCase()
  return /^\d*[\p{L}_]/u.test(token) ? token : undefined
}

export function literalIn(token: Token = ''): string | undefined {
  return token[0] === "'" ? token.slice(1) : undefined
}

/** The items of the list that begins at `start`, up to its closing parenthesis or the end. */
export function listAt(tokens: readonly Token[], start: number): Token[][] {
  const items: Token[][] = [[]]
  for (let at = start, depth = 0; at < tokens.length; at++) {
    const token = tokens[at]!
    if (token === '(' || token === '[') depth++
    else if ((token === ')' || token === ']') && --depth < 0) break
    if (token === ',' && depth === 0) items.push([])
    else items.at(-1)!.push(token)
  }
  return items
}

export function words(list: string): ReadonlySet<Token | undefined> {
  return new Set(list.split(/\s+/))
}
