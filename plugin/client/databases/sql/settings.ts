// The settings and variables of the session that a statement changes.
import { type Dialect, listAt, literalIn, nameIn, type Token, words } from './tokens.ts'

export interface Setting {
  /** A user variable of MySQL begins with `@`. The name ends with `?` if the text does not show all of it. */
  readonly name: string
  /** Empty for the default, and undefined if the text does not show it. */
  readonly value: string | undefined
  /** The setting ends with the transaction, as with SET LOCAL. */
  readonly isLocal: boolean
}

const ALIASES = new Map([
  ['time', 'timezone'],
  ['schema', 'search_path'],
  ['names', 'client_encoding'],
  ['authorization', 'session_authorization']
])
const SCOPES = words('local session @@ .')
const NO_SETTINGS = words('constraints transaction characteristics')
const DEFAULTS = words('default null none')
/** In a routine or an executable comment, a statement begins after these tokens. */
const OPENERS = words('begin then else loop do repeat !')

/** @param isBody the statement is part of a routine, where MySQL also assigns to columns and variables with SET */
export function settingsIn(tokens: readonly Token[], dialect: Dialect, isBody: boolean): Setting[] {
  if (tokens[0] === 'discard') return [{ name: 'all', value: '', isLocal: false }]
  let isInto = false
  return tokens.flatMap((token, at) => {
    if ((token === 'set' || token === 'reset') && (at === 0 || OPENERS.has(tokens[at - 1]))) {
      if (dialect === 'postgres') return assigned(tokens.slice(at + 1), tokens[at + 1] === 'local')
      const items = listAt(tokens, at + 1).filter(([first]) => !isBody || first === '@' || SCOPES.has(first))
      return items.flatMap((item) => assigned(item, false))
    }
    if (tokens[at + 1] === '(' && nameIn(token) === 'set_config') return configured(listAt(tokens, at + 2))
    if (token === 'into' || token === 'from') isInto = tokens[at + 1] === '@'
    if (dialect !== 'mysql' || token !== '@' || tokens[0] === 'set') return []
    // A procedure may assign to its arguments.
    const isAssigned = isInto || tokens[at + 2] === ':=' || tokens[0] === 'call'
    const value = tokens[at + 2] === ':=' && tokens[at + 3] === 'null' ? '' : undefined
    return isAssigned ? { name: `@${nameIn(tokens[at + 1]) ?? '?'}`, value, isLocal: false } : []
  })
}

function assigned(tokens: readonly Token[], isLocal: boolean): Setting[] {
  let at = tokens.findIndex((token) => !SCOPES.has(token))
  if (NO_SETTINGS.has(tokens[at])) return []
  let name = tokens[at] === '@' ? tokens[at++]! : ''
  name += nameIn(tokens[at++]) ?? '?'
  for (; tokens[at] === '.'; at += 2) name += `.${nameIn(tokens[at + 1]) ?? '?'}`
  const rest = tokens.slice(at).filter((token) => !['=', ':=', 'to', 'zone'].includes(token))
  const isConstant = rest.every((token) => /^(['",\w-])/.test(token))
  return [{ name: ALIASES.get(name) ?? name, value: isConstant ? textOf(name, rest) : undefined, isLocal }]
}

function configured([given = [], value = [], scope = []]: readonly Token[][]): Setting[] {
  const isSingle = (tokens: Token[]) => tokens.length === 1 || (tokens.length === 3 && tokens[1] === '::')
  const start = literalIn(given[0])?.toLowerCase()
  const name = start && isSingle(given) ? start : `${start ?? ''}?`
  const isConstant = isSingle(value) && /^('|null$)/.test(value[0]!)
  const flag = isSingle(scope) ? scope[0]! : ''
  const setting = { value: isConstant ? textOf(name, value.slice(0, 1)) : undefined, name }
  if (/^(true$|'(t|y|on|1))/i.test(flag)) return [{ ...setting, isLocal: true }]
  if (/^(false$|null$|')/.test(flag)) return [{ ...setting, isLocal: false }]
  // The text does not show whether the setting is local, so it counts as both, under an unknown name.
  return [true, false].map((isLocal) => ({ ...setting, name: `${name}?`, isLocal }))
}

/** Whether this is a custom setting or a user variable, which affects only code that reads it. */
export function isCustom(name: string): boolean {
  return /[.@]/.test(name)
}

function textOf(name: string, value: readonly Token[]): string {
  const isReset = value.every((token) => DEFAULTS.has(token) || (token === "'" && isCustom(name)))
  return isReset ? '' : value.map((token) => literalIn(token) || token).join(' ')
}
