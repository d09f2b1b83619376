// Reads the part of HOCON that file.conf and registry.conf use: nested blocks, `key = value`, quotes, lists and
// comments. No package for it is both maintained and free of things that a server should not load, such as an HTTP
// client.
import { isSecretKey, looksLikeSecret } from '../options/secret-keys.ts'
import { checkDecoded, lineOf } from './text.ts'

/** A key with its blocks, as in `store.db.url`, and its value. Placeholders are left for placeholders.ts. */
type Pair = [key: string, value: string | string[]]

const BLANK = /(?:\s|,|#.*|\/\/.*)+/y
const KEY = /(?:"[^"\n]*"|[^\s"=:{}[\],#])+/y
const SEPARATOR = /[^\S\n]*(?:\+?=|:)?(?:\s*(?=[{[])|[^\S\n]*)/y
const QUOTED = /"""([\s\S]*?)"""|"((?:[^"\\\n]|\\.)*)"/y
/** A placeholder may contain braces. Two slashes within a word belong to a URL. */
const PLAIN = /(?:\$\{[^}\n]*\}|(?<!\s)\/\/|(?!\/\/)[^\n"#,{}[\]])+/y

/**
 * Parses HOCON into keys and values.
 * @throws {Error} with the line number. The message does not quote a key without a value, which may be the rest of a
 * password with a comma or a brace.
 */
export function parseHocon(text: string): Pair[] {
  return new Reader(text).pairs()
}

class Reader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  pairs(): Pair[] {
    const pairs: Pair[] = []
    this.#take(BLANK)
    const braces = this.#skip('{')
    this.#block('', braces, pairs)
    this.#take(BLANK)
    if (this.#at < this.#text.length) this.#fail('there is a } without a {')
    return pairs
  }

  #block(prefix: string, closes: boolean, pairs: Pair[]): void {
    const start = this.#at
    for (;;) {
      this.#take(BLANK)
      if (closes && this.#skip('}')) return
      if (this.#at === this.#text.length || this.#text[this.#at] === '}') {
        if (closes) this.#fail(`the block ${prefix.slice(0, -1)} has no end, a } is missing`, start)
        return
      }
      const key = this.#take(KEY) ?? this.#fail('a key is missing')
      const name = prefix + key.replaceAll('"', '')
      const separator = this.#take(SEPARATOR)!
      if (isSecretKey(name)) this.#checkSecret()
      if (this.#skip('{')) this.#block(`${name}.`, true, pairs)
      else if (!/[=:]/.test(separator))
        this.#fail(
          `${key === 'include' ? key : 'a key'} has no value: write KEY = …, and put a value with special characters in quotes`
        )
      else pairs.push([name, this.#skip('[') ? this.#list() : this.#value()])
    }
  }

  /**
   * Refuses an unquoted secret that contains HOCON's syntax. The secret would silently be cut off there, or be empty.
   */
  #checkSecret(): void {
    const start = this.#at
    const plain = this.#take(PLAIN) ?? ''
    const [rest = ''] = this.#text.slice(this.#at).split('\n', 1)
    this.#at = start
    const isCut = /\S$/.test(plain) && /^(#|[[{\]]|,[^\s=:]+\s*$|"[^"]*"\S)/.test(rest)
    const isLost =
      plain === '' &&
      (/^[[{,]\S/.test(rest) || (/^(#|\/\/)/.test(rest) && looksLikeSecret(rest.replace(/^(#|\/\/)/, ''))))
    if (isCut || isLost) this.#fail('a secret with special characters needs double quotes')
  }

  #list(): string[] {
    const start = this.#at
    const items: string[] = []
    for (;;) {
      this.#take(BLANK)
      if (this.#skip(']')) return items
      const before = this.#at
      items.push(this.#value())
      if (this.#at === before) this.#fail('the list has no end, a ] is missing', start)
    }
  }

  /** Quoted and plain parts in a row are one text. */
  #value(): string {
    let value = this.#plain()
    for (let quoted = this.#match(QUOTED); quoted; quoted = this.#match(QUOTED))
      value += (quoted[1] ?? unescaped(quoted[2]!)) + this.#plain()
    if (this.#text[this.#at] === '"') this.#fail('a quoted text has no end')
    return value
  }

  /** Reads an unquoted part. Trailing spaces are kept only if a quoted part follows. */
  #plain(): string {
    const text = this.#take(PLAIN) ?? ''
    return this.#text[this.#at] === '"' ? text : text.trimEnd()
  }

  #skip(character: string): boolean {
    const found = this.#text[this.#at] === character
    if (found) this.#at++
    return found
  }

  #take(pattern: RegExp): string | undefined {
    return this.#match(pattern)?.[0]
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at
    const match = pattern.exec(this.#text)
    if (!match) return null
    if (pattern !== BLANK) checkDecoded(this.#text, this.#at, match[0])
    this.#at = pattern.lastIndex
    return match
  }

  #fail(reason: string, at = this.#at): never {
    throw new Error(`line ${lineOf(this.#text, at)}: ${reason}`)
  }
}

function unescaped(text: string): string {
  try {
    return JSON.parse(`"${text}"`) as string
  } catch {
    // Not a valid escape, as in a Windows path: keep the text as it is.
    return text
  }
}
