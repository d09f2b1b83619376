// The source files and what they import.
import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

export const root = posix.join(import.meta.dirname, '../..')

export const sources = (folder: string): string[] => globSync(`${folder}/**/*.ts`, { cwd: root })

export const shipped = ['plugin', 'gateway', 'tc-core'].flatMap(sources)

export const textOf = (file: string): string => readFileSync(posix.join(root, file), 'utf8')

/** Static and dynamic imports, also of types. */
function imports(file: string): string[] {
  return [...textOf(file).matchAll(/(?:\bfrom|\bimport)\s*\(?\s*'([\w@.:/-]+)'/g)].map((match) => match[1]!)
}

/** Paths from the root. */
export function importedFiles(file: string): string[] {
  return imports(file)
    .filter((name) => name.startsWith('.'))
    .map((name) => posix.join(posix.dirname(file), name))
}

/** Packages and modules of Node, without subpaths. */
export function importedPackages(file: string): string[] {
  return imports(file)
    .filter((name) => !name.startsWith('.'))
    .map((name) => name.split('/', name.startsWith('@') ? 2 : 1).join('/'))
}
