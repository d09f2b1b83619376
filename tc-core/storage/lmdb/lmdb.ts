// The LMDB engine, embedded: one LMDB environment per directory. Several processes of one machine may share it.

import { statfsSync } from 'node:fs'
import { constants } from 'node:os'
import { join, resolve } from 'node:path'
import { SeataError } from '../../base/errors.ts'
import { kindOfSystemCode } from '../../base/system-errors.ts'
import { flushDirectories, makePrivateDirectory, OpenFiles } from '../common/directory.ts'
import {
  checkExpected,
  checkSize,
  type Expected,
  embeddedProfile,
  kindOfError,
  type Lane,
  MAX_VALUE_BYTES,
  type Storage,
  StorageError
} from '../common/port.ts'
import { refuseCutFile } from './cut-file.ts'
import { type Database, openDatabase } from './database.ts'

/** Opens or creates the environment in `directory`. Rejects with SEATA_STORE_OPEN_FAILED. */
export async function openLmdb(directory: string): Promise<Storage> {
  const url = `lmdb:${directory}`
  let db: Database | undefined
  let lane: LmdbLane
  try {
    makePrivateDirectory(directory, ['data.mdb', 'lock.mdb'])
    // An absolute path, because the directory may be opened again after the program has changed its working directory.
    const folder = resolve(directory)
    db = openDatabase(folder)
    await refuseCutFile(db, folder)
    lane = new LmdbLane(folder, db)
    flushDirectories(folder)
  } catch (error) {
    await db?.close()
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [url, (error as Error).message], storageError(error))
  }
  return {
    url,
    profile: embeddedProfile((first, last) => lane.firstKey(first, last)),
    maxValueBytes: MAX_VALUE_BYTES,
    lane: () => lane,
    close: () => lane.close()
  }
}

/** Free disk space needed in addition to the written values: LMDB also writes new copies of the pages above them. */
const ROOM_BYTES = 16 * 1024 * 1024

/** On a full disk, LMDB overwrites other memory of the process. So check for free space before every write. */
function checkRoom(directory: string, bytes: number): void {
  const { bsize, bfree, bavail } = statfsSync(directory)
  // Part of the free space may be reserved for root.
  const free = bsize * (process.getuid?.() === 0 ? bfree : bavail)
  if (free < ROOM_BYTES + bytes)
    throw new StorageError('the disk is full: LMDB needs 16 MiB of free space', { kind: 'full' })
}

interface Call {
  readonly isWrite: boolean
  /** Total size of the values that the call writes. */
  readonly bytes: number
  /** Runs the call. For a write, the result is a promise that settles when its transaction has ended. */
  readonly run: (db: Database) => unknown
  resolve(value: unknown): void
  reject(error: StorageError): void
}

/**
 * One lane object for all lanes: every call sees the effects of all earlier ones. Writes called together form one
 * transaction, and only one transaction runs at a time: after a failed commit, lmdb never settles the promises of
 * queued or later writes.
 */
class LmdbLane implements Lane {
  readonly #directory: string
  readonly #files: OpenFiles
  /** Null after a failure; the next call opens it again. */
  #db: Database | null
  #calls: Call[] = []
  #serving: Promise<void> | null = null
  #closed = false

  constructor(directory: string, db: Database) {
    this.#directory = directory
    this.#db = db
    this.#files = new OpenFiles(join(directory, 'data.mdb'), join(directory, 'lock.mdb'))
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    checkSize(value, MAX_VALUE_BYTES)
    const k = Buffer.from(key)
    const put = (db: Database) => db.ifNoExists(k, () => void db.put(k, asBuffer(value)).catch(ignore))
    const isNew = await this.#call<boolean>(true, value.length, put)
    // The anchor is read only after the write, because a read between the writes of several fragments would split their
    // transaction.
    if (after) checkExpected(after, await this.get(after.key))
    return isNew
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    checkSize(value, MAX_VALUE_BYTES)
    await this.#call(true, value.length, (db) => db.put(Buffer.from(key), asBuffer(value)))
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#call(true, 0, (db) => Promise.all(keys.map((key) => db.remove(Buffer.from(key)))))
  }

