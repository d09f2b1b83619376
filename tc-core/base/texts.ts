// Texts for people. Most come from clients, so any character is possible, and any length.

/** The most characters of a name, a row or a message in an answer. */
export const MAX_TEXT = 300
/** The most characters of application data in an answer. */
export const MAX_DATA = 1_000

/** Shortens a text to at most `max` characters, without splitting a surrogate pair. */
export function cut(text: string, max = MAX_TEXT): string {
  if (text.length <= max) return text
  const last = text.charCodeAt(max - 2)
  const isHalf = last >= 0xd800 && last < 0xdc00
  return `${text.slice(0, isHalf ? max - 2 : max - 1)}…`
}

/** A text as part of a sentence: without line breaks and other control characters. */
export function inline(text: string, max: number): string {
  // Cut first, because a text may be very long.
  return cut(
    text
      .slice(0, 4 * max)
      .replace(/[\s\p{C}]+/gu, ' ')
      .trim(),
    max
  )
}

/** The first line of a text. For an exception with its stack, that line tells most. */
export function firstLine(text: string): string {
  return text.trimStart().split(/[\r\n]/, 1)[0]!
}
