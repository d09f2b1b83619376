// What a row of the table says about settings of Seata's server, and how values are converted.
import type { Command } from '../options/option.ts'
import { BOOLEANS } from '../options/values.ts'
import type { Settings } from './settings.ts'

/** A line for the log. */
export interface Note {
  readonly level: 'info' | 'warn'
  readonly text: string
  /** The keys of the settings that the note is about, as written. */
  readonly keys?: readonly string[]
  /** Whether the note is about settings that Seata's server would have read, but this process could not. */
  readonly isUnread?: boolean
  /** Whether a server must not start. Commands such as `backup` read the same settings, and go on. */
  readonly isRefusal?: boolean
}

/** A setting, and the rest of a sentence that begins with its name. */
export type Warning = readonly [key: string, text: string] | undefined

/** Values for our options. An undefined value leaves its option unset. */
export type Values = Readonly<Record<string, string | undefined>>

/** The command for which the settings are read, and the options that it already has. */
export interface Reader {
  readonly command: Command
  /** Whether one of our options is given in another way, which takes precedence. */
  readonly has: (option: string) => boolean
  /** Returns the value of an option that is given in another way. */
  readonly given?: (option: string) => unknown
  /** The folder that these settings name for the store. */
  readonly folder?: string | undefined
  /** Whether the folder that would be used without a shared store has held transactions. */
  readonly hasFolderStore?: boolean
}

export interface Row {
  /** Seata's keys, without `seata.`. A star stands for anything: `client.*`. */
  readonly keys: readonly string[]
  /** Whether a key with a star stands for this name, as `nameOf` spells it. Default: for every one. */
  readonly has?: (name: string) => boolean
  /** The options that the keys set. If there are none, the keys have no effect. */
  readonly options?: readonly string[]
  /**
   * How the keys are used, or why they have no effect. It appears in the docs, and in the log for keys without effect.
   */
  readonly doc: string
  readonly values?: (settings: Settings, reader: Reader) => Values
  /** The reason that is logged for keys of this row that turn out to have no effect. */
  readonly unused?: string
  /** What the operator has to know or do because of these values. */
  readonly warning?: (settings: Settings, reader: Reader) => Warning
  /** Why a server must not start: these values protect something, and would not here. */
  readonly refusal?: (settings: Settings, reader: Reader) => Warning
}

export const OF_CLIENTS = 'clients read these settings, the server does not'

type Convert = (text: string) => string | undefined

/** The row for a key that maps directly to one option. */
export function same(key: string, option: string, convert: Convert = (text) => text, doc = ''): Row {
  const values = (settings: Settings) => {
    const text = settings.text(key)
    return { [option]: text === undefined ? undefined : convert(text) }
  }
  return { keys: [key], options: [option], doc, values }
}

/** Parses a boolean. Returns undefined if the text means neither true nor false. */
export function switchOf(text = ''): boolean | undefined {
  return BOOLEANS.get(text.toLowerCase())
}

export function isOn(text: string | undefined): boolean {
  return switchOf(text) === true
}
