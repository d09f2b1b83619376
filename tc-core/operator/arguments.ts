// The values in the application data of a branch, which has the arguments of a TCC action or saga step as JSON.
// JSON.parse would not do: the text may be cut off, and Java's ids have more digits than a number keeps.

/** A string, or what stands between strings: a text such as `[1] tea` only begins like JSON. */
const TOKEN = /"((?:[^"\\]|\\.)*)"?(\s*:)?|[^\s"{}[\],:][^"{}[\],:]*/gs
const ESCAPE = /\\(?:u([\da-f]{4})|(.))/gis
const IS_JSON = /^\s*(?:\{\s*"|\[\s*["{[\d-]|")/
/** How often JSON may be nested in a string. */
const MAX_DEPTH = 3
/** What Seata's clients add to the arguments. */
const ENVELOPE = /^(?:action-start-time|host-name|sys::\w+)$/

function unescaped(text: string): string {
  return text.replace(ESCAPE, (_, hex: string | undefined, sign: string) =>
    hex ? String.fromCharCode(Number.parseInt(hex, 16)) : 'bfnrt'.includes(sign) ? ' ' : sign
  )
}

/** Each value, with the last name before it. */
export function* argumentsIn(data: string, outerName = '', depth = 0): Generator<[name: string, value: string]> {
  if (depth > MAX_DEPTH || !IS_JSON.test(data)) return yield [outerName, data]
  let name = outerName
  for (const [token, string, colon] of data.matchAll(TOKEN)) {
    const text = string === undefined ? token.trimEnd() : unescaped(string)
    // A map may have ids as its keys.
    if (colon && /\d/.test(text)) yield ['', text]
    if (colon) name = text
    else if (!ENVELOPE.test(name)) yield* argumentsIn(text, name, depth + 1)
  }
}
