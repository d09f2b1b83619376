// Settings of Seata's server in the environment: variables, Java's `-D` options, SPRING_APPLICATION_JSON, and flags.
import { OPTIONS, variableOf } from '../options/options.ts'
import { settingsInFlags } from './flags.ts'
import { keyOfVariable, patternOf } from './patterns.ts'
import type { Note } from './row.ts'
import { flatten, type Layer, nameOf } from './settings.ts'

export const OWN_VARIABLES: ReadonlySet<string> = new Set([
  'SEATA_CONFIG',
  'SEATA_TOKEN',
  'SEATA_AT',
  ...OPTIONS.map(variableOf)
])

/** Variables of Seata's images that are not named after their setting. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['SESSION_STORE_MODE', 'store.session.mode'],
  ['LOCK_STORE_MODE', 'store.lock.mode'],
  ...['SEATA_IP', 'SEATA_ENV', 'SEATA_CONFIG_NAME'].map((name) => [name, name] as const)
])
/** Java's `-D` options that stand for such a variable. */
const PROPERTIES: ReadonlyMap<string, string> = new Map([
  ['seata.config.name', 'SEATA_CONFIG_NAME'],
  ['seataEnv', 'SEATA_ENV']
])
const JAVA_OPTIONS = ['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', 'JAVA_OPT', 'JAVA_OPTS']
const JSON_VARIABLE = 'SPRING_APPLICATION_JSON'

/** Spring's own settings, which never begin with `seata.`. */
const OF_SPRING =
  /^(spring|logging|console|management|eureka|server\.(port|address|ssl|http|tomcat|servlet|compression|shutdown))(\.|$)/
/** Names that mean Seata's server even without `seata.`, unless they are Spring's. */
const OF_SEATA = /^((store|transport|server)\.|registry\.(?!type$|file\.)|config\.nacos\.|seata)/

/** An item of a list, such as `SPRING_PROFILES_ACTIVE_0`. In other variables a number is a part of the name. */
const ITEM = /^(spring[._].+?|(?:seata[._])?registry[._]type)(?:_\d+_?|\[\d+\])$/i

export interface Variables {
  /** One layer for each setting. Later layers take precedence. */
  readonly layers: readonly Layer[]
  /** Whether any variable is certainly meant for Seata's server. `SERVER_PORT` alone may be meant for any program. */
  readonly areSeatas: boolean
  /** What placeholders may refer to. */
  readonly env: NodeJS.ProcessEnv
  readonly notes: readonly Note[]
}

interface Found {
  readonly written: string
  readonly file: string
  /** The key with dots, and with `seata.` if it was written so. */
  readonly path: string
  readonly text: string
}

export function readVariables(env: NodeJS.ProcessEnv, flags: ReadonlyMap<string, string> = new Map()): Variables {
  const json = jsonIn(env)
  const properties = [...JAVA_OPTIONS.flatMap((name) => javaOptionsIn(name, env[name] ?? '')), ...(json ?? [])]
  const variables = variablesIn(env)
  const flagged = settingsInFlags(flags).map((one) => ({ ...one, file: 'the command line' }))
  const found = [...variables, ...properties.filter(({ path }) => hasPrefix(path) || patternOf(path)), ...flagged]
  const notJson: Note = { level: 'warn', text: `${JSON_VARIABLE} is ignored, because it is not a JSON object` }
  return {
    layers: found.map(({ written, file, path, text }) => ({
      entries: [[path, text]],
      file,
      written,
      origin: 'variable',
      rank: Number.POSITIVE_INFINITY
    })),
    areSeatas: flagged.length > 0 || found.some(isSeatas),
    env: { ...env, ...Object.fromEntries(properties.map(({ path, text }) => [path, text])) },
    notes: [...(json ? [] : [notJson]), ...contradictions(variables)]
  }
}

/** What to say about variables that are ignored because nothing else is a setting of Seata's server. */
export function ignoredNotes({ layers }: Variables): Note[] {
  return layers.flatMap(({ entries, written = '' }): Note[] => {
    const [path, text] = entries[0]!
    const { options, warning, doc = 'it is not known' } = patternOf(path)?.row ?? {}
    const isNotable = options || warning || hasPrefix(path) || isDistinctive(path)
    // Variables that begin with SEATA_ get the warning for unknown options.
    if (!isNotable || text === '' || written.startsWith('SEATA_') || path.startsWith('spring.profiles')) return []
    const way = options ? `use the option ${options.join(' or ')}` : doc.replaceAll('`', '')
    return [{ level: 'warn', text: `${written} is ignored, because no other setting is one of Seata's server: ${way}` }]
  })
}

