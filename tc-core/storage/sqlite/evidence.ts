// What a writer leaves in the files, so that wal-guard.ts can tell whether a database and its write-ahead log (WAL)
// belong together. SQLite itself lays any WAL over any database, and takes a missing WAL for an empty one.
import { closeSync, fchmodSync, fchownSync, fdatasyncSync, fstatSync, openSync, statSync, writeSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { rollBack } from './failure.ts'

/** Every size of a page is a multiple of this. */
const MIN_PAGE_BYTES = 512
const MARK = '\nThis file is incomplete without seata.db-wal.\n'

export const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0

/**
 * Whether the database file has the mark. Only its size is used, because reading the file would release this process's
 * locks on it.
 */
export function isMarked(path: string): boolean {
  const rest = sizeOf(path) % MIN_PAGE_BYTES
  // Two processes may both have added the mark.
  return rest > 0 && rest % MARK.length === 0
}

/**
 * While the WAL has commits that the database file lacks, a mark follows the last page of that file. SQLite ignores
 * these bytes, and cuts them off whenever a checkpoint has copied the whole WAL. So any program that makes the file
 * whole also removes the mark, which no value inside the database could achieve.
 */
export class IncompleteMark {
  readonly #path: string
  /** Never closed: by POSIX rules, closing it would release all locks that this process holds on the file. */
  #file: number | null = null
  /** False at first, because a process that was killed may have left a mark without flushing it. */
  #isFlushed = false

  constructor(path: string) {
    this.#path = path
  }

  /** To be called when the WAL is flushed: after each commit, and after a checkpoint that has copied only a part. */
  set(): void {
    try {
      // Appending cannot overwrite what a concurrent checkpoint writes.
      this.#file ??= openSync(this.#path, 'a')
      if (fstatSync(this.#file).size % MIN_PAGE_BYTES !== 0) return
      // The WAL is empty if another program has truncated it, and our write has changed nothing.
      if (sizeOf(`${this.#path}-wal`) === 0) return
      writeSync(this.#file, MARK)
      this.#isFlushed = false
    } catch {
      // The commit is durable without the mark, and the next one tries again.
    }
  }

  /** Lets the mark survive a power cut. If this throws, pages of a checkpoint may be lost too. */
  flush(): void {
    if (this.#isFlushed || this.#file === null) return
    fdatasyncSync(this.#file)
    this.#isFlushed = true
  }
}

/**
 * Adds one to a counter in the database's header, in a commit of its own. That is done at the beginning of each WAL,
 * and before its last checkpoint. So the database file has the stamp before the first one in its WAL, or one of those
 * in it, whoever else writes or makes checkpoints. The counter is SQLite's `application_id`, which VACUUM and backups
 * keep, and which earlier releases neither read nor write.
 */
export function stamp(db: DatabaseSync): void {
  db.exec('BEGIN IMMEDIATE')
  try {
    const last = db.prepare('PRAGMA application_id').get()!.application_id as number
    db.exec(`PRAGMA application_id = ${nextStamp(last)}; COMMIT`)
  } catch (error) {
    rollBack(db)
    throw error
  }
}

export const nextStamp = (last: number): number => (last + 1) | 0

/**
 * Creates an empty WAL. Call this after closing, which deletes the WAL. A copy of the folder over an earlier copy would
 * otherwise keep the earlier WAL beside the newer database.
 */
export function leaveEmptyWal(path: string): void {
  try {
    const { mode, uid, gid } = statSync(path)
    const user = process.geteuid?.() ?? uid
    // Another user, who may have made a backup, must not create the file, because the owner of the database could not
    // write to it.
    if (user !== uid && user !== 0) return
    const file = openSync(`${path}-wal`, 'wx', mode)
    try {
      fchmodSync(file, mode)
      fchownSync(file, uid, gid)
    } finally {
      closeSync(file)
    }
  } catch {
    // Another connection still uses the WAL, or the folder is gone. The store is whole without this file.
  }
}
