// The database thread. All operations that are waiting when it wakes up form one transaction, and are answered when that transaction is on disk.
import module from 'node:module'
import type { DatabaseSync } from 'node:sqlite'
import { receiveMessageOnPort, Worker, workerData } from 'node:worker_threads'
import type { StoreFailure } from '../../base/store-failure.ts'
import { answerParent } from '../../base/thread-answer.ts'
import { OpenFiles } from '../common/directory.ts'
import { isDiskError, sqliteFailure } from './failure.ts'
import { CommitFlush } from './flush.ts'
import {
  Checkpoint,
  Kind,
  Outcome,
  type SqliteThreadData,
  type ThreadMessage,
  type ThreadReply,
  ThreadSide
} from './protocol.ts'
import { commitNothing, openDatabase, Tables } from './tables.ts'
import { IncompleteMark } from './wal-guard.ts'

const PAGE_BYTES = 4096

/** How long closing waits for a running checkpoint (ms). */
const STOP_MS = 5_000

/** After so long without a write, a checkpoint makes the database file whole (ms). */
const IDLE_MS = 2_000

/** A checkpoint has two steps, and each flushes the log and the database. */
const FLUSHES_PER_CHECKPOINT = 4

const { path, checkpointPages, shared, messages } = workerData as SqliteThreadData
const queue = new ThreadSide(shared)
const mark = new IncompleteMark(path)

/** Executes the operations in the queue until the process asks to close. */
function serve(db: DatabaseSync): void {
  const tables = new Tables(db)
  const files = new OpenFiles(path, `${path}-wal`, `${path}-shm`)
  const commits = new CommitFlush(db, path)
  const checkpoints = new Checkpoints(db, files, commits)
  const transactions = new Transactions(tables, files, commits)
  for (;;) {
    const count = queue.wait(checkpoints.idleAt - performance.now())
    checkpoints.finishIfReady()
    if (count === 0 && performance.now() >= checkpoints.idleAt) checkpoints.makeWhole()
    let n = 0
    while (n < count && queue.kind(n) !== Kind.Close) n++
    if (n > 0) checkpoints.countPages(transactions.execute(n))
    if (n < count) break
  }
  checkpoints.stop()
  try {
    commits.repair()
    // A checkpoint that finds nothing to copy would leave the mark.
    if (checkpoints.hasWritten) commitNothing(db)
  } catch {
    // The log stays and is read when the database is opened again.
  }
  commits.close()
  db.close()
}

/** Executes the oldest operations in the queue as one transaction, and answers them. */
class Transactions {
  readonly #tables: Tables
  readonly #files: OpenFiles
  readonly #commits: CommitFlush
  /** Pages that the current transaction has written so far. A failed transaction counts too, because it may have written to the log. */
  #pages = 0

  constructor(tables: Tables, files: OpenFiles, commits: CommitFlush) {
    this.#tables = tables
    this.#files = files
    this.#commits = commits
  }

  /** Commits all operations or none. After a failure, every caller gets the error. Returns the number of written pages. */
  execute(count: number): number {
    const received = receiveMessages(count)
    const replies: ThreadReply[] = []
    this.#pages = 0
    try {
      this.#files.check()
      this.#commits.repair()
      this.#commit(count, received, replies)
      this.#flush()
    } catch (error) {
      this.#tables.rollback()
      if (isDiskError(error)) this.#commits.markFailed()
      refuse(count, sqliteFailure(error, path), replies)
    }
    for (const reply of replies) messages.postMessage(reply, buffersOf(reply))
    queue.answer(count)
    return this.#pages
  }