  get(key: string): Promise<Buffer | null> {
    return this.#call(false, 0, (db) => db.get(Buffer.from(key)) ?? null)
  }

  getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    return this.#call(false, 0, (db) => keys.map((key) => db.get(Buffer.from(key)) ?? null))
  }

  firstKey(first: string, last: string): Promise<string | null> {
    const range = { start: Buffer.from(first), end: Buffer.from(last), inclusiveEnd: true, limit: 1 }
    return this.#call(false, 0, (db) => Array.from(db.getKeys(range), String)[0] ?? null)
  }

  #call<T>(isWrite: boolean, bytes: number, run: (db: Database) => unknown): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#closed) return reject(new StorageError('the store is closed'))
      this.#calls.push({ isWrite, bytes, run, resolve: resolve as (value: unknown) => void, reject })
      this.#serving ??= this.#serve()
    })
  }

  async #serve(): Promise<void> {
    // Wait for other calls of the same microtask turn.
    await undefined
    while (this.#calls.length > 0) {
      const { isWrite } = this.#calls[0]!
      const other = this.#calls.findIndex((call) => call.isWrite !== isWrite)
      const turn = this.#calls.splice(0, other < 0 ? this.#calls.length : other)
      try {
        this.#files.check()
        this.#db ??= reopen(this.#directory)
        if (isWrite) await this.#write(this.#db, turn)
        else this.#read(this.#db, turn)
      } catch (error) {
        for (const { reject } of turn) reject(storageError(error))
      }
    }
    this.#serving = null
  }

  /**
   * Uses a new read transaction. lmdb reuses one until the end of the event turn, and another process may have written
   * since.
   */
  #read(db: Database, turn: readonly Call[]): void {
    db.resetReadTxn()
    for (const { run, resolve } of turn) resolve(run(db))
  }

  async #write(db: Database, turn: readonly Call[]): Promise<void> {
    this.#checkRoom(turn.reduce((sum, { bytes }) => sum + bytes, 0))
    const outcomes: unknown[] = []
    const committed = db.batch(() => {
      for (const { run } of turn) outcomes.push(run(db))
    })
    try {
      const [, ...values] = await Promise.all([committed, ...outcomes])
      turn.forEach(({ resolve }, i) => void resolve(values[i]))
    } catch (error) {
      this.#db = null
      await db.close()
      throw await causeOf(error as Error)
    }
  }

  #checkRoom(bytes: number): void {
    try {
      checkRoom(this.#directory, bytes)
    } catch (error) {
      // If the directory is gone, say that.
      this.#files.checkNow()
      throw error
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#serving
    await this.#db?.close()
  }
}

/**
 * Throws while another user in this process holds the failed environment open, because LMDB would return that same
 * environment.
 */
function reopen(directory: string): Database {
  const db = openDatabase(directory)
  try {
    db.transactionSync(() => {})
    return db
  } catch (error) {
    void db.close()
    throw error
  }
}

function asBuffer(value: Uint8Array): Buffer {
  return Buffer.isBuffer(value) ? value : Buffer.from(value.buffer, value.byteOffset, value.byteLength)
}

function ignore(): void {}

/** The cause of a failed commit is in a second promise, whose rejection must be handled as well. */
async function causeOf(error: Error & { commitError?: Promise<never> }): Promise<Error> {
  return error.commitError ? error.commitError.catch((cause: Error) => cause) : error
}

function storageError(error: unknown): StorageError {
  const { message, code } = error as Error & { code?: unknown }
  // LMDB gives the system's errors by their numbers.
  const [name] = Object.entries(constants.errno).find(([, number]) => number === code) ?? []
  return new StorageError(message, { cause: error, kind: kindOfError(error) ?? kindOfSystemCode(name) ?? 'other' })
}
