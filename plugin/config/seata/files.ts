// Finds and reads all settings files: the files of --config, and any that these files or variables refer to.
import { existsSync } from 'node:fs'
import { basename, dirname, extname, isAbsolute, join, resolve } from 'node:path'
import { filesIn, isFolder, isForbidden, whyMissing } from './locations.ts'
import { profilesOf } from './profiles.ts'
import { type Context, type FileLayer, Reading } from './reading.ts'
import type { Note } from './row.ts'
import type { Settings } from './settings.ts'

/** The rank of files that every Spring file overrides, as in Seata's server. */
const LOWEST = -1
const OF_CONF = { origin: 'found', isReferred: true, rank: LOWEST } as const

export interface Files {
  /** Later layers take precedence. */
  readonly layers: readonly FileLayer[]
  readonly notes: readonly Note[]
}

/**
 * Reads the files twice: first to find the active profiles, and then with these profiles. Throws SEATA_OPTION_INVALID.
 * @param named the files or folders of --config; may be empty
 * @param variables the settings of the environment, which choose profiles and further files
 * @param parsed caches the content of files for further calls
 */
export function readFiles(
  named: readonly string[],
  variables: Settings,
  parsed: Context['parsed'],
  mounted: Context['mounted']
): Files {
  const [first = '.'] = [...named, ...mounted]
  const names = variables.text('spring.config.name')?.split(/[\s,]+/) ?? ['application']
  const context = { variables, named, mounted, names, parsed, classpath: isFolder(first) ? first : dirname(first) }
  const profiles = profilesOf(read(new Reading(context, null), context).settings)
  const reading = read(new Reading(context, profiles), context)
  const layers = reading.layers.toSorted((a, b) => a.rank - b.rank)
  const chosen = `${profiles}` === 'default' ? [] : [`the active profiles are ${profiles.join(', ')}`]
  const notes = [...reading.notes, ...chosen.map((text): Note => ({ level: 'info', text }))]
  return { layers, notes: [...notes, ...passedOver(layers, context)] }
}

function read(reading: Reading, { named, mounted, names, variables }: Context): Reading {
  const found = { origin: 'found', isReferred: true } as const
  readRegistryConf(reading, variables, mounted)
  readMounted(reading, mounted, names)
  for (const [rank, path] of named.entries()) {
    const inFolder = isFolder(path) ? filesIn(path, names) : []
    if (inFolder.some(existsSync)) reading.files(inFolder, { ...found, rank })
    else reading.named(path, { origin: 'named', rank })
  }
  for (const key of ['spring.config.location', 'spring.config.additionalLocation', 'spring.config.import'])
    if (variables.find(key)) reading.locations(key, { ...found, rank: named.length })
  readFileConf(reading, mounted)
  return reading
}

function readMounted(reading: Reading, folders: readonly string[], names: readonly string[]): void {
  for (const folder of folders.filter((one) => isForbidden(join(one, 'registry.conf'))))
    reading.unread(`this user may not read ${folder}, where Seata's image has its settings: change its permissions`)
  reading.files(
    folders.flatMap((folder) => filesIn(folder, names)),
    { ...OF_CONF, rank: 0 }
  )
}

/** Reads `registry.conf`, whose name Seata's images take from variables. Its extension may be left out. */
function readRegistryConf(reading: Reading, variables: Settings, mounted: readonly string[]): void {
  const name = variables.text('SEATA_CONFIG_NAME')?.replace(/^(file|classpath):/, '')
  if (name === undefined && mounted.length === 0) return
  const stem = [name ?? 'registry', variables.text('SEATA_ENV')].filter(Boolean).join('-')
  const stems = [...(name ? [stem] : []), ...mounted.map((folder) => resolve(folder, stem))]
  const path = stems.flatMap((one) => ['', '.conf', '.properties', '.yml'].map((end) => one + end)).find(isFile)
  if (path) reading.files([path], OF_CONF)
  else if (name)
    reading.unread(`SEATA_CONFIG_NAME refers to ${stem.replace(/(\.conf)?$/, '.conf')}, ${whyMissing(stem)}`)
}

/**
 * Reads the `file.conf` that `config.file.name` names. If `registry.conf` names it, both have the same rank. If a
 * Spring file or a variable names it, it gets the lowest rank.
 */
function readFileConf(reading: Reading, mounted: readonly string[]): void {
  const { settings } = reading
  const name = settings.find('config.file.name')
  const stock = mounted.map((folder) => join(folder, 'file.conf'))
  if ((!name && stock.length === 0) || (settings.peek('config.type') ?? 'file').toLowerCase() !== 'file') return
  // The registry.conf inside Seata's image names file.conf, so that file is read even if no setting here does.
  if (!name) return reading.files(stock, OF_CONF)
  const written = settings.text('config.file.name')?.replace(/^(file|classpath):/, '') ?? ''
  const isVariable = name.origin === 'variable'
  const path = isVariable || isAbsolute(written) ? written : join(dirname(name.file), written)
  const rank = isVariable || /^seata\./i.test(name.path) ? LOWEST : name.rank
  if (isFile(path))
    reading.files([path], { origin: name.origin === 'named' ? 'named' : 'found', isReferred: true, rank })
  // Unless another one is mounted, Seata's image has a file.conf for file mode.
  else if (written === 'file.conf' && stock.length > 0) reading.files(stock, OF_CONF)
  else {
    const text = `${name.file} refers to the file ${path}, ${whyMissing(path)}`
    reading.notes.push({ level: 'warn', text, isUnread: !settings.find('store.mode') })
  }
}

function isFile(path: string): boolean {
  return existsSync(path) && !isFolder(path)
}

/** Warns of unread files beside a named `application.yml` that Seata's server would find by itself. */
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
