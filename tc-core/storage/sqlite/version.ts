// Detects versions of SQLite that can damage a database when several processes write to it:
// https://sqlite.org/wal.html#walresetbug.

/** The first fixed patch release by minor version. All minor versions from FIRST_MINOR on are fixed. */
const REPAIRED: Readonly<Record<string, number>> = { '3.44': 6, '3.50': 7, '3.51': 3 }
const FIRST_MINOR = 52

export function damagesShared(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number)
  if (major !== 3 || minor >= FIRST_MINOR) return major < 3
  return patch < (REPAIRED[`${major}.${minor}`] ?? Number.POSITIVE_INFINITY)
}

let hasWarned = false

/** Warns once per process. It cannot know whether other processes write to the same database. */
export function warnOfVersion(version = process.versions.sqlite ?? ''): void {
  if (hasWarned || !damagesShared(version)) return
  hasWarned = true
  process.emitWarning(
    `SQLite ${version} of this Node.js can damage a store that several processes write to. Let one process use it, or update to Node.js 22.22.3, 24.14.2 or later`,
    { code: 'SEATA_SQLITE_VERSION' }
  )
}
