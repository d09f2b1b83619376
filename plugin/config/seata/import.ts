// Turns settings of Seata's server into our options, and reports each setting that does not become one.
import { distance } from '../spelling.ts'
import { checkChoices } from './choices.ts'
import { exists, shownKey } from './mistyped.ts'
import { PATTERNS, patternOf } from './patterns.ts'
import type { Note, Reader, Row } from './row.ts'
import { nameOf, type Setting, type Settings } from './settings.ts'
import { ROWS } from './table.ts'

export interface Imported {
  /** The values of our options, and the setting that each of them comes from. */
  readonly values: ReadonlyMap<string, { readonly value: string; readonly from: string }>
  readonly notes: readonly Note[]
}

/** Maps the settings to our options, with notes for the log. Throws SEATA_OPTION_INVALID. */
export function importSettings(settings: Settings, reader: Reader): Imported {
  const wrongWords = checkChoices(settings, reader)
  const byRow = Map.groupBy(settings.names, (name) => (exists(name) ? patternOf(name)!.row : undefined))
  const given = ROWS.flatMap((row) => (byRow.has(row) ? [[row, byRow.get(row)!] as const] : []))
  const values = given.flatMap(([row, names]) => valuesOf(row, names, settings, reader))
  const unknown = (byRow.get(undefined) ?? []).filter((name) => !settings.isRead(name))
  const notes = [
    ...wrongWords,
    ...given.flatMap(([row]) => warningsOf(row, settings, reader)),
    ...unknownNotes(unknown.map((name) => shownKey(settings.find(name)!.key))),
    ...withoutEffect(given, settings),
    ...values.flatMap(([option, { setting }]) => (reader.has(option) ? [overridden(setting, option)] : []))
  ]
  const isReachable = reader.command === 'node' || reader.has('host') || values.some(([option]) => option === 'host')
  return {
    values: new Map(values.map(([option, { value, setting }]) => [option, { value, from: placeOf(setting) }])),
    notes: isReachable ? notes : [ONLY_LOCAL, ...notes]
  }
}

function placeOf({ key, file }: Setting): string {
  return `${key} in ${file}`
}

/**
 * The log level for a setting without an effect. Files come with many defaults, but a variable was set on purpose, so
 * only a variable gets a warning.
 */
function levelOf({ origin }: Setting): Note['level'] {
  return origin === 'variable' ? 'warn' : 'info'
}

function overridden(setting: Setting, option: string): Note {
  return {
    level: levelOf(setting),
    text: `${placeOf(setting)} does not set the option ${option}, because that is given itself`
  }
}

const ONLY_LOCAL: Note = {
  level: 'warn',
  text: "only programs on this machine can connect, unlike with Seata's server: for all others set the option host to 0.0.0.0"
}

function valuesOf({ values }: Row, names: readonly string[], settings: Settings, reader: Reader) {
  return Object.entries(values?.(settings, reader) ?? {}).flatMap(([option, text]) => {
    if (text === undefined) return []
    const name = names.find((one) => settings.isRead(one) && settings.peek(one) === text) ?? names[0]!
    return [[option, { value: text, setting: settings.find(name)! }] as const]
  })
}

function warningsOf(row: Row, settings: Settings, reader: Reader): Note[] {
  const refusal = row.refusal?.(settings, reader)
  const [key, text] = refusal ?? row.warning?.(settings, reader) ?? []
  if (key === undefined) return []
  const setting = settings.find(key)
  // Mark the variable as read, so that it gets no second warning for having no effect.
  if (setting?.origin === 'variable') settings.markRead(key)
  return [{ level: 'warn', text: `${setting?.key ?? key} ${text}`, ...(refusal && { isRefusal: true }) }]
}

/** Reports the settings that have no effect, in one note for each reason and level. */
function withoutEffect(given: readonly (readonly [Row, readonly string[]])[], settings: Settings): Note[] {
  const idle = given.flatMap(([{ keys, options, doc, unused }, names]) => {
    const reason = options ? unused : doc
    if (reason === undefined) return []
    const all = names.filter((name) => !settings.isRead(name)).map((name) => ({ name, label: patternOf(name)!.key }))
    return all
      .sort((a, b) => keys.indexOf(a.label) - keys.indexOf(b.label))
      .map(({ name, label }) => {
        const setting = settings.find(name)!
        const level = levelOf(setting)
        return { reason, level, key: setting.key, label: level === 'warn' ? setting.key : label }
      })
  })
  return [...Map.groupBy(idle, ({ level, reason }) => level + reason).values()].map((group) => {
    const { level, reason } = group[0]!
    const patterns = [...new Set(group.map(({ label }) => label))]
    const labels = patterns.map((one) => (isPartlyRead(one, settings) ? `other settings of ${one.slice(0, -2)}` : one))
    const isPlural = labels.length > 1 || labels[0] !== patterns[0]
    const text = `${listOf(labels)} ${isPlural ? 'have' : 'has'} no effect: ${reason.replaceAll('`', '')}`
    return { level, text, keys: group.map(({ key }) => key) }
  })
}

/** Whether a pattern such as `store.db.*` also covers a setting that has an effect. */
function isPartlyRead(pattern: string, settings: Settings): boolean {
  const prefix = `${nameOf(pattern.slice(0, -2))}.`
  return pattern.endsWith('.*') && settings.names.some((name) => name.startsWith(prefix) && settings.isRead(name))
}

/** How many names a line shows. The record in the log has all of them. */
const SHOWN = 4

function listOf(names: readonly string[]): string {
  const more = names.length - SHOWN
  return more > 1 ? `${names.slice(0, SHOWN).join(', ')} and ${more} others` : names.join(', ')
}

function unknownNotes(keys: readonly string[]): Note[] {
  const meant = new Map(keys.map((key) => [key, nearest(key)]))
  const others = keys.filter((key) => meant.get(key) === undefined)
  const isUnknown = (some: readonly string[]) =>
    `${listOf(some)} ${some.length > 1 ? 'are not known settings and are' : 'is not a known setting and is'} ignored`
  const notes: Note[] = keys
    .filter((key) => meant.get(key) !== undefined)
    .map((key) => ({ level: 'warn', text: `${isUnknown([key])}, did you mean ${meant.get(key)}?` }))
  return others.length === 0 ? notes : [...notes, { level: 'warn', text: isUnknown(others), keys: others }]
}

function nearest(key: string): string | undefined {
  // Up to Seata 1.0 words were joined by dots: `server.undo.log.save.days`.
  const plain = (some: string) => nameOf(some).replaceAll('.', '')
  const edits = PATTERNS.filter((pattern) => !pattern.key.includes('*')).map((pattern) => ({
    key: pattern.key,
    edits: distance(plain(pattern.key), plain(key))
  }))
  return edits.filter((one) => one.edits <= 2).sort((a, b) => a.edits - b.edits)[0]?.key
}
