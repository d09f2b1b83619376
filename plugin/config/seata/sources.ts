// Puts the sources of Seata's settings together: files, Nacos and the environment.
import { existsSync } from 'node:fs'
import { OPTIONS } from '../options/options.ts'
import { parseValue } from '../options/values.ts'
import { isBlock } from './documents.ts'
import { earlierFolder } from './earlier-store.ts'
import { type Files, readFiles } from './files.ts'
import { DEFAULT_FOLDER, placeFolder, SEATA_HOME, settingsFolders } from './image.ts'
import { importSettings } from './import.ts'
import { raftServersIn } from './raft.ts'
import type { Context, FileLayer } from './reading.ts'
import type { Note, Reader } from './row.ts'
import { Settings } from './settings.ts'
import { NO_SHARING, type Sharing, seataDatabaseIn } from './shared-store.ts'
import { folderIn, isInFolder, whyUnshared } from './store.ts'
import { configWarning } from './table.ts'
import { ignoredNotes, isOfService, readVariables } from './variables.ts'

export const NACOS_FAILED = 'Nacos may name a store that all servers share, but cannot be read'

export interface Sources {
  /** The settings of Seata's server; null if no source has any. */
  readonly settings: Settings | null
  readonly files: readonly FileLayer[]
  /** Without `settings`: the variables to which files have referred. */
  readonly variables?: readonly string[]
  readonly home?: string | undefined
  /** Where version 0.2 had its store with the same files and variables. */
  readonly earlierFolder?: string
  /** Nacos has failed, so settings may be missing. */
  readonly isIncomplete?: boolean
  /** Why Nacos has failed, if another attempt may succeed. */
  readonly outage?: string | undefined
  readonly notes: readonly Note[]
}

export interface Options {
  /** The values of our options, and where each comes from. They include the unknown keys in our own files. */
  readonly values: ReadonlyMap<string, { readonly value: unknown; readonly from: string }>
  /** The variables that are settings, or that placeholders refer to. */
  readonly variables: readonly string[]
  /** Whether `kv` is only the folder that is used if no setting names a store. */
  readonly isDefaultStore?: boolean
  readonly sharing: Sharing
  readonly notes: readonly Note[]
}

/**
 * Reads the files and the environment. Throws SEATA_OPTION_INVALID.
 * @param list the value of --config; may be empty
 * @param home the home folder of Seata's image, whose files are read if there is no --config
 */
export function readSources(
  list: string,
  env: NodeJS.ProcessEnv,
  home?: string,
  flags?: ReadonlyMap<string, string>
): Sources {
  const named = list === '' ? [] : existsSync(list) ? [list] : list.split(',').map((file) => file.trim())
  const variables = readVariables(env, flags)
  const settings = new Settings(variables.env, (name) => isOfService(name, env), variables.layers)
  const parsed = new Map()
  const mounted = named.length === 0 && home && existsSync(home) ? settingsFolders(home) : []
  if (!variables.areSeatas && variables.layers.length > 0) {
    // Variables with common names count only beside a file of Seata's server.
    const chooseFiles = settings.only(({ entries }) => /^spring\.(profiles|config\.name)/.test(entries[0]![0]))
    const { layers, notes } = readFiles(named, chooseFiles, parsed, mounted)
    if (!areSeatas({ layers, notes }) && !(named.length === 0 && leadToServer(settings, parsed)))
      return {
        settings: null,
        files: layers,
        variables: settings.referred,
        notes: [...notes, ...ignoredNotes(variables)]
      }
  }
  const { layers, notes } = readFiles(named, settings, parsed, mounted)
  if (!variables.areSeatas && !areSeatas({ layers, notes }))
    return { settings: null, files: layers, variables: settings.referred, notes }
  return {
    settings: settings.with(layers),
    files: layers,
    home,
    earlierFolder: earlierFolder(named, env, parsed),
    notes: [...notes, ...variables.notes]
  }
}

function areSeatas({ layers, notes }: Files): boolean {
  return layers.some(({ isSeatas }) => isSeatas) || notes.some(({ isUnread }) => isUnread)
}

/** Whether Spring's variables name a file of Seata's server. They may be meant for an application instead. */
function leadToServer(variables: Settings, parsed: Context['parsed']): boolean {
  try {
    const settings = variables.with(readFiles([], variables, parsed, []).layers)
    const isServer = settings.find('spring.application.name')?.text === 'seata-server'
    return isServer || /^seata\./i.test(settings.find('store.mode')?.path ?? '')
  } catch {
    return false
  }
}

