// Avoids a bug of older versions of SQLite: if another process restarts the write-ahead log just as a checkpoint
// begins, later commits count as copied, and are lost. See https://sqlite.org/wal.html#walresetbug.
import { DatabaseSync } from 'node:sqlite'
import { BUSY_MS } from './tables.ts'

/** The first fixed patch release by minor version. All minor versions from FIRST_MINOR on are fixed. */
const REPAIRED: Readonly<Record<string, number>> = { '3.44': 6, '3.50': 7, '3.51': 3 }
const FIRST_MINOR = 52

export function missesRestart(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number)
  if (major !== 3 || minor >= FIRST_MINOR) return major < 3
  return patch < (REPAIRED[`${major}.${minor}`] ?? Number.POSITIVE_INFINITY)
}

/**
 * Runs a checkpoint of the database at `path`, and on an affected version keeps a read open meanwhile. If that read
 * uses the log, nobody can restart the log. If it does not, the checkpoint may copy nothing. Writers never wait for it.
 */
export function withoutRestart<T>(path: string, checkpoint: () => T, version = process.versions.sqlite ?? ''): T {
  if (!missesRestart(version)) return checkpoint()
  using reader = new DatabaseSync(path, { readOnly: true })
  reader.exec(`PRAGMA busy_timeout = ${BUSY_MS}; BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1`)
  return checkpoint()
}
