// Reads the files of --config, and separates our own options from settings of Seata's server.
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { nearest } from '../config.ts'
import { readConfigFile } from '../config-file.ts'
import { invalid } from '../invalid.ts'
import { OPTIONS } from '../options.ts'
import { sameName } from '../values.ts'
import { isKnown, type Note } from './import.ts'
import { activeDocuments } from './profiles.ts'
import { type Entry, flatten, type Settings } from './settings.ts'

export interface Files {
  /** Our own options as they are in the files, by key. Unknown keys are among them. */
  readonly given: ReadonlyMap<string, { readonly value: unknown; readonly from: string }>
  /** Whether there are settings of Seata's server. */
  readonly hasSettings: boolean
  readonly notes: readonly Note[]
}

/**
 * Adds the settings of Seata's server to `settings`. Later files take precedence over earlier ones. Throws SEATA_OPTION_INVALID.
 * @param list one file, or several that are separated by commas
 */
export function readFiles(list: string, settings: Settings, env: NodeJS.ProcessEnv): Files {
  const files = existsSync(list) ? [list] : list.split(',').map((file) => file.trim())
  const given = new Map<string, { value: unknown; from: string; file: string }>()
  const notes: Note[] = []
  let hasSettings = false
  // The list grows while it is read.
  for (const file of files) {
    const { active, left, profiles } = activeDocuments(readConfigFile(file), env)
    for (const profile of left)
      notes.push({ level: 'info', text: `the part of ${file} for the profile ${profile} is left out` })
    if (active.flat().length === 0) notes.push({ level: 'warn', text: `${file} contains no settings` })
    const isSeata = active.some(isSeatas)
    hasSettings ||= isSeata
    for (const document of active)
      for (const [key, value] of byOptionKey(isSeata ? document.flatMap(ownOf) : document, file))
        given.set(key, { value, from: `${key} in ${file}`, file })
    if (!isSeata) continue
    for (const document of active)
      for (const key of settings.add(document.flatMap(othersOf), file))
        notes.push({ level: 'warn', text: `${key} is in ${file} twice, and the last value counts` })
    // Spring reads `application-prod.yml` after `application.yml`.
    const ofProfiles = profiles.map((profile) => file.replace(/(?=\.\w+$)/, `-${profile}`)).filter(existsSync)
    files.splice(files.indexOf(file) + 1, 0, ...ofProfiles.filter((one) => !files.includes(one)))
    const next = nextOf(file, settings)
    if (next === undefined || files.some((one) => resolve(one) === resolve(next))) continue
    if (existsSync(next)) files.push(next)
    else notes.push({ level: 'warn', text: `${file} refers to the file ${next}, which does not exist` })
  }
  // A file with nothing but our own options has no placeholders: there a password may contain `${`.
  for (const [key, { value, from, file }] of hasSettings ? given : [])
    if (value !== null && !isBlock(value))
      given.set(key, { value: settings.resolved(String(value), key, file), from, file })
  return { given, hasSettings, notes }
}

function isSeatas(document: readonly Entry[]): boolean {
  return flatten(document).some(([key]) => /^seata\./i.test(key) || (key.includes('.') && isKnown(key)))
}

/** Our options may be on the top level, or below `seata`. */
function ownOf([key, value]: Entry): Entry[] {
  if (isBlock(value)) return key.toLowerCase() === 'seata' ? Object.entries(value).flatMap(ownOf) : []
  const name = key.replace(/^seata\./i, '')
  return OPTIONS.some((option) => sameName(option.key, name)) ? [[name, value]] : []
}

function othersOf(entry: Entry): Entry[] {
  const [key, value] = entry
  if (isBlock(value) && key.toLowerCase() === 'seata') {
    return [[key, Object.fromEntries(Object.entries(value).flatMap(othersOf))]]
  }
  return ownOf(entry).length > 0 ? [] : [entry]
}

function isBlock(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** The keys of options instead of the written ones, however their words are joined. */
function byOptionKey(entries: readonly Entry[], file: string): Map<string, unknown> {
  const given = new Map<string, unknown>()
  for (const [written, value] of entries) {
    const key = OPTIONS.find((option) => sameName(option.key, written))?.key ?? written
    // A secret with a comma or a line break continues as such a key.
    if (/^=*$/.test(String(value ?? '')) && !nearest(written))
      throw invalid(
        `the file ${file} has an unknown key without a value: put a value with special characters in quotes, and on one line`
      )
    if (given.has(key)) throw invalid(`${key} is in the file ${file} twice`)
    if (`${key}${value}`.includes(UNKNOWN))
      throw invalid(`${key} in ${file} is not UTF-8: save the file in that encoding`)
    given.set(key, value)
  }
  return given
}

/** What a decoder writes for bytes that are not text. */
const UNKNOWN = '\ufffd'

/** Seata's registry.conf names the file with the other settings. */
function nextOf(file: string, settings: Settings): string | undefined {
  const name = settings.find('config.file.name')
  const type = settings.find('config.type')?.text ?? 'file'
  if (name?.file !== file || type.toLowerCase() !== 'file') return undefined
  const path = settings.text('config.file.name')!.replace(/^(file|classpath):/, '')
  return resolve(path) === path ? path : join(dirname(file), path)
}
