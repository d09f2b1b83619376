// The settings of Seata's server from all sources, by name. Names match however they are written, as in Spring.

import { homedir, tmpdir } from 'node:os'
import { invalid } from '../../system/invalid.ts'
import type { Entry } from '../files/config-file.ts'
import { isUndecoded, NOT_DECODED } from '../files/text.ts'
import { isSecretKey } from '../options/secret-keys.ts'
import { resolvePlaceholders } from './placeholders.ts'

/** `named`: a file of --config, or its `file.conf`. `found`: any other file. */
export type Origin = 'named' | 'found' | 'nacos' | 'variable'

/** A document of a file, the text in Nacos, or a variable. */
export interface Layer {
  readonly entries: readonly Entry[]
  /** Names the source, for messages. */
  readonly file: string
  readonly origin: Origin
  /** A higher rank takes precedence. Among layers of the same rank, the later one does. */
  readonly rank: number
  /** The name of the variable. */
  readonly written?: string
}

export interface Setting extends Pick<Layer, 'file' | 'origin' | 'rank'> {
  /** As written, with all its blocks: `seata.store.mode`, `STORE_MODE`. */
  readonly key: string
  /** The key with a dot between all blocks. */
  readonly path: string
  /** The value. An empty text unsets what a lower layer has set. */
  readonly text: string
}

/** Java's system properties, to which placeholders in files may refer. */
const JAVA: Readonly<Record<string, () => string>> = {
  'user.home': homedir,
  'user.dir': () => process.cwd(),
  'java.io.tmpdir': tmpdir
}

/**
 * Normalizes a key, so that `seata.server.raft.max-append-bufferSize`, `server.raft.maxAppendBufferSize` and
 * `SERVER.RAFT.MAX_APPEND_BUFFER_SIZE` are the same setting.
 */
export function nameOf(key: string): string {
  // Seata's design for several Raft groups has their keys in a block `seata.raft`.
  return relaxed(key)
    .replace(/^seata\./, '')
    .replace(/^raft\./, 'server.raft.')
}

function relaxed(key: string): string {
  return dotted(key)
    .toLowerCase()
    .replace(/[-_\s]/g, '')
}

/** Brackets contain the index of a list, or a key with special characters: `vgroup-mapping[my_group]`. */
function dotted(key: string): string {
  return key.replace(/\[\d+\]/g, '').replace(/\.?\[([^\]]*)\]/g, '.$1')
}

/** The keys and texts of a document. A key without a value has an empty text. */
export function flatten(entries: readonly Entry[], prefix = ''): [key: string, text: string][] {
  return entries.flatMap(([key, value]): [string, string][] => {
    const path = prefix + key
    if (value === null || typeof value !== 'object') return [[path, String(value ?? '')]]
    if (Array.isArray(value) && value.every((item) => typeof item !== 'object')) return [[path, value.join(',')]]
    return flatten(Object.entries(value), `${path}.`)
  })
}

function settingsIn({ entries, file, origin, rank, written }: Layer): Map<string, Setting> {
  const settings = new Map<string, Setting>()
  for (const [key, text] of flatten(entries)) {
    // `urls[0]=…`, `urls[1]=…` is a list.
    const before = /\[\d+\]$/.test(key) ? settings.get(nameOf(key)) : undefined
    const whole = before ? `${before.text},${text}` : text
    settings.set(nameOf(key), { key: written ?? key, path: dotted(key), file, origin, rank, text: whole })
  }
  return settings
}

export class Settings {
  readonly env: NodeJS.ProcessEnv
  readonly #layers: readonly Layer[]
  readonly #settings: ReadonlyMap<string, Setting>
  readonly #isForeign: (variable: string) => boolean
  /** Records the settings and variables that were used. It is shared with the results of `with` and `only`. */
  #used = { names: new Set<string>(), variables: new Set<string>(), unresolved: new Set<string>() }

  /** @param isForeign whether a variable is not meant for this program, like those that Kubernetes sets for services */
  constructor(
    env: NodeJS.ProcessEnv,
    isForeign: (variable: string) => boolean = () => false,
    layers: readonly Layer[] = []
  ) {
    this.env = env
    this.#isForeign = isForeign
    this.#layers = layers.toSorted((a, b) => (a.rank === b.rank ? 0 : a.rank - b.rank))
    this.#settings = new Map(this.#layers.flatMap((layer) => [...settingsIn(layer)]))
  }

  with(layers: readonly Layer[]): Settings {
    return this.#derived([...this.#layers, ...layers])
  }

  only(isKept: (layer: Layer) => boolean): Settings {
    return this.#derived(this.#layers.filter(isKept))
  }

  /** The settings without those from Nacos, which are therefore the same whether Nacos answers or not. */
  get local(): Settings {
    return this.only(({ origin }) => origin !== 'nacos')
  }

  #derived(layers: readonly Layer[]): Settings {
    const settings = new Settings(this.env, this.#isForeign, layers)
    settings.#used = this.#used
    return settings
  }

