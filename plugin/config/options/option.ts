// What an option of the commands and the plugin is: its type, how it is written, and which commands have it.
import type { Unit } from './units.ts'

/**
 * What a text option contains, which decides how it may be written (see values.ts):
 * - `address` is `host:port`, and `place` is the same as XIDs spell it. `addresses` is a list.
 * - `words` come from a fixed list, whereas the case of `names` matters.
 * - `transactions` (their names) and `urls` are lists whose items may contain commas.
 * - `store` is the URL of a store.
 * - `secret` is never changed, and `secret-url` is a URL that is secret as a whole.
 */
export type Holds =
  | 'host'
  | 'address'
  | 'place'
  | 'addresses'
  | 'words'
  | 'names'
  | 'transactions'
  | 'urls'
  | 'store'
  | 'secret'
  | 'secret-url'

/** The commands that run a process. `plugin` stands for the options of app.register(seata). */
export type Command = 'start' | 'node' | 'gateway'

interface OptionBase {
  /**
   * The key in YAML and in the plugin's options. The flag is the same in kebab case after `--`, the variable in
   * capitals after SEATA_.
   */
  readonly key: string
  readonly doc: string
  /** The plugin does not have this option, although `start` or `gateway` does. */
  readonly commandOnly?: true
  /** The commands that have this option. Default: all. With none, only the plugin has it. */
  readonly of?: readonly Command[]
  /** Defaults of single commands, where they differ. */
  readonly defaults?: Partial<Record<Command, number | string>>
}

export type Option = OptionBase &
  (
    | {
        readonly type: 'integer'
        readonly default: number
        readonly minimum: number
        readonly maximum: number
        /** The unit of the number. If it is set, a value may be written with another unit, and is converted. */
        readonly unit?: Unit
      }
    | { readonly type: 'boolean'; readonly default: boolean }
    | {
        readonly type: 'string'
        readonly default: string
        /** A regular expression for the value, and its description in words. */
        readonly pattern?: string
        readonly form?: string
        readonly values?: readonly string[]
        readonly holds?: Holds
      }
  )

/** Whether the option's value must never be shown. */
export function isSecret(option: Option): boolean {
  return option.type === 'string' && (option.holds === 'secret' || option.holds === 'secret-url')
}

export function flagOf(option: Option): string {
  return `--${kebab(option.key)}`
}

export function variableOf(option: Option): string {
  return `SEATA_${kebab(option.key).replaceAll('-', '_').toUpperCase()}`
}

function kebab(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}

/** Describes the allowed values. */
export function allowedOf(option: Option): string {
  if (option.type === 'boolean') return 'true or false'
  if (option.type === 'integer') {
    const upTo = option.maximum === Number.MAX_SAFE_INTEGER ? 'or more' : `to ${option.maximum}`
    return option.minimum === option.maximum
      ? `${option.minimum}`
      : `a whole number${option.unit ? ` of ${option.unit}` : ''}, ${option.minimum} ${upTo}`
  }
  return option.form ?? (option.values ? `one of ${option.values.join(', ')}` : 'text')
}

/**
 * Whether a command or the plugin has an option. The plugin has the options of `start` and `gateway`, except for those
 * that only commands have.
 */
export function hasOption(kind: Command | 'plugin', option: Option): boolean {
  const { of, commandOnly } = option
  if (kind === 'plugin') return !commandOnly && !(of?.length === 1 && of[0] === 'node')
  return of === undefined || of.includes(kind)
}

/** Whether a parsed value has the type of its option, and is within its limits. */
export function isAllowed(option: Option, value: unknown): boolean {
  if (option.type === 'boolean') return typeof value === 'boolean'
  if (option.type === 'integer')
    return typeof value === 'number' && Number.isInteger(value) && value >= option.minimum && value <= option.maximum
  const { pattern = '', values } = option
  return typeof value === 'string' && new RegExp(pattern, 'u').test(value) && (!values || values.includes(value))
}

export function defaultOf(kind: Command | 'plugin', option: Option): number | string | boolean {
  return option.defaults?.[kind === 'plugin' ? 'start' : kind] ?? option.default
}