function hasPrefix(path: string): boolean {
  return /^seata\./i.test(path)
}

/**
 * Whether a variable is certainly meant for Seata's server. Only a setting with an effect counts, because any other may
 * be a misspelt variable of ours, or another program's `STORE_DB_HOST`.
 */
function isSeatas({ path, text }: Found): boolean {
  if (text === '' || path === 'SEATA_ENV' || patternOf(path)?.row.options === undefined) return false
  if (hasPrefix(path) || (path.startsWith('spring.config.') && /\/seata-(server|config)\b/.test(text))) return true
  return nameOf(path) === 'store.mode' ? /^\W*(file|db|redis|raft)\W*$/i.test(text) : isDistinctive(path)
}

function isDistinctive(key: string): boolean {
  return OF_SEATA.test(nameOf(key)) && !OF_SPRING.test(nameOf(key))
}

/**
 * Finds the settings among the variables, the highest precedence last. Seata's server prefers a name without `seata.`,
 * and then one with dots over one with underscores.
 */
function variablesIn(env: NodeJS.ProcessEnv): Found[] {
  const found = new Map<string, Found>()
  // Sort by length, so that item 10 of a list follows item 9.
  for (const name of Object.keys(env)
    .sort()
    .sort((a, b) => a.length - b.length)) {
    const text = env[name]
    if (text === undefined || OWN_VARIABLES.has(name) || name === JSON_VARIABLE || isOfService(name, env)) continue
    const list = ITEM.exec(name)?.[1] ?? name
    const path = pathOf(list)
    if (path === undefined) continue
    const before = found.get(list)?.text
    found.set(list, { written: name, file: 'the environment', path, text: before ? `${before},${text}` : text })
  }
  const weight = ({ path, written }: Found) => (hasPrefix(path) ? 0 : 2) + Number(written.includes('.'))
  return [...found.values()].sort((a, b) => weight(a) - weight(b))
}

function pathOf(variable: string): string | undefined {
  if (ALIASES.has(variable)) return ALIASES.get(variable)
  if (variable.includes('.')) return hasPrefix(variable) || patternOf(variable) ? variable : undefined
  const rest = variable.replace(/^seata_/i, '')
  const key = keyOfVariable(rest)
  if (key === undefined) return undefined
  if (rest !== variable) return OF_SPRING.test(nameOf(key)) ? undefined : `seata.${key}`
  const { options, warning } = patternOf(key)!.row
  return options || warning || isDistinctive(key) || key === variable ? key : undefined
}

function contradictions(variables: readonly Found[]): Note[] {
  const winners = new Map(variables.map((one) => [nameOf(one.path), one]))
  return variables.flatMap(({ written, path, text }): Note[] => {
    const winner = winners.get(nameOf(path))!
    if (winner.text === text) return []
    return [{ level: 'warn', text: `${written} is ignored, because ${winner.written} is set as well: remove one` }]
  })
}

function javaOptionsIn(file: string, options: string): Found[] {
  const words = (options.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((word) => word.replace(/(["'])(.*?)\1/g, '$2'))
  return words.flatMap((word) => {
    const [, path, text = ''] = /^-D([^=]+)=(.*)$/s.exec(word) ?? []
    return path === undefined ? [] : [{ written: path, file, path: PROPERTIES.get(path) ?? path, text }]
  })
}

/** Reads the settings in SPRING_APPLICATION_JSON. Returns null if it is not valid. */
function jsonIn(env: NodeJS.ProcessEnv): Found[] | null {
  try {
    const entries = flatten(Object.entries(JSON.parse(env[JSON_VARIABLE] || '{}')))
    return entries.map(([path, text]) => ({ written: path, file: JSON_VARIABLE, path, text }))
  } catch {
    return null
  }
}

/**
 * Recognizes the variables that Kubernetes sets in every pod for a service. They look like ours if the service's name
 * begins with `seata`: `SEATA_PORT=tcp://10.0.0.1:8091`, `SEATA_SERVICE_HOST`, …
 */
export function isOfKubernetes(name: string, value = ''): boolean {
  return (
    /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_\w+)?$/.test(name) ||
    (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

/**
 * Like `isOfKubernetes`, but `SEATA_SERVER_SERVICE_PORT` counts as a setting, unless a service named `seata-server` has
 * set it together with its host.
 */
export function isOfService(name: string, env: NodeJS.ProcessEnv): boolean {
  const isSetting = /^(SEATA_)?SERVER_SERVICE_PORT$/.test(name) && !(name.replace(/PORT$/, 'HOST') in env)
  return !isSetting && isOfKubernetes(name, env[name])
}