  get names(): string[] {
    return [...this.#settings.keys()].filter((name) => this.#settings.get(name)!.text !== '')
  }

  /** The files of --config that have settings of Seata's server. */
  get files(): ReadonlySet<string> {
    return new Set(
      this.#layers.flatMap(({ origin, file, entries }) => (origin === 'named' && entries.length > 0 ? file : []))
    )
  }

  /** The environment variables that are settings, or that placeholders have referred to. */
  get variables(): string[] {
    return [...this.#layers.flatMap(({ written }) => written ?? []), ...this.#used.variables]
  }

  /** The variables that placeholders or substitutions have referred to. */
  get referred(): string[] {
    return [...this.#used.variables]
  }

  /** Why `textOrWritten` and `resolvedOrWritten` have left placeholders as they are. */
  get unresolved(): string[] {
    return [...this.#used.unresolved]
  }

  /** The setting as written. */
  find(key: string): Setting | undefined {
    const setting = this.#settings.get(nameOf(key))
    return setting?.text === '' ? undefined : setting
  }

  /** Returns the setting from every layer that has it, the highest precedence first. */
  all(key: string): Setting[] {
    return this.#layers.flatMap((layer) => settingsIn(layer).get(nameOf(key)) ?? []).reverse()
  }

  /** Notes that a setting has had its effect. */
  markRead(key: string): void {
    this.#used.names.add(nameOf(key))
  }

  /**
   * The value for an option, with its placeholders replaced, or undefined if there is none. Throws
   * SEATA_OPTION_INVALID.
   */
  text(key: string): string | undefined {
    this.markRead(key)
    return this.peek(key)
  }

  /** Like `text`, but does not mark the setting as read, so it can still be reported as having no effect. */
  peek(key: string): string | undefined {
    const setting = this.find(key)
    if (!setting) return undefined
    const text = this.resolved(setting.text, setting.key, setting.file)
    // A secret keeps its quotes and spaces, and loses only the line break that ends a Kubernetes secret. Other values
    // lose surrounding quotes, which are left over from another file format.
    return (isSecretKey(key) ? text.replace(/[\r\n]+$/, '') : text.trim().replace(/^(["'])(.*)\1$/, '$2')) || undefined
  }

  /** Replaces the placeholders in the text of a key. Throws SEATA_OPTION_INVALID. */
  resolved(text: string, key: string, file: string): string {
    const resolved = this.#withoutPlaceholders(text, key, file)
    if (!isUndecoded(resolved)) return resolved
    throw invalid(`${isUndecoded(text) ? '' : 'the value of a placeholder in '}${key} in ${file} ${NOT_DECODED}`)
  }

  #withoutPlaceholders(text: string, key: string, file: string): string {
    try {
      return resolvePlaceholders(text, (name) => this.#valueOf(name))
    } catch (error) {
      const { message } = error as Error
      // In a password, what looks like a placeholder may be a part of it. A variable that makes up the whole value is
      // safe to name.
      const isSafe =
        (!isSecretKey(key) && !/password|token/i.test(key) && !text.includes('@')) ||
        (/^\$\{[A-Z][A-Z\d_]*\}$/.test(text) && message.startsWith(text))
      throw invalid(
        `${key} in ${file}: ${isSafe ? message : 'a placeholder in it has no value: set the variable, or give a default'}`
      )
    }
  }

  /** Like `text`, but a placeholder without a value stays as it is, as in the settings that Spring reads itself. */
  textOrWritten(key: string): string | undefined {
    return this.#leniently(() => this.text(key), this.find(key)?.text)
  }

  /** Like `text`, but if a placeholder has no value, the setting is left out with a warning. */
  textIfResolved(key: string): string | undefined {
    return this.#leniently(() => this.text(key), undefined)
  }

  /** Like `resolved`, but returns the text as it is if a placeholder has no value. */
  resolvedOrWritten(text: string, key: string, file: string): string {
    return this.#leniently(() => this.resolved(text, key, file), text)
  }

  #leniently<T>(resolve: () => T, written: T): T {
    try {
      return resolve()
    } catch (error) {
      this.#used.unresolved.add((error as Error).message)
      return written
    }
  }

  /** Whether an option depends on the setting, so that it has an effect. */
  isRead(name: string): boolean {
    return this.#used.names.has(name)
  }

  /** Lists the keys below `key`, as written and without that prefix: `group-1.data-dir` for `server.raft.groups`. */
  below(key: string): string[] {
    const prefix = `${nameOf(key)}.`
    const depth = prefix.split('.').length - 1
    const found = [...this.#settings].filter(([name, { text }]) => name.startsWith(prefix) && text !== '')
    // Count the parts from the end, because a key may begin with `seata.`, which its normalized name lacks.
    return found.map(([name, setting]) =>
      setting.path
        .split('.')
        .slice(depth - name.split('.').length)
        .join('.')
    )
  }

  /** For the substitutions of HOCON, which knows only one spelling of a name. */
  readonly outsideFiles = (name: string): string | undefined =>
    Object.hasOwn(JAVA, name) ? JAVA[name]!() : this.#variable(name)

  #variable(name: string): string | undefined {
    const value = Object.hasOwn(this.env, name) ? this.env[name] : undefined
    if (value === undefined || this.#isForeign(name)) return undefined
    this.#used.variables.add(name)
    return value
  }

  /**
   * Finds a placeholder's value in the variables, the files or Java's properties. As in Seata's server, settings from
   * Nacos are not searched.
   */
  #valueOf(name: string): string | undefined {
    const value =
      this.#variable(name) ??
      this.#variable(name.replaceAll('-', '').replace(/\W/g, '_').toUpperCase()) ??
      this.#variable(name.replace(/\W/g, '_').toUpperCase())
    if (value !== undefined) return value
    const setting = this.all(name).find(({ origin }) => origin !== 'nacos')
    // `server.port: ${seata.server.port:7091}` does not refer to itself.
    if (!setting || relaxed(setting.path) !== relaxed(name)) return JAVA[name]?.()
    this.markRead(name)
    return setting.text
  }
}
