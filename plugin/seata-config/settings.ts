// The settings of Seata's server from one or more files, by name. Names match however they are written, as in Spring.

import { homedir, tmpdir } from 'node:os'
import { invalid } from '../invalid.ts'
import { isSecretKey } from '../secret-keys.ts'
import { resolvePlaceholders } from './placeholders.ts'

/** A key as it is in the file, and its value: a text, a list, or further keys. */
export type Entry = readonly [key: string, value: unknown]

export interface Setting {
  /** As written, with all its blocks: `seata.store.mode`. */
  readonly key: string
  readonly file: string
  readonly text: string
}

/** What Java sets for every program, and files refer to. */
const JAVA: Readonly<Record<string, () => string>> = {
  'user.home': homedir,
  'user.dir': () => process.cwd(),
  'java.io.tmpdir': tmpdir
}

/** `seata.server.raft.max-append-bufferSize`, `server.raft.maxAppendBufferSize` and `SERVER.RAFT.MAX_APPEND_BUFFER_SIZE` are the same setting. */
export function nameOf(key: string): string {
  // The design of several Raft groups has their keys in a block `seata.raft`.
  return relaxed(key)
    .replace(/^seata\./, '')
    .replace(/^raft\./, 'server.raft.')
}

function relaxed(key: string): string {
  return key.toLowerCase().replace(/\[[^\]]*\]|[-_\s]/g, '')
}

/** The keys and texts of a document. Keys without a value are left out, because nothing is set. */
export function flatten(entries: readonly Entry[], prefix = ''): [key: string, text: string][] {
  return entries.flatMap(([key, value]): [string, string][] => {
    const path = prefix + key
    if (value === null || value === undefined || value === '') return []
    if (typeof value !== 'object') return [[path, String(value)]]
    if (Array.isArray(value) && value.every((item) => typeof item !== 'object')) return [[path, value.join(',')]]
    return flatten(Object.entries(value), `${path}.`)
  })
}

export class Settings {
  /** Environment variables that placeholders refer to. */
  readonly variables = new Set<string>()
  readonly #env: NodeJS.ProcessEnv
  readonly #settings = new Map<string, Setting>()
  readonly #read = new Set<string>()
  readonly #isForeign: (variable: string) => boolean

  /** @param isForeign whether a variable was set by somebody who does not mean this program */
  constructor(env: NodeJS.ProcessEnv, isForeign: (variable: string) => boolean = () => false) {
    this.#env = env
    this.#isForeign = isForeign
  }

  /** Adds the settings of a document, which replace those of earlier ones. Returns the keys that it has twice, with different values. */
  add(entries: readonly Entry[], file: string): string[] {
    const added = new Map<string, Setting>()
    const twice: string[] = []
    for (const [key, text] of flatten(entries)) {
      const name = nameOf(key)
      const before = added.get(name)
      // `urls[0]=…`, `urls[1]=…` is a list.
      const isNext = before !== undefined && key.endsWith(']')
      if (before && !isNext && before.text !== text) twice.push(key)
      added.set(name, { key, file, text: isNext ? `${before.text},${text}` : text })
    }
    for (const [name, setting] of added) this.#settings.set(name, setting)
    return twice
  }

  get names(): string[] {
    return [...this.#settings.keys()]
  }

  get files(): ReadonlySet<string> {
    return new Set([...this.#settings.values()].map(({ file }) => file))
  }

  /** The setting as written. */
  find(key: string): Setting | undefined {
    return this.#settings.get(nameOf(key))
  }

  /** The value for an option, with its placeholders replaced, or undefined if there is none. Throws SEATA_OPTION_INVALID. */
  text(key: string): string | undefined {
    if (this.find(key)) this.#read.add(nameOf(key))
    return this.peek(key)
  }

  /** The same for a setting that only decides about others. */
  peek(key: string): string | undefined {
    const setting = this.find(key)
    if (!setting) return undefined
    const text = this.resolved(setting.text, setting.key, setting.file)
    // Quotes and spaces belong to a secret, but not the line break at the end of a Kubernetes secret. Around others, quotes are left from another format.
    return (isSecretKey(key) ? text.replace(/[\r\n]+$/, '') : text.trim().replace(/^(["'])(.*)\1$/, '$2')) || undefined
  }

  /** Replaces the placeholders in the text of a key. Throws SEATA_OPTION_INVALID. */
  resolved(text: string, key: string, file: string): string {
    try {
      return resolvePlaceholders(text, (name) => this.#valueOf(name))
    } catch (error) {
      const { message } = error as Error
      // In a password, what looks like a placeholder may be a part of it. A variable that makes up the whole value is safe to name.
      const isSafe =
        (!isSecretKey(key) && !text.includes('@')) || (/^\$\{[A-Z][A-Z\d_]*\}$/.test(text) && message.startsWith(text))
      throw invalid(
        `${key} in ${file}: ${isSafe ? message : 'a placeholder in it has no value: set the variable, or give a default'}`
      )
    }
  }

  /** Whether an option depends on the setting, so that it has an effect. */
  isRead(name: string): boolean {
    return this.#read.has(name)
  }

  /** What follows a key in others, as written: `group-1.data-dir` for `server.raft.groups`. */
  below(key: string): string[] {
    const prefix = `${nameOf(key)}.`
    const depth = prefix.split('.').length - 1
    const found = [...this.#settings].filter(([name]) => name.startsWith(prefix))
    // Counted from the end, because a key may begin with `seata.`, which its name does not have.
    return found.map(([name, setting]) =>
      setting.key
        .split('.')
        .slice(depth - name.split('.').length)
        .join('.')
    )
  }

  /** The value of a placeholder: a variable, a setting of the files, or a property of Java. */
  #valueOf(name: string): string | undefined {
    for (const variable of [
      name,
      name.replaceAll('-', '').replace(/\W/g, '_').toUpperCase(),
      name.replace(/\W/g, '_').toUpperCase()
    ]) {
      const value = this.#env[variable]
      if (value === undefined || this.#isForeign(variable)) continue
      this.variables.add(variable)
      return value
    }
    const setting = this.find(name)
    // `server.port: ${seata.server.port:7091}` does not refer to itself.
    if (!setting || relaxed(setting.key) !== relaxed(name)) return JAVA[name]?.()
    this.#read.add(nameOf(name))
    return setting.text
  }
}
