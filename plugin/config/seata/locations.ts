// Spring's locations of settings: which files a location means, and which files a profile adds to it.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, extname, isAbsolute, join } from 'node:path'
import type { Entry } from '../files/config-file.ts'
import { decoded } from '../files/text.ts'

/** The extensions of Spring's files. Later ones take precedence. */
export const EXTENSIONS = ['.yaml', '.yml', '.properties']

export interface Location {
  /** The location as it was written. */
  readonly text: string
  /** `tree` is a folder with a file for each setting. `other` cannot be read, such as `configserver:`. */
  readonly kind: 'files' | 'tree' | 'other'
  /** The candidate paths, which need not all exist. Later ones take precedence. */
  readonly paths: readonly string[]
  readonly isOptional: boolean
  /** The extension that decides about the format, if the file has none: `config[.yaml]`. */
  readonly hint?: string
}

export interface Surroundings {
  /** The folder of the file that names the location. */
  readonly folder: string
  /** The folder that stands for Java's class path. */
  readonly classpath: string
  /** The names of files in a folder, without extension. */
  readonly names: readonly string[]
}

export function locationOf(text: string, { folder, classpath, names }: Surroundings): Location {
  const [, optional, scheme, written = '', hint] = /^(optional:)?(?:([a-zA-Z][\w+.-]+):)?(.*?)(?:\[(\.\w+)\])?$/s.exec(
    text
  )!
  const common = { text, isOptional: optional !== undefined, hint }
  if (![undefined, 'file', 'classpath', 'configtree'].includes(scheme)) return { ...common, kind: 'other', paths: [] }
  const base = scheme === 'classpath' ? classpath : scheme !== undefined || isAbsolute(written) ? '' : folder
  const paths = expanded(join(base, written))
  if (scheme === 'configtree') return { ...common, kind: 'tree', paths }
  return { ...common, kind: 'files', paths: paths.flatMap((path) => (isFolder(path) ? filesIn(path, names) : path)) }
}

export function filesIn(folder: string, names: readonly string[]): string[] {
  return names.flatMap((name) => EXTENSIONS.map((extension) => join(folder, name + extension)))
}

/** A star stands for every folder there, except the hidden ones that Kubernetes adds to a volume. */
function expanded(path: string): string[] {
  const [, parent, rest = ''] = /^((?:.*\/)?)\*\/(.*)$/s.exec(path) ?? []
  if (parent === undefined) return [path]
  const folders = isFolder(parent || '.') ? visibleIn(parent || '.').filter(isFolder) : []
  return folders.map((folder) => join(folder, rest))
}

function visibleIn(folder: string): string[] {
  const names = readdirSync(folder).filter((name) => !name.startsWith('..'))
  return names.sort().map((name) => join(folder, name))
}

/** Whether this user may not even look for the file. */
export function isForbidden(path: string): boolean {
  try {
    return !statSync(path)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}

/** The end of a sentence about a file that was not found. */
export function whyMissing(...paths: readonly string[]): string {
  return paths.some(isForbidden)
    ? 'which this user may not read: put it into a folder that is open to this user'
    : 'which does not exist'
}

export function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch {
    return false
  }
}

/** Names the file of a profile, such as `application-prod.yml` for `application.yml`. */
export function variantOf(path: string, profile: string, extension = extname(path)): string {
  return join(dirname(path), `${basename(path, extname(path))}-${profile}${extension}`)
}

/**
 * The settings of a folder in which the path of each file is a key, and its content the value. Such a folder may also
 * hold key stores, so a value is checked for bytes that are no text only when it is used.
 */
export function readTree(folder: string): Entry[] {
  return visibleIn(folder).map((path) => [
    basename(path),
    isFolder(path) ? Object.fromEntries(readTree(path)) : decoded(readFileSync(path)).replace(/\r?\n$/, '')
  ])
}
