// Reads files in the order in which Spring Boot ranks them: each document, then what it imports, and last the files of
// the active profiles.
import { existsSync } from 'node:fs'
import { dirname, extname, resolve } from 'node:path'
import { invalid } from '../../system/invalid.ts'
import { type Entry, isHocon, readConfigFile } from '../files/config-file.ts'
import { byOptionKey, isSeatas, othersOf, ownOf } from './documents.ts'
import { EXTENSIONS, isFolder, isForbidden, locationOf, readTree, variantOf, whyMissing } from './locations.ts'
import { valuelessNotes } from './mistyped.ts'
import { hasPlaceholder } from './placeholders.ts'
import { choosesProfiles, conditionsOf, matches, platformOf } from './profiles.ts'
import type { Note } from './row.ts'
import { flatten, type Layer, nameOf, Settings } from './settings.ts'

const IMPORT = 'spring.config.import'
const OF_PROFILE = { origin: 'found', isReferred: true, isOfProfile: true } as const

/** A document of a file. */
export interface FileLayer extends Layer {
  /** The document's entries that are our own options, by key and unparsed. They include unknown keys. */
  readonly own: ReadonlyMap<string, unknown>
  /** Whether the file has settings of Seata's server. */
  readonly isSeatas: boolean
}

export interface Context {
  /** The settings of the environment alone, without any file. */
  readonly variables: Settings
  /** Files of `--config`, which are read at their own rank only. */
  readonly named: readonly string[]
  /** The folders of Seata's image; none if files are named. */
  readonly mounted: readonly string[]
  readonly classpath: string
  readonly names: readonly string[]
  /** Files are parsed once, because a pipe can be read only once. */
  readonly parsed: Map<string, readonly (readonly Entry[])[]>
}

/** How a file was reached. */
export interface Provenance {
  readonly rank: number
  readonly origin: 'named' | 'found'
  /** Whether the file counts as a file of Seata's server whatever it contains, because such a file refers to it. */
  readonly isReferred?: boolean
  /**
   * Whether Spring's settings lead to the file. It may be shared with other programs, so a `port` or `host` in it is
   * not ours.
   */
  readonly isImported?: boolean
  readonly isOfProfile?: boolean
  readonly hint?: string
}

/** Files whose profile variants are read together. */
type Group = readonly { readonly path: string; readonly via: Provenance }[]

export class Reading {
  readonly layers: FileLayer[] = []
  readonly notes: Note[] = []
  readonly #context: Context
  readonly #profiles: readonly string[] | null
  readonly #seen: Set<string>

  /** @param profiles the active profiles; null while they are not known, which skips all that depends on a profile */
  constructor(context: Context, profiles: readonly string[] | null) {
    this.#context = context
    this.#profiles = profiles
    this.#seen = new Set(context.named.map((path) => resolve(path)))
  }

  get settings(): Settings {
    return this.#context.variables.with(this.layers)
  }

  /** Reads a file that has to exist, even if it was read before. */
  named(path: string, via: Provenance): void {
    const groups = this.#file(path, via)
    if (!this.layers.some((layer) => layer.file === path && layer.isSeatas)) return
    // Seata's server is not given a file name, so it finds a profile's file with any of the extensions.
    const stem = path.slice(0, path.length - extname(path).length)
    const others = EXTENSIONS.includes(extname(path)) ? EXTENSIONS.map((extension) => stem + extension) : [path]
    const own: Group = others.map((one) => ({ path: one, via }))
    this.#variants([own, ...groups])
  }

  /** Reads each of the files that exists and was not read before. */
  files(paths: readonly string[], via: Provenance): void {
    this.#withVariants([paths.map((path) => ({ path, via }))])
  }

  /** Reads the locations in a setting. */
  locations(key: string, via: Provenance): void {
    this.#withVariants(this.#locations(this.settings, key, via))
  }

  #locations(settings: Settings, key: string, via: Provenance): Group[] {
    const setting = settings.find(key)
    if (!setting) return []
    settings.markRead(key)
    const surroundings = { ...this.#context, folder: setting.origin === 'variable' ? '' : dirname(setting.file) }
    // Remove logins first: a comma in a password would split it into further locations, which warnings quote.
    const list = this.#resolved(setting.text, setting.key, setting.file).replace(/:\/\/[^/]*@/g, '://')
    return list.split(',').map((group) => {
      const texts = group.split(';').map((text) => text.trim())
      const locations = texts.filter((text) => text !== '').map((text) => locationOf(text, surroundings))
      for (const { text, kind, paths, isOptional } of locations) {
        const refers = `${setting.key} in ${setting.file} refers to`
        // The rest of a URL may contain a password.
        const source = /^(optional:)?[^:]+:/.exec(text)?.[0]
        if (kind === 'other') this.unread(`${refers} ${source}…, which cannot be read: name a file with those settings`)
        else if (paths.some(isForbidden) || (!isOptional && !paths.some(existsSync)))
          this.unread(`${refers} ${text}, ${whyMissing(...paths)}`)
      }
      return locations.flatMap(({ paths, hint }) =>
        paths.map((path) => ({ path, via: { ...via, hint, isImported: true } }))
      )
    })
  }

