// Names with stars, as in the rules for clients: `orders-*`. They are compared without regular expressions, whose time
// could grow with the text.
import { splitResourceIds } from '../../../tc-core/wire/resource-list.ts'

export type Fits = (text: string) => boolean

/** Whether a text has the form of a pattern, in which a star stands for any characters. */
export function pattern(written: string): Fits {
  const parts = written.split('*')
  if (parts.length === 1) return (text) => text === written
  const [first, last] = [parts[0]!, parts.at(-1)!]
  const middle = parts.slice(1, -1).filter((part) => part !== '')
  return (text) => {
    if (text.length < first.length + last.length || !text.startsWith(first) || !text.endsWith(last)) return false
    // Matching each part as early as possible leaves the most text for the later parts.
    let at = first.length
    const end = text.length - last.length
    for (const part of middle) {
      const found = text.indexOf(part, at)
      if (found < 0 || found + part.length > end) return false
      at = found + part.length
    }
    return true
  }
}

/** Whether one of the names fits. Without a list, every name does. */
export function anyOf(written: readonly string[] | undefined): Fits {
  if (written === undefined || written.includes('*')) return () => true
  const patterns = written.map(pattern)
  return (text) => patterns.some((fits) => fits(text))
}

/** The pattern for a resource id, with one matcher for each part between commas, which ids may contain. */
export type ResourcePattern = readonly Fits[]

/** A star never stands for a comma, because what follows may be another id. */
export function resourcePattern(written: string): ResourcePattern {
  return splitResourceIds(written).map(pattern)
}

/**
 * Finds an id, or a part of it, that no pattern allows; undefined if there is none. Clients separate ids by commas as
 * well.
 */
export function notAllowed(patterns: readonly ResourcePattern[], resourceIds: string): string | undefined {
  const parts = splitResourceIds(resourceIds)
  /** The positions at which an id may begin, because all parts before them are allowed. */
  const begins = new Set([0])
  for (let i = 0; i < parts.length; i++) {
    if (begins.delete(i)) {
      for (const id of patterns) {
        const end = i + id.length
        // A pattern of commas alone has no parts, and allows nothing.
        if (end > i && end <= parts.length && !begins.has(end) && id.every((fits, n) => fits(parts[i + n]!)))
          begins.add(end)
      }
    }
    if (begins.size === 0) return parts[i]
  }
  return undefined
}
