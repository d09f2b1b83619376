// Makes texts safe for a terminal: escapes control sequences, and marks that reverse the text around them.

/** JSON escapes line breaks and most commands to terminals, but not these. */
const UNSAFE_IN_JSON = /[\u007f-\u009f\u2028\u2029]|\p{Cf}/gu
const UNSAFE = /(?![\n\t])[\p{Cc}\p{Cf}\u2028\u2029]/gu
const UNSAFE_IN_LINE = /[\p{Cc}\p{Cf}\u2028\u2029]/gu
/**
 * Like UNSAFE_IN_LINE, but without line feeds, which the format of metrics escapes itself, and with backslashes that
 * begin one of our escapes.
 */
const UNSAFE_IN_LABEL = /(?!\n)[\p{Cc}\p{Cf}\u2028\u2029]|\\(?=u([\da-f]{4}))/gu
const ESCAPED_UNIT = /[\p{Cc}\p{Cf}\p{Cs}\u2028\u2029\\]/u
const HTML_MARKUP = /<(style|script)\b.*?(<\/\1>|$)|<[^<>]*>/gis

/** The same JSON with every such character escaped. */
export function safeJson(json: string): string {
  return json.replace(UNSAFE_IN_JSON, escaped)
}

/** What a command prints, which may be several lines. */
export function safeText(text: string): string {
  return text.replace(UNSAFE, escaped)
}

/** A text that has to stay within one line. */
export function safeLine(text: string): string {
  return text.replace(UNSAFE_IN_LINE, escaped)
}

/**
 * The beginning of another program's answer, in one line. Of an HTML page it is the words, which may come after a long
 * style sheet.
 */
export function excerpt(answer: string, maxLength: number): string {
  const words = /<html/i.test(answer) ? answer.replace(HTML_MARKUP, ' ') : answer
  return safeLine(words.replace(/\s+/g, ' ').trim().slice(0, maxLength))
}

/**
 * The value of a metric's label. Different texts stay different, because Prometheus refuses a series that is there
 * twice.
 */
export function safeLabel(text: string): string {
  return text.replace(UNSAFE_IN_LABEL, (character, code?: string) =>
    code === undefined || ESCAPED_UNIT.test(String.fromCharCode(Number.parseInt(code, 16)))
      ? escaped(character)
      : character
  )
}

function escaped(character: string): string {
  return Array.from(
    { length: character.length },
    (_, i) => `\\u${character.charCodeAt(i).toString(16).padStart(4, '0')}`
  ).join('')
}
