// The database thread. All operations that are waiting when it wakes up form one transaction, and are answered when
// that transaction is on disk.
import module from 'node:module'
import type { DatabaseSync } from 'node:sqlite'
import { receiveMessageOnPort, workerData } from 'node:worker_threads'
import type { StoreFailure } from '../../base/store-failure.ts'
import { answerParent } from '../../base/thread-answer.ts'
import { OpenFiles } from '../common/directory.ts'
import { Checkpoints } from './checkpoints.ts'
import { isDiskError, sqliteFailure } from './failure.ts'
import { CommitFlush } from './flush.ts'
import { Kind, Outcome, type SqliteThreadData, type ThreadMessage, type ThreadReply, ThreadSide } from './protocol.ts'
import { openDatabase, Tables } from './tables.ts'

const PAGE_BYTES = 4096

const data = workerData as SqliteThreadData
const { path, shared, messages } = data
const queue = new ThreadSide(shared)

/** Executes the operations in the queue until the process asks to close. */
function serve(db: DatabaseSync): void {
  const tables = new Tables(db)
  const files = new OpenFiles(path, `${path}-wal`, `${path}-shm`)
  const commits = new CommitFlush(db, path)
  const checkpoints = new Checkpoints(data, queue, db, files, commits)
  const transactions = new Transactions(tables, files, commits, checkpoints)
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
  commits.close()
  db.close()
}

/** Executes the oldest operations in the queue as one transaction, and answers them. */
class Transactions {
  readonly #tables: Tables
  readonly #files: OpenFiles
  readonly #commits: CommitFlush
  readonly #checkpoints: Checkpoints
  /**
   * Pages that the current transaction has written so far. A failed transaction counts too, because it may have written
   * to the log.
   */
  #pages = 0

  constructor(tables: Tables, files: OpenFiles, commits: CommitFlush, checkpoints: Checkpoints) {
    this.#tables = tables
    this.#files = files
    this.#commits = commits
    this.#checkpoints = checkpoints
  }

  /**
   * Commits all operations or none. After a failure, every caller gets the error. Returns the number of written pages.
   */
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

  /**
   * A single write is a transaction by itself. So is each read if there are no writes: a backup must not take the lock
   * of the coordinator.
   */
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
   * Makes durable what the transaction wrote and read. Other processes flush their own commits, but a value that is
   * returned here must be durable even if the other process dies before its flush.
   */
  #flush(): void {
    if (this.#pages > 0) this.#checkpoints.flushWrite()
    else if (this.#tables.changedByOthers()) this.#commits.flush()
    else return
    queue.countFlushes(1)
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
  // Node.js would write the compile cache only at an orderly exit.
  module.flushCompileCache()
  serve(db)
} catch (error) {
  answerParent(sqliteFailure(error, path))
}
