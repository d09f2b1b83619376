// Finds the option that a misspelt name probably means.
import { type Command, OPTIONS, optionsFor } from './options/options.ts'
import { sameName } from './options/values.ts'

/** Options of Fastify's `register`. The plugin handles them itself, before the others are checked. */
const REGISTER_OPTIONS = [{ key: 'prefix' }, { key: 'logLevel' }, { key: 'logSerializers' }]

/** What follows "… is not an option". It only suggests options that this command, or the plugin, has. */
export function suggestion(key: string, kind: Command | 'plugin'): string {
  if (OPTIONS.some((option) => option.key === key)) return kind === 'plugin' ? ' of the plugin' : ' of this command'
  const near = nearest(key, [...optionsFor(kind), ...(kind === 'plugin' ? REGISTER_OPTIONS : [])])
  return near ? `, did you mean ${near.key}?` : ''
}

export function nearest<One extends { readonly key: string }>(name: string, options: readonly One[]): One | undefined {
  const store = /^(store|storage|db|database)$/i.test(name) && options.find(({ key }) => key === 'kv')
  if (store) return store
  // The name may be written as a variable, or as in Spring: `seata.port`.
  const same = options.find((option) => sameName(option.key, name.replace(/^seata[-_.]/i, '')))
  if (same) return same
  const all = options.map((option) => ({ option, edits: distance(option.key.toLowerCase(), name.toLowerCase()) }))
  return all.filter(({ edits }) => edits <= Math.min(2, name.length / 2)).sort((a, b) => a.edits - b.edits)[0]?.option
}

/** The number of edits between two words. */
export function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      next[j] = Math.min(change, row[j]! + 1, next[j - 1]! + 1)
    }
    row = next
  }
  return row[b.length]!
}