  /** A single write is a transaction by itself. So is each read if there are no writes: a backup must not take the lock of the coordinator. */
  #commit(count: number, received: readonly ThreadMessage[], replies: ThreadReply[]): void {
    const onlyReads =
      received.length === count && received.every(({ kind }) => kind === 'getMany' || kind === 'firstKey')
    const single = onlyReads || (count === 1 && received[0]?.kind !== 'delete')
    if (!single) this.#tables.begin()
    for (let n = 0; n < count; n++) {
      const kind = queue.kind(n)
      if (kind === Kind.Message) {
        const message = received[replies.length]!
        replies.push({ value: this.#perform(message) })
        queue.setOutcome(n, Outcome.Message)
        this.#pages += pagesOfMessage(message)
      } else {
        const value = queue.value(n)
        queue.setOutcome(n, this.#write(kind, queue.key(n), value) ? Outcome.Yes : Outcome.No)
        this.#pages += pagesOfWrite(kind, value)
      }
    }
    if (!single) this.#tables.commit()
  }

  #perform(message: ThreadMessage): unknown {
    switch (message.kind) {
      case 'getMany':
        return message.keys.map((key) => this.#tables.get(key))
      case 'firstKey':
        return this.#tables.firstKey(message.first, message.last)
      case 'delete':
        for (const key of message.keys) this.#tables.delete(key)
        return undefined
      default:
        return this.#write(message.kind, message.key, message.value)
    }
  }

  #write(kind: number, key: string, value: Uint8Array): boolean {
    if (kind === Kind.HasPrefix) return this.#tables.hasPrefix(key, value)
    if (kind === Kind.SetIfAbsent) return this.#tables.setIfAbsent(key, value)
    this.#tables.set(key, value)
    return true
  }

  /**
   * Makes durable what the transaction wrote and read. Other processes flush their own commits, but a value that is returned here must be durable even
   * if the other process dies before its flush.
   */
  #flush(): void {
    if (this.#pages === 0 && !this.#tables.changedByOthers()) return
    this.#commits.flush()
    queue.countFlushes(1)
    if (this.#pages > 0) mark.set()
  }
}

/** Takes the messages that belong to the oldest `count` operations. */
function receiveMessages(count: number): ThreadMessage[] {
  const received: ThreadMessage[] = []
  for (let n = 0; n < count; n++)
    if (queue.kind(n) === Kind.Message)
      received.push((receiveMessageOnPort(messages) as { message: ThreadMessage }).message)
  return received
}

/** Values that were read are moved to the process instead of being copied. Each has memory of its own. */
function buffersOf({ value }: ThreadReply): ArrayBuffer[] {
  return Array.isArray(value)
    ? value.flatMap((one: Uint8Array<ArrayBuffer> | null) => (one?.length ? one.buffer : []))
    : []
}

/** Replaces the replies with an error for each operation. */
function refuse(count: number, error: StoreFailure, replies: ThreadReply[]): void {
  replies.length = 0
  for (let n = 0; n < count; n++) {
    replies.push({ error })
    queue.setOutcome(n, Outcome.Message)
  }
}

/**
 * Copies the write-ahead log into the database. A helper thread does most of it while writes go on; this thread copies the small rest. The next write
 * then finds the log completely copied and starts it from the beginning: a log file that does not grow is flushed in half the time.
 */
class Checkpoints {
  readonly #db: DatabaseSync
  readonly #commits: CommitFlush
  #helper: Worker | null = null
  #running = false
  #pages = 0
  readonly #files: OpenFiles
  hasWritten = false
  /** When the store counts as idle, unless it is written before (ms). */
  idleAt = Number.POSITIVE_INFINITY

  constructor(db: DatabaseSync, files: OpenFiles, commits: CommitFlush) {
    this.#files = files
    this.#db = db
    this.#commits = commits
  }

  countPages(pages: number): void {
    if (pages === 0) return
    this.hasWritten = true
    this.idleAt = performance.now() + IDLE_MS
    this.#pages += pages
    if (this.#pages < checkpointPages || this.#running) return
    try {
      this.#helper ??= this.#start()
    } catch {
      // The system refuses more threads. Writes go on, and the next checkpoint is tried as usual.
      this.#pages = 0
      return
    }
    this.#running = true
    queue.requestCheckpoint()
  }

  #start(): Worker {
    const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
    const helper = new Worker(new URL(`./checkpoint.${extension}`, import.meta.url), {
      workerData: { path, shared }
    })
    helper.unref()
    return helper
  }

  /** Completes the checkpoint once the helper has done its part. */
  finishIfReady(): void {
    if (!this.#running) return
    const state = queue.takeCheckpoint()
    if (state === Checkpoint.Asked) return
    this.#running = false
    this.#pages = 0
    queue.countFlushes(FLUSHES_PER_CHECKPOINT)
    // Perhaps the disk is full. Writes will report that themselves, and the next checkpoint is tried as usual.
    if (state === Checkpoint.Failed || !this.#writeBackRest()) this.#commits.markFailed()
  }

  /** Copies the whole log, so that neither its loss nor its damage does any harm. */
  makeWhole(): void {
    this.idleAt = this.#running ? performance.now() + IDLE_MS : Number.POSITIVE_INFINITY
    if (this.#running) return
    try {
      this.#files.check()
      this.#commits.repair()
      // The first commit gives the checkpoint something to copy. The second starts the log anew: after a crash, SQLite
      // would otherwise lay the readable part of a damaged log over the newer pages.
      commitNothing(this.#db)
      this.#db.exec('PRAGMA wal_checkpoint(PASSIVE)')
      commitNothing(this.#db)
      this.#commits.flush()
      this.#pages = 0
      queue.countFlushes(FLUSHES_PER_CHECKPOINT)
    } catch {
      this.#commits.markFailed()
    }
  }

  #writeBackRest(): boolean {
    try {
      this.#db.exec('PRAGMA wal_checkpoint(PASSIVE)')
      return true
    } catch {
      return false
    }
  }

  stop(): void {
    if (this.#running && queue.waitForCheckpoint(STOP_MS) !== Checkpoint.Made) this.#commits.markFailed()
    void this.#helper?.terminate()
    this.#helper = null
  }
}

function pagesOfWrite(kind: number, value: Uint8Array): number {
  return kind === Kind.HasPrefix ? 0 : 1 + Math.ceil(value.length / PAGE_BYTES)
}

function pagesOfMessage(message: ThreadMessage): number {
  if (message.kind === 'getMany' || message.kind === 'firstKey') return 0
  return message.kind === 'delete' ? message.keys.length : pagesOfWrite(message.kind, message.value)
}

try {
  const db = openDatabase(path)
  answerParent(null)
  // Node.js would do so only at an orderly exit.
  module.flushCompileCache()
  serve(db)
} catch (error) {
  answerParent(sqliteFailure(error, path))
}
