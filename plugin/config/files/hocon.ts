// Reads the part of HOCON that file.conf and registry.conf use: nested blocks, `key = value`, quotes, lists, null,
// substitutions and comments. Its other syntax is refused. No package for it is both maintained and free of things that
// a server should not load, such as an HTTP client.
import { isSecretKey, looksLikeSecret } from '../options/secret-keys.ts'
import { type Field, type Pair, type Parts, pairsOf, type Substitution, type Variables } from './hocon-fields.ts'
import { checkDecoded, lineOf } from './text.ts'

const BLANK = /(?:\s|,|#.*|\/\/.*)+/y
const KEY = /(?:"[^"\n]*"|(?!\+=)[^\s"=:{}[\],#])+/y
const SEPARATOR = /[^\S\n]*(?:\+?=|:)?(?:\s*(?=[{["])|[^\S\n]*)/y
const QUOTED = /"""([\s\S]*?)"""(?!")|"((?:[^"\\\n]|\\.)*)"/y
const SUBSTITUTION = /\$\{(\??)([^}\n]*)\}/y
/** Two slashes within a word are left to `#checkPlain`. */
const PLAIN = /(?:(?<!\s)\/\/|(?!\/\/|\$\{)[^\n"#,{}[\]])+/y
const QUOTES = 'put a value with special characters in quotes'

/**
 * Parses HOCON into keys and values.
 * @throws {Error} with the line number. The message does not quote a key without a value, which may be the rest of a
 * password with a comma or a brace.
 */
export function parseHocon(text: string, variables: Variables): Pair[] {
  return pairsOf(new Reader(text).fields(), variables)
}

class Reader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  fields(): Field[] {
    const fields: Field[] = []
    this.#take(BLANK)
    const braces = this.#skip('{')
    this.#block('', braces, fields)
    this.#take(BLANK)
    if (this.#at < this.#text.length) this.#fail('there is a } without a {')
    return fields
  }

  #block(prefix: string, closes: boolean, fields: Field[]): void {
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
      if (separator.includes('+')) this.#fail('+= is not supported: write the whole value after =')
      if (this.#skip('{')) {
        fields.push({ key: name, written: 'block' })
        this.#block(`${name}.`, true, fields)
      } else if (!/[=:]/.test(separator))
        this.#fail(`${key === 'include' ? key : 'a key'} has no value: write KEY = …, and ${QUOTES}`)
      else fields.push({ key: name, written: this.#written() })
    }
  }

  #written(): Field['written'] {
    if (this.#skip('[')) return { items: this.#list() }
    const start = this.#at
    const parts = this.#value()
    if (parts.length === 0) this.#fail('a value is missing: write "" for an empty one')
    return this.#text.slice(start, this.#at).trim() === 'null' ? 'null' : { parts }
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

  #list(): Parts[] {
    const start = this.#at
    const items: Parts[] = []
    for (;;) {
      this.#take(BLANK)
      if (this.#skip(']')) return items
      const before = this.#at
      items.push(this.#value())
      if (this.#at === before) this.#fail('the list has no end, a ] is missing', start)
    }
  }

  /** Quoted texts, substitutions and plain texts in a row are one value. */
  #value(): Parts {
    const start = this.#at
    const parts: (string | Substitution)[] = []
    for (;;) {
      const plain = this.#take(PLAIN) ?? ''
      this.#checkPlain(plain, this.#text.slice(start, this.#at))
      const next = this.#quoted() ?? this.#substitution()
      // Spaces count only between two parts.
      const text = next === undefined ? plain.trimEnd() : plain
      if (text !== '') parts.push(text)
      if (next === undefined) break
      parts.push(next)
    }
    if (this.#text[this.#at] === '"') this.#fail('a quoted text has no end')
    return parts
  }

  /**
   * HOCON forbids `:` and `=` without quotes. A URL is clear all the same, but a comment or a second key is not.
   * @param written the value so far
   */
  #checkPlain(plain: string, written: string): void {
    if (plain.includes('//') && !written.includes(':'))
      this.#fail(`// begins a comment: put a space before it, or ${QUOTES}`)
    if (/^=|\s\S*=/.test(plain)) this.#fail(`there is a second =: give each key its own line, and ${QUOTES}`)
  }

  #quoted(): string | undefined {
    const quoted = this.#match(QUOTED)
    return quoted ? (quoted[1] ?? unescaped(quoted[2]!)) : undefined
  }

  #substitution(): Substitution | undefined {
    const at = this.#at
    const [, mark, written] = this.#match(SUBSTITUTION) ?? []
    if (written === undefined) return undefined
    const name = written.trim().replaceAll('"', '')
    if (!/^[^\s:${?]+$/.test(name))
      this.#fail(`a substitution has only a name: for a default, write KEY = DEFAULT, and below it KEY = \${?NAME}`)
    return { name, isOptional: mark === '?', fail: (reason) => this.#fail(reason, at) }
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
