// Finds and reads all files of settings: those of --config, and those that they or variables lead to.
import { existsSync } from 'node:fs'
import { basename, dirname, extname, isAbsolute, join, resolve } from 'node:path'
import { filesIn, isFolder } from './locations.ts'
import { profilesOf } from './profiles.ts'
import { type Context, type FileLayer, Reading } from './reading.ts'
import type { Note } from './row.ts'
import type { Settings } from './settings.ts'

/** Below all files of Spring, as in Seata's server. */
const LOWEST = -1

export interface Files {
  /** Later ones take precedence. */
  readonly layers: readonly FileLayer[]
  readonly notes: readonly Note[]
}

/**
 * Throws SEATA_OPTION_INVALID.
 * @param named files or folders; may be none
 * @param variables the settings of the environment, which choose profiles and further files
 * @param parsed remembers the content of files for further calls
 */
export function readFiles(named: readonly string[], variables: Settings, parsed: Context['parsed']): Files {
  const [first = '.'] = named
  const names = variables.text('spring.config.name')?.split(/[\s,]+/) ?? ['application']
  const context = { variables, named, names, parsed, classpath: isFolder(first) ? first : dirname(first) }
  const profiles = profilesOf(read(new Reading(context, null), context).settings)
  const reading = read(new Reading(context, profiles), context)
  const layers = reading.layers.toSorted((a, b) => a.rank - b.rank)
  const chosen = `${profiles}` === 'default' ? [] : [`the active profiles are ${profiles.join(', ')}`]
  const notes = [...reading.notes, ...chosen.map((text): Note => ({ level: 'info', text }))]
  return { layers, notes: [...notes, ...passedOver(layers, context)] }
}

function read(reading: Reading, { named, names, variables }: Context): Reading {
  const found = { origin: 'found', isReferred: true } as const
  readRegistryConf(reading, variables)
  for (const [rank, path] of named.entries()) {
    const inFolder = isFolder(path) ? filesIn(path, names) : []
    if (inFolder.some(existsSync)) reading.files(inFolder, { ...found, rank })
    else reading.named(path, { origin: 'named', rank })
  }
  for (const key of ['spring.config.location', 'spring.config.additionalLocation', 'spring.config.import'])
    if (variables.find(key)) reading.locations(key, { ...found, rank: named.length })
  readFileConf(reading)
  return reading
}

/** Seata's images are told their `registry.conf` with variables. Its extension may be left out. */
function readRegistryConf(reading: Reading, variables: Settings): void {
  const name = variables.text('SEATA_CONFIG_NAME')?.replace(/^file:/, '')
  if (name === undefined) return
  const stem = [name, variables.text('SEATA_ENV')].filter(Boolean).join('-')
  const path = ['', '.conf', '.properties', '.yml'].map((extension) => stem + extension).find(isFile)
  if (path) reading.files([path], { origin: 'found', isReferred: true, rank: LOWEST })
  else reading.notes.push({ level: 'warn', text: `SEATA_CONFIG_NAME refers to ${stem}.conf, which does not exist` })
}

/** `registry.conf` names the file with the other settings. That file ranks with it, but below a file of Spring that names it. */
function readFileConf(reading: Reading): void {
  const { settings } = reading
  const name = settings.find('config.file.name')
  if (!name || (settings.peek('config.type') ?? 'file').toLowerCase() !== 'file') return
  const written = settings.text('config.file.name')?.replace(/^(file|classpath):/, '') ?? ''
  const isVariable = name.origin === 'variable'
  const path = isVariable || isAbsolute(written) ? written : join(dirname(name.file), written)
  const rank = isVariable || /^seata\./i.test(name.path) ? LOWEST : name.rank
  if (isFile(path))
    reading.files([path], { origin: name.origin === 'named' ? 'named' : 'found', isReferred: true, rank })
  else reading.notes.push({ level: 'warn', text: `${name.file} refers to the file ${path}, which does not exist` })
}

function isFile(path: string): boolean {
  return existsSync(path) && !isFolder(path)
}

/** Files beside a named `application.yml` that Seata's server would find by itself. */
function passedOver(layers: readonly FileLayer[], { named, names }: Context): Note[] {
  const read = new Set(layers.map(({ file }) => resolve(file)))
  const isMain = (path: string) =>
    isFolder(path) ||
    (names.includes(basename(path, extname(path))) && layers.some(({ file, isSeatas }) => file === path && isSeatas))
  const folders = named.filter(isMain).map((path) => (isFolder(path) ? path : dirname(path)))
  const others = folders.flatMap((folder) => [...filesIn(folder, names), ...filesIn(join(folder, 'config'), names)])
  return [...new Set(others)]
    .filter((path) => existsSync(path) && !read.has(resolve(path)))
    .map((path) => ({ level: 'warn', text: `${path} is not read, although Spring would: add it to --config` }))
}
