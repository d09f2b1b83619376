// The directory of an embedded store. A new file or directory survives a crash only if its parent directory has been
// flushed as well.
import { chmodSync, closeSync, existsSync, fsyncSync, mkdirSync, openSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/**
 * Errors that mean a flush has failed. Other errors mean that directories cannot be flushed here, or not by this user,
 * and nothing can be done about that.
 */
const FAILURES: ReadonlySet<string | undefined> = new Set(['EIO', 'ENOSPC', 'EDQUOT'])

/** The data contains row keys, application data and passwords of databases, so only its owner may read it. */
export const PRIVATE_FILE = 0o600
const PRIVATE_DIRECTORY = 0o700
const OTHERS = 0o007

/**
 * Creates the directory for its owner only. An existing one stays as it is, because it may be shared. Those of `files`
 * that exist lose the permissions of other users, which earlier versions gave them. Their group keeps its own, for
 * backups.
 */
export function makePrivateDirectory(directory: string, files: readonly string[]): void {
  // New parents stay open: the directory may be handed to the user of a service, as systemd does.
  const parent = dirname(resolve(directory))
  // Windows refuses to create the root of a drive, even with `recursive`.
  if (!existsSync(parent)) mkdirSync(parent, { recursive: true })
  if (parent !== resolve(directory)) mkdirSync(directory, { recursive: true, mode: PRIVATE_DIRECTORY })
  for (const path of files.map((file) => join(directory, file))) {
    try {
      const { mode } = statSync(path)
      if (mode & OTHERS) chmodSync(path, mode & ~OTHERS)
    } catch {
      // The file does not exist or belongs to another user, or the file system has no permissions.
    }
  }
}

/**
 * Creates an empty file for its owner only, unless there is one. An existing file is not opened: closing it would
 * release the locks of this process.
 */
export function makePrivateFile(path: string): void {
  try {
    closeSync(openSync(path, 'wx', PRIVATE_FILE))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

/**
 * Flushes `directory` and all its parents, even existing ones: the process that created them may have been killed
 * before it flushed them.
 */
export function flushDirectories(directory: string): void {
  for (let path = resolve(directory); ; path = dirname(path)) {
    flushPath(path)
    if (path === dirname(path)) return
  }
}

/** Flushes an existing file or directory. */
export function flushPath(path: string): void {
  let fd: number | null = null
  try {
    fd = openSync(path, 'r')
    fsyncSync(fd)
  } catch (error) {
    if (FAILURES.has((error as NodeJS.ErrnoException).code)) throw error
  } finally {
    if (fd !== null) closeSync(fd)
  }
}

/** Interval of the checks for deleted files (ms). */
const CHECK_EVERY_MS = 500

/**
 * Detects deleted files. A process can go on writing and flushing files that were deleted, and all of it is lost when
 * the process ends. Another process that opens the store meanwhile creates new files with new locks. So a store checks
 * regularly that its files are still in their place.
 */
export class OpenFiles {
  readonly #files: readonly (readonly [path: string, identity: string])[]
  #nextCheckAt = 0

  constructor(...paths: string[]) {
    this.#files = paths.map((path) => [path, identityOf(path)])
  }

  /**
   * Throws if a file was deleted, moved or replaced. Succeeds again once the file is back. Looks at the files only now
   * and then.
   */
  check(): void {
    if (performance.now() >= this.#nextCheckAt) this.checkNow()
  }

  checkNow(): void {
    // After a failure, every call checks again.
    this.#nextCheckAt = 0
    for (const [path, was] of this.#files) {
      if (identityOf(path) !== was) throw new Error(`${path} was deleted, moved or replaced while it was in use`)
    }
    this.#nextCheckAt = performance.now() + CHECK_EVERY_MS
  }
}

/** Identifies a file by device and inode. Empty if it does not exist. */
function identityOf(path: string): string {
  const file = statSync(path, { throwIfNoEntry: false })
  return file ? `${file.dev}:${file.ino}` : ''
}
