// Turns the bytes of a file that a user has written into text. Bytes that are no text do no harm in a comment, so each
// parser checks only the keys and values.
import { createRequire } from 'node:module'

/** Loads the decoder on demand, since most starts and commands read no file. */
const require = createRequire(import.meta.url)

/** The decoder writes U+FFFD for bytes that it cannot read. UTF-16 without a byte order mark leaves zeros. */
const UNDECODED = /[\ufffd\0]/

/** The end of a sentence about a text that `isUndecoded`. */
export const NOT_DECODED = 'is neither UTF-8 nor UTF-16 with a byte order mark: save it as UTF-8'

/** Decodes UTF-8, or the encoding that a byte order mark names, as the Encoding Standard says. */
export function decoded(bytes: Uint8Array): string {
  const library = require('@exodus/bytes/encoding-lite.js') as typeof import('@exodus/bytes/encoding-lite.js')
  return library.legacyHookDecode(bytes, 'utf-8')
}

export function isUndecoded(text: string): boolean {
  return UNDECODED.test(text)
}

/**
 * Throws if a key or a value has bytes that are no text. The error names only the line, because it may hold a secret.
 * @param start where the part begins in the text
 */
export function checkDecoded(text: string, start: number, part: string): void {
  const at = part.search(UNDECODED)
  if (at >= 0) throw new Error(`line ${lineOf(text, start + at)} ${NOT_DECODED}`)
}

/** Throws if an unquoted key has a non-breaking space. It looks like an indent or a separator, but is neither. */
export function checkSpaces(text: string, start: number, key: string): void {
  if (key.includes('\u00a0'))
    throw new Error(`line ${lineOf(text, start)} has a non-breaking space in a key: replace it with a plain space`)
}

export function lineOf(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length
}

/** Ends all lines with a line feed, which is the only line end that all our parsers know. */
export function withLineFeeds(text: string): string {
  return text.replace(/\r\n?/g, '\n')
}
