// Classifies the errors of SQLite, and ends the transaction in which one occurred.
import { accessSync, constants, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import type { StoreFailure, StoreFailureKind } from '../../base/store-failure.ts'
import { kindOfSystemCode } from '../../base/system-errors.ts'

export const Code = {
  Busy: 5,
  Locked: 6,
  ReadOnly: 8,
  IoError: 10,
  Corrupt: 11,
  Full: 13,
  CannotOpen: 14,
  NotADatabase: 26
} as const
/** The index of the write-ahead log grows in such steps. */
const INDEX_BYTES = 32 * 1024

/** The primary result code. The higher bits give the details. */
const codeOf = (error: unknown): number => ((error as { errcode?: number }).errcode ?? 0) % 256

/** A file could not be read, written or flushed. */
export const isDiskError = (error: unknown): boolean => codeOf(error) === Code.IoError

/** Another connection has held a lock for too long. Nothing was written. */
export const isBusy = (error: unknown): boolean => codeOf(error) === Code.Busy

/** To be called after any failure. A transaction that stayed open would take later writes, and never commit them. */
export function rollBack(db: DatabaseSync): void {
  if (db.isTransaction) db.exec('ROLLBACK')
}

/** @param path the path of the database */
export function sqliteFailure(error: unknown, path: string): StoreFailure {
  const { message } = error as Error
  if (codeOf(error) !== Code.Corrupt && codeOf(error) !== Code.NotADatabase)
    return { kind: kindOf(error, path), message }
  const advice =
    'Keep a copy of its folder, and restore a backup or recover the file: see docs/guides/operate/damage.md'
  return { kind: 'other', message: `${message}: ${path} is damaged. ${advice}` }
}

function kindOf(error: unknown, path: string): StoreFailureKind {
  switch (codeOf(error)) {
    case Code.Busy:
    case Code.Locked:
      return 'locked'
    case Code.ReadOnly:
      return 'read-only'
    case Code.Full:
      return 'full'
    // SQLite does not say why it cannot create the files beside the database.
    case Code.IoError:
    case Code.CannotOpen:
      return kindOfDisk(dirname(path))
    default:
      return kindOfSystemCode((error as NodeJS.ErrnoException).code) ?? 'other'
  }
}

function kindOfDisk(folder: string): StoreFailureKind {
  try {
    accessSync(folder, constants.W_OK)
    const { bsize, bavail } = statfsSync(folder)
    return bsize * bavail < INDEX_BYTES ? 'full' : 'other'
  } catch (error) {
    return kindOfSystemCode((error as NodeJS.ErrnoException).code) ?? 'other'
  }
}