/** Adds the settings from Nacos, if `config.type` is `nacos`. */
export async function withConfigCenter(sources: Sources, timeoutMs?: number): Promise<Sources> {
  const { settings } = sources
  if (settings?.peek('config.type')?.toLowerCase() !== 'nacos') return sources
  const { readNacos } = await import('./nacos.ts')
  const { layers, notes, ...failure } = await readNacos(settings, timeoutMs)
  return { ...sources, ...failure, settings: settings.with(layers), notes: [...sources.notes, ...notes] }
}

/**
 * Derives our options from all sources. Our own options in files take precedence over settings of Seata's server.
 * Throws SEATA_OPTION_INVALID.
 * @param isUsed whether a folder may have held transactions
 */
export function optionsOf(
  sources: Sources,
  { command, has, given }: Reader,
  isUsed: (folder: string) => boolean
): Options {
  const { settings, files, notes } = sources
  const written = new Map(files.flatMap(({ own, file }) => [...own].map(([key, value]) => [key, { value, file }])))
  // Files with nothing but our own options have no placeholders: there a password may contain `${`.
  const placeholders = files.some(({ isSeatas }) => isSeatas) ? settings : null
  const own = [...written].map(([key, { value, file }]) => {
    const isText = value !== null && !isBlock(value)
    const resolved = placeholders && isText ? placeholders.resolved(String(value), key, file) : value
    return [key, { value: resolved, from: `${key} in ${file}` }] as const
  })
  if (!settings) return { values: new Map(own), variables: sources.variables ?? [], sharing: NO_SHARING, notes }
  const { earlierFolder: earlier } = sources
  const isGiven = (option: string) => has(option) || written.has(option)
  const choosesStore = command === 'start' && !isGiven('kv')
  // The store must not depend on whether Nacos answers at the start.
  const { local } = settings
  const folder =
    command === 'start' && isInFolder(local) ? placeFolder(folderIn(local), sources.home ?? SEATA_HOME) : undefined
  const folders = choosesStore ? [folder ?? DEFAULT_FOLDER, earlier ?? []].flat() : []
  const givenValue = (key: string) =>
    parseValue(OPTIONS.find((one) => one.key === key)!, given?.(key) ?? new Map(own).get(key)?.value)
  const reader = { command, has: isGiven, given: givenValue, folder, hasFolderStore: folders.some(isUsed) }
  const database = choosesStore ? seataDatabaseIn(settings) : undefined
  const imported = importSettings(settings, reader)
  const values = new Map<string, { value: unknown; from: string }>([...imported.values, ...own])
  const warnings = [...settings.unresolved]
  if (choosesStore && folder && !values.has('kv'))
    values.set('kv', { value: `sqlite:${folder}`, from: "the volume of Seata's image" })
  const kv = imported.values.get('kv')
  const wanted = folder ?? DEFAULT_FOLDER
  // An upgrade must not put an empty store in the place of one that has transactions.
  if (choosesStore && earlier !== undefined && isUsed(earlier) && !isUsed(wanted)) {
    values.set('kv', { value: `sqlite:${earlier}`, from: 'the folder of version 0.2' })
    const cause = kv ? `${kv.from} leads` : 'the settings lead'
    warnings.push(
      `${cause} to a folder without a store, so the one in ${earlier} is opened: set the option kv to choose`
    )
  }
  const sharing = isGiven('kv') ? NO_SHARING : { ...raftServersIn(settings), database }
  const unshared = choosesStore && (whyUnread(sources) ?? whyUnshared(settings, reader) ?? whyRaft(sharing))
  if (unshared && !values.has('needsSharedStore')) values.set('needsSharedStore', { value: true, from: unshared })
  const all = [...notes, ...warnings.map((text): Note => ({ level: 'warn', text })), ...imported.notes]
  const isDefaultStore = choosesStore && isInFolder(settings) && folderIn(local) === undefined
  return { values, isDefaultStore, variables: settings.variables, sharing, notes: all }
}

/** Why settings that ask for a shared store may be missing. */
function whyUnread({ settings, isIncomplete, notes }: Sources): string | undefined {
  // Nothing overrides a variable.
  if (settings!.find('store.mode')?.origin === 'variable' && isInFolder(settings!)) return undefined
  if (isIncomplete) return NACOS_FAILED
  const unread = notes.find(({ isUnread }) => isUnread)?.text ?? configWarning(settings!)?.join(' ')
  return unread && `${unread}. Those settings may name a store that all servers share`
}

function whyRaft({ servers }: Sharing): string | undefined {
  if (servers.length < 2) return undefined
  return `store.mode is raft with ${servers.length} servers, but only the command node with --kv etcd:DIR replicates a folder`
}
