// Reads the flags of `start`, `node` and `gateway` in all their spellings. Its errors quote no secret.
import { parseArgs } from 'node:util'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { type Command, flagOf, isSecret, OPTIONS, type Option, optionsFor } from '../../config/options/options.ts'
import { parseValue, sameName } from '../../config/options/values.ts'
import { ourWayFor, SEATA_FLAGS } from '../../config/seata/flags.ts'
import { nearest } from '../../config/spelling.ts'
import { invalid } from '../../system/invalid.ts'

const SHORT_PORT = 'p'
const OF_SEATA = [SHORT_PORT, ...SEATA_FLAGS.flatMap(({ short, long }) => (long ? [short, long] : short))]

/** Returns the values by the names of their flags, without the dashes. Throws SEATA_OPTION_INVALID. */
export function readFlags(args: readonly string[], command: Command): Map<string, string> {
  const options = optionsFor(command)
  const booleans = new Map(
    options.filter(({ type }) => type === 'boolean').map((option) => [flagOf(option).slice(2), option])
  )
  const known = [
    'config',
    ...(command === 'start' ? OF_SEATA : []),
    ...options.map((option) => flagOf(option).slice(2))
  ]
  const secrets = options.filter(isSecret).map((option) => flagOf(option).slice(2))
  const flags = new Map<string, string>()
  const written = args.map((arg) => normalizedFlag(arg, known))
  const { tokens } = parseArgs({ args: written, strict: false, tokens: true, options: optionTypes(known) })
  let last = ''
  for (const token of tokens) {
    // A boolean flag may be followed by its value, as in `--learner false`.
    const before = booleans.get(last)
    const isValue = token.kind === 'positional' && before && typeof parseValue(before, token.value) === 'boolean'
    if (isValue) flags.set(last, token.value)
    if (token.kind !== 'option' && secrets.includes(last)) throw afterSecret(last)
    if (token.kind !== 'option' && last === 'load-control')
      throw invalid("--load-control takes one value: put * and names with spaces in quotes, as in --load-control '*'")
    if (token.kind !== 'option') last = ''
    if (isValue) continue
    if (token.kind !== 'option') throw notAnOption(args[token.index]!, options)
    const { name, value } = token
    // `-port` is not `-p ort`.
    if (!known.includes(name) || (name.length === 1 && args[token.index] !== `-${name}`))
      throw secrets.includes(last) && !nearest(name, OPTIONS)
        ? afterSecret(last)
        : notAnOption(args[token.index]!, options)
    // With an empty variable, `--cluster-key $KEY --learner` would make the next flag the secret.
    if (secrets.includes(name) && known.some((flag) => value?.split('=')[0] === `--${flag}`))
      throw invalid(`--${name} needs a value`)
    if (OF_SEATA.includes(name) && (value ?? '-').startsWith('-')) throw invalid(`${token.rawName} needs a value`)
    last = name
    if (value !== undefined) flags.set(name === SHORT_PORT ? 'port' : name, value)
    else if (booleans.has(name)) flags.set(name, 'true')
    else throw invalid(`--${name} needs a value`)
  }
  return flags
}

/** Writes a flag as the option table does, however its words are joined: `--httpPort` becomes `--http-port`. */
function normalizedFlag(arg: string, known: readonly string[]): string {
  const [, name = '', value = ''] = /^--([^=]+)(=.*)?$/s.exec(arg) ?? []
  const same = name === '' ? undefined : known.find((flag) => sameName(flag, name))
  return same === undefined ? arg : `--${same}${value}`
}

/** A secret with a space and without quotes becomes several arguments. */
function afterSecret(flag: string): Error {
  return invalid(`what follows the value of --${flag} is not an option: put a value with spaces in quotes`)
}

/**
 * Builds the error for an unknown argument. It hides what may be secret: the value of a misspelt flag, or the login in
 * the second URL of an unquoted list.
 */
function notAnOption(arg: string, options: readonly Option[]): Error {
  const meant = nearest(nameIn(arg), OPTIONS)
  const isHarmless = arg.includes('://') ? !/^[^:]*=/.test(arg) : meant !== undefined && !isSecret(meant)
  const shown = isHarmless ? withoutLogin(arg) : withoutLogin(arg.replace(/=.*$/s, '=…'))
  return invalid(`${shown} is not an option${suggestFlag(arg, options)}`)
}

function nameIn(written: string): string {
  return written.replace(/^[-\u2010-\u2015\u2212]+/, '').replace(/=.*$/s, '')
}

/** Suggests a flag for one that does not exist. Its dashes may be missing, or be those of a word processor. */
function suggestFlag(written: string, options: readonly Option[]): string {
  const name = nameIn(written)
  if (OPTIONS.some((option) => sameName(option.key, name) && !options.includes(option))) return ' of this command'
  const way = ourWayFor(written)
  if (way) return `: ${way}`
  const option = nearest(name, options)
  return option ? `, did you mean ${flagOf(option)}?` : ''
}

function optionTypes(known: readonly string[]) {
  const types: Record<string, { type: 'string' | 'boolean' }> = {}
  for (const name of known) types[name] = { type: 'string' }
  for (const option of OPTIONS) if (option.type === 'boolean') types[flagOf(option).slice(2)] = { type: 'boolean' }
  return types
}
