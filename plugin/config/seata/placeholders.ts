// Replaces placeholders as Spring does: `${NAME}`, `${NAME:default}`, and nested ones.

/** Finds the value of a name. The value may contain placeholders. */
export type Lookup = (name: string) => string | undefined

/** @throws {Error} whose message names the placeholder that has no value, or that refers to itself */
export function resolvePlaceholders(text: string, lookup: Lookup, within: readonly string[] = []): string {
  const start = text.indexOf('${')
  const end = start < 0 ? -1 : endOf(text, start)
  // A placeholder without a closing brace is ordinary text.
  if (end < 0) return text
  const rest = () => resolvePlaceholders(text.slice(end + 1), lookup, within)
  return text.slice(0, start) + replacementOf(text.slice(start + 2, end), lookup, within) + rest()
}

export const hasPlaceholder = (text: string): boolean => /\$\{.*\}/s.test(text)

/** @param inner what is between the braces */
function replacementOf(inner: string, lookup: Lookup, within: readonly string[]): string {
  const colon = colonOf(inner)
  const name = resolvePlaceholders(colon < 0 ? inner : inner.slice(0, colon), lookup, within).trim()
  if (within.includes(name)) throw new Error(`\${${name}} refers to itself`)
  const found = lookup(name)
  if (found !== undefined) return resolvePlaceholders(found, lookup, [...within, name])
  if (colon >= 0) return resolvePlaceholders(inner.slice(colon + 1), lookup, within)
  if (name.startsWith('?')) throw new Error(`\${${name}} is syntax of HOCON: here, write \${${name.slice(1)}:default}`)
  throw new Error(`\${${name}} has no value: set the variable, or write \${${name}:default}`)
}

/** The brace that closes the placeholder at `start`, or -1. */
function endOf(text: string, start: number): number {
  let depth = 0
  for (let at = start; at < text.length; at++) {
    if (text.startsWith('${', at)) depth++
    else if (text[at] === '}' && --depth === 0) return at
  }
  return -1
}

/** The colon before the default value, or -1. The name may contain placeholders with defaults of their own. */
function colonOf(inner: string): number {
  let depth = 0
  for (let at = 0; at < inner.length; at++) {
    if (inner.startsWith('${', at)) depth++
    else if (inner[at] === '}') depth--
    else if (inner[at] === ':' && depth === 0) return at
  }
  return -1
}
