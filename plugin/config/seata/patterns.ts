// Finds the row of the table for a key, or for the name of a variable.
import type { Row } from './row.ts'
import { nameOf } from './settings.ts'
import { ROWS } from './table.ts'

export interface Pattern {
  readonly row: Row
  /** The key as the table has it. */
  readonly key: string
  readonly matches: RegExp
}

/** Exact keys come first, and then longer patterns, because they are more specific. */
export const PATTERNS: readonly Pattern[] = ROWS.flatMap((row) =>
  row.keys.map((key) => {
    const matches = new RegExp(`^${nameOf(key).replaceAll('.', '\\.').replaceAll('*', '.*')}$`)
    return { row, key, matches }
  })
).sort((a, b) => Number(a.key.includes('*')) - Number(b.key.includes('*')) || b.key.length - a.key.length)

export function patternOf(key: string): Pattern | undefined {
  const name = nameOf(key)
  return PATTERNS.find(({ matches }) => matches.test(name))
}

/** Whether a key is one of Seata's or Spring's. */
export function isKnown(key: string): boolean {
  return patternOf(key) !== undefined
}

/** In these keys the star is a name that may contain underscores. In all others an underscore stands for a dot. */
const WITH_NAME = /^(service\.vgroupMapping|server\.raft\.groups|spring\.profiles\.group)\./
const withoutSeparators = (text: string) => text.toLowerCase().replace(/[._-]/g, '')
const BY_LETTERS = new Map(PATTERNS.map(({ key }) => [withoutSeparators(key), key]))
const WITH_STAR = PATTERNS.filter(({ key }) => key.includes('*')).map(({ key }) => {
  const words = key.replace(/(?<=[a-z])(?=[A-Z])/g, '[_-]?').replaceAll('.', '_')
  return { key, matches: new RegExp(`^${words.replaceAll('*', '(.*)')}$`, 'i') }
})

/**
 * Finds the key for a variable's name, in which an underscore may separate blocks or words:
 * `REGISTRY_NACOS_SERVER_ADDR` is `registry.nacos.serverAddr`.
 */
export function keyOfVariable(variable: string): string | undefined {
  const exact = BY_LETTERS.get(withoutSeparators(variable))
  if (exact !== undefined && !exact.includes('*')) return exact
  for (const { key, matches } of WITH_STAR) {
    const parts = matches.exec(variable.toLowerCase())?.slice(1)
    if (parts) return key.replace(/\*/g, () => parts.shift()!.replaceAll('_', WITH_NAME.test(key) ? '_' : '.'))
  }
  return undefined
}
