// Makes commits durable. Node's SQLite would flush each commit with fsync, which also flushes the file's modification
// time: on a journaling file system, that is an additional commit of the file system every few ms. So SQLite commits
// without a flush (synchronous = NORMAL), and the write-ahead log is flushed here with fdatasync.
//
// After a failed flush, the kernel treats the lost pages as written, and the next flush succeeds without them. So
// everything that a failed flush should have written must be written again: the log by `repair`, the database by the
// next checkpoint, which starts from the beginning. SQLite alone would continue after the pages that the earlier part
// of the checkpoint wrote but did not flush, and would then overwrite the log.

import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { invariant } from '../../base/invariant.ts'
import { flushPath } from '../common/directory.ts'

const COPY_BYTES = 1024 * 1024
/**
 * Size of the header of the log's index (the -shm file), which is stored twice. If it is zeroed, SQLite rebuilds the
 * index from the log.
 */
const INDEX_HEADER_BYTES = 96

export class CommitFlush {
  readonly #db: DatabaseSync
  readonly #path: string
  readonly #log: number
  /** Never closed: by POSIX rules, closing it would release all locks that this process holds on the file. */
  #index: number | null = null
  readonly #flush: (fd: number) => void
  /**
   * The log may contain something that is not on disk. True at first, because an earlier process may have been killed
   * before it flushed.
   */
  #mayBeUnflushed = true
  /** The database may lack pages that SQLite considers written back. */
  #checkpointFailed = false

  /**
   * @param path path of the database. `db` must have read from it; while `db` is open, the log stays the same file.
   * @param flush replaced in tests, to fail
   */
  constructor(db: DatabaseSync, path: string, flush = fdatasyncSync) {
    this.#db = db
    this.#path = path
    this.#log = openSync(`${path}-wal`, 'r+')
    this.#flush = flush
  }

  /**
   * Returns when all commits are on disk. If it throws, that is unknown, and no answer may be sent until `repair` has
   * returned.
   */
  flush(): void {
    invariant(!this.#mayBeUnflushed, 'after a failed flush, the log is written again before the next one')
    this.#flushLog()
  }

  #flushLog(): void {
    this.#mayBeUnflushed = true
    this.#flush(this.#log)
    this.#mayBeUnflushed = false
  }

  /** To be called when SQLite could not write or flush one of its files. */
  markFailed(): void {
    this.#mayBeUnflushed = true
    this.#checkpointFailed = true
  }

  /**
   * To be called before any other read or write, and before the database is closed. The transaction keeps other writers
   * out.
   */
  repair(): void {
    if (!this.#mayBeUnflushed) return
    this.#db.exec('BEGIN IMMEDIATE')
    try {
      if (this.#checkpointFailed) this.#restartCheckpoint()
      rewrite(this.#log)
      // SQLite flushes the directory entry of the log once, and ignores a failure.
      flushPath(dirname(this.#path))
      this.#flushLog()
    } finally {
      this.#db.exec('COMMIT')
    }
  }

  /**
   * Makes the next checkpoint copy the whole log again. The log is kept until the database is known to contain all of
   * it.
   */
  #restartCheckpoint(): void {
    this.#index ??= openSync(`${this.#path}-shm`, 'r+')
    writeSync(this.#index, Buffer.alloc(INDEX_HEADER_BYTES), 0, INDEX_HEADER_BYTES, 0)
    this.#checkpointFailed = false
  }

  close(): void {
    closeSync(this.#log)
  }
}

function rewrite(fd: number): void {
  const part = Buffer.allocUnsafe(COPY_BYTES)
  for (let at = 0; ;) {
    const length = readSync(fd, part, 0, part.length, at)
    if (length === 0) return
    for (let done = 0; done < length;) done += writeSync(fd, part, done, length - done, at + done)
    at += length
  }
}
