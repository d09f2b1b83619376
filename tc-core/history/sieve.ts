// Picks the lines of a segment that may have the text of a search, so that only few are read as JSON. It must pass
// every line in which TextSearch would find the text. It reads bytes as Latin-1, which needs no decoding.

import { hasTraceId } from '../base/trace-context.ts'
import { FULL_WIDTH_OFFSET } from '../operator/pasted-text.ts'
import type { TextSearch } from '../operator/text-search.ts'

const NEWLINE = 0x0a
/** Bytes are searched in slices of this size, because V8 needs a system call for each string that is much longer. */
const SLICE_BYTES = 64 * 1024
const XID = '"xid":"'
/** A full-width digit or letter, as UTF-8 or as an escape. */
const FULL_WIDTH = /\xef\xbc[\x90-\x99\xa1-\xba]|\xef\xbd[\x81-\x9a]|\\{1,16}u([fF]{2}(?:1\d|[2-5][\da-fA-F]))/g
/**
 * The bytes with which such a character begins. Each entry costs a pass over all bytes, which is slow if its first byte
 * is common.
 */
const FULL_WIDTH_STARTS = [Buffer.of(0xef), Buffer.from('\\u')]

function narrowed(line: string): string {
  return line.replace(FULL_WIDTH, (bytes, hex?: string) => {
    const code = hex ? Number.parseInt(hex, 16) : Buffer.from(bytes, 'latin1').toString().charCodeAt(0)
    return String.fromCharCode(code - FULL_WIDTH_OFFSET)
  })
}

/**
 * The pattern for one character. A client's JSON may have a non-ASCII character as an escape, and each level of nesting
 * adds backslashes to that.
 */
function patternOf(character: string): string {
  if (character < '\x80') return character
  const forms = [...new Set([character, character.toLowerCase(), character.toUpperCase()])].flatMap((form) => [
    Buffer.from(form).toString('latin1'),
    form.replace(/./gs, (unit) => String.raw`\\{1,16}u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  ])
  return `(?:${forms.join('|')})`
}

const patternOfLetters = (word: string) => new RegExp([...word].map(patternOf).join(''), 'gi')

/**
 * A number must match as a whole, because most also occur inside of times and ids. But a digit before it is allowed if
 * that is the end of an escape.
 */
function patternOfWord(word: string): RegExp {
  if (/^\d+$/.test(word)) return new RegExp(String.raw`${word}(?!\d)(?<=(?:\D|\\u....)${word})`, 'g')
  return patternOfLetters(word)
}

export class Sieve {
  /** Null unless the text is a trace id. */
  readonly #isOfTrace: ((xid: string) => boolean) | null
  /** A line needs all of these. The first is likely the rarest. */
  readonly #words: readonly RegExp[]
  /** Replaces `#words` for a line with full-width characters, in which narrowing can join two numbers. */
  readonly #looseWords: readonly RegExp[]
  /** Bytes without these digits, and without full-width characters, need not even become a string. */
  readonly #digits: Buffer

  constructor({ text, traceId }: TextSearch) {
    const words = ((traceId || text).match(/[\p{L}\p{N}]+/gu) ?? ['']).reverse()
    this.#isOfTrace = traceId === '' ? null : hasTraceId(traceId)
    const numbers = (traceId === '' && text.match(/\d+/g)) || ['']
    this.#digits = Buffer.from(numbers.findLast(({ length }) => length > 3) ?? numbers[0]!)
    this.#words = words.sort((a, b) => Number(/\d/.test(b)) - Number(/\d/.test(a))).map(patternOfWord)
    this.#looseWords = words.map(patternOfLetters)
  }

  /** @param chunks the lines of a segment, divided anywhere */
  async *lines(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
    let rest = ''
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        // The rest of a divided line is read alone, because joining two strings copies both.
        const end = chunk.indexOf(NEWLINE, rest === '' ? at + SLICE_BYTES : at) + 1 || chunk.length
        const slice = chunk.subarray(at, end)
        const mayBeWide = rest !== '' || FULL_WIDTH_STARTS.some((bytes) => slice.includes(bytes))
        if (!mayBeWide && !slice.includes(this.#digits)) at += slice.lastIndexOf(NEWLINE) + 1
        const text = rest + chunk.toString('latin1', at, end)
        const whole = text.lastIndexOf('\n') + 1
        const lines = text.slice(0, whole)
        const isWide = mayBeWide && lines.search(FULL_WIDTH) >= 0
        for (const line of isWide ? this.#pickWide(lines) : this.#pick(lines))
          yield Buffer.from(line, 'latin1').toString()
        rest = text.slice(whole)
        at = end
      }
    }
  }

  *#pick(text: string): Generator<string> {
    const first = this.#words[0]!
    const mayHaveWords = !this.#isOfTrace || text.search(first) >= 0
    for (let start = 0; start < text.length;) {
      if (!this.#isOfTrace) {
        first.lastIndex = start
        const found = first.exec(text)
        if (!found) return
        start = text.lastIndexOf('\n', found.index) + 1
      }
      const line = text.slice(start, text.indexOf('\n', start))
      if ((mayHaveWords && this.#words.every((word) => line.search(word) >= 0)) || this.#hasTrace(line)) yield line
      start += line.length + 1
    }
  }

  *#pickWide(text: string): Generator<string> {
    for (const line of text.split('\n').slice(0, -1)) {
      const narrow = narrowed(line)
      const words = narrow === line ? this.#words : this.#looseWords
      if (words.every((word) => narrow.search(word) >= 0 || line.search(word) >= 0) || this.#hasTrace(line)) yield line
    }
  }

  /** Without a traceparent from the client, the trace id follows from the XID, and is not in the line. */
  #hasTrace(line: string): boolean {
    if (!this.#isOfTrace) return false
    const start = line.indexOf(XID) + XID.length
    return this.#isOfTrace(line.slice(start, line.indexOf('"', start)))
  }
}