  /**
   * Replaces placeholders. While the profiles are unknown, a missing value is ignored, because a profile may supply it.
   */
  #resolved(text: string, key: string, file: string): string {
    if (this.#profiles) return this.settings.resolvedOrWritten(text, key, file)
    try {
      return this.settings.resolved(text, key, file)
    } catch {
      return ''
    }
  }

  #withVariants(groups: readonly Group[]): void {
    this.#variants([...groups, ...this.#groups(groups)])
  }

  #groups(groups: readonly Group[]): Group[] {
    return groups.flat().flatMap(({ path, via }) => this.#once(path, via))
  }

  #once(path: string, via: Provenance): Group[] {
    if (this.#seen.has(resolve(path)) || !existsSync(path)) return []
    if (!isFolder(path)) return this.#file(path, via)
    this.#tree(path, via)
    return []
  }

  #variants(groups: readonly Group[]): void {
    for (const group of groups)
      for (const profile of this.#profiles ?? [])
        for (const { path, via } of group.filter(({ path }) => !isFolder(path)))
          this.#variants(this.#once(variantOf(path, profile), { ...via, ...OF_PROFILE }))
  }

  /**
   * Reads a file, and returns the files that it imports. The caller reads their profile variants, because Spring ranks
   * those one level further out.
   */
  #file(file: string, via: Provenance): Group[] {
    const { parsed } = this.#context
    this.#seen.add(resolve(file))
    if (!parsed.has(file)) parsed.set(file, readConfigFile(file, this.#context.variables.outsideFiles, via.hint))
    const documents = parsed.get(file)!.filter((document) => this.#isActive(document, file))
    if (documents.flat().length === 0) this.#warn(`${file} contains no settings`)
    const isOfSeata = via.isReferred === true || documents.some(isSeatas)
    return documents.flatMap((document) => {
      const here = conditionsOf(document).profile === undefined ? via : { ...via, isOfProfile: true }
      const layer = this.#add(document, file, here, isOfSeata)
      const imports = new Settings({}, undefined, [layer])
      const groups = this.#locations(imports, IMPORT, { ...here, origin: 'found', isReferred: true })
      this.#variants(this.#groups(groups))
      return groups
    })
  }

  #tree(folder: string, via: Provenance): void {
    this.#seen.add(resolve(folder))
    try {
      this.#add(readTree(folder), folder, via, true)
    } catch (error) {
      throw invalid(`the folder ${folder} cannot be read: ${(error as Error).message}`)
    }
  }

  #add(document: readonly Entry[], file: string, via: Provenance, isOfSeata: boolean): FileLayer {
    const { rank, origin, isImported, isOfProfile } = via
    const mayBeOurs = ([key]: Entry) => !isImported || /^seata(\.|$)/i.test(key)
    const entries = isOfSeata ? document.flatMap((entry) => (mayBeOurs(entry) ? othersOf(entry) : [entry])) : []
    const own = byOptionKey(isOfSeata ? document.filter(mayBeOurs).flatMap(ownOf) : document, file)
    if (isOfSeata && isHocon(file, via.hint)) refuseQuotedPlaceholders(document, file)
    this.notes.push(...valuelessNotes(entries, file))
    const texts = new Map<string, string>()
    for (const [key, text] of flatten(entries).filter(([, text]) => text !== '')) {
      if (!/\[\d+\]$/.test(key) && (texts.get(nameOf(key)) ?? text) !== text)
        this.#warn(`${key} is in ${file} twice, and the last value counts`)
      texts.set(nameOf(key), text)
      if (isOfProfile && choosesProfiles(key))
        this.#warn(`${key} in ${file} is ignored, because it depends on a profile itself: move it to the main file`)
    }
    const layer = { entries, file, rank, origin, own, isSeatas: isOfSeata }
    this.layers.push(layer)
    return layer
  }

  #isActive(document: readonly Entry[], file: string): boolean {
    const { profile, platform } = conditionsOf(document)
    if (profile === undefined && platform === undefined) return true
    const { settings } = this
    const ours = settings.textOrWritten('spring.main.cloudPlatform')?.toLowerCase() ?? platformOf(settings.env)
    const isForProfile = (text: string) =>
      this.#profiles !== null && matches(settings.resolvedOrWritten(text, 'on-profile', file), this.#profiles, file)
    if ((platform ?? ours) === ours && (profile === undefined || isForProfile(profile))) return true
    const condition = profile === undefined ? `platform ${platform}` : `profile ${profile}`
    this.notes.push({ level: 'info', text: `the part of ${file} for the ${condition} is left out` })
    return false
  }

  unread(text: string): void {
    this.notes.push({ level: 'warn', text, isUnread: true })
  }

  #warn(text: string): void {
    this.notes.push({ level: 'warn', text })
  }
}

/**
 * Refuses `${NAME}` within quotes. HOCON takes it literally, whereas Spring would replace it. We cannot know which was
 * meant, and a wrong guess could choose a wrong folder or password.
 */
function refuseQuotedPlaceholders(document: readonly Entry[], file: string): void {
  const [key] = flatten(document).find(([, text]) => hasPlaceholder(text)) ?? []
  if (key !== undefined)
    throw invalid(`${key} in ${file}: HOCON replaces no \${NAME} within quotes, so write it as in "a"\${NAME}"b"`)
}
