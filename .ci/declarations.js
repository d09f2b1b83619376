// Keeps a package free of the declaration files that its users cannot reach.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** Deletes those in `folder` that none of `entries` imports, and returns the others. */
export function pruneDeclarations(folder, entries) {
  const reached = new Set(entries.map((entry) => resolve(entry)))
  for (const file of reached)
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/['"](\.[^'"]*)\.[jt]s['"]/g)) {
      const imported = join(dirname(file), `${path}.d.ts`)
      if (existsSync(imported)) reached.add(imported)
    }
  for (const name of readdirSync(folder, { recursive: true }))
    if (name.endsWith('.d.ts') && !reached.has(resolve(folder, name))) rmSync(join(folder, name))
  return [...reached]
}
