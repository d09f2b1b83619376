// The SQLite engine, embedded, for one machine: Node's own node:sqlite in WAL mode, in a separate thread.
// A commit flushes one file, which does not grow. LMDB needs two flushes, so an append is confirmed here in less than
// half the time.

import module from 'node:module'
import { resolve } from 'node:path'
import { isMainThread, MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { clearList } from '../../base/collections.ts'
import { SeataError } from '../../base/errors.ts'
import { refuseOnDeno } from '../../base/node-version.ts'
import type { StoreFailure } from '../../base/store-failure.ts'
import { onAnswer } from '../../base/thread-answer.ts'
import { flushDirectories, makePrivateDirectory, makePrivateFile } from '../common/directory.ts'
import {
  checkSize,
  type Expected,
  embeddedProfile,
  type Lane,
  MAX_VALUE_BYTES,
  type Storage,
  StorageError,
  ValueMissing
} from '../common/port.ts'
import { leaveEmptyWal } from './evidence.ts'
import {
  CallerSide,
  Kind,
  newShared,
  Outcome,
  type Shared,
  type SqliteThreadData,
  type ThreadMessage,
  type ThreadReply,
  type WriteKind
} from './protocol.ts'
import { acceptWalDamage, refuseWalDamage } from './wal-guard.ts'

const RESTART_MS = 500

interface PendingCall {
  resolve(value: unknown): void
  reject(error: Error): void
}

/**
 * Size of the write-ahead log that starts a checkpoint (pages): small enough to stay in the cache, large enough to make
 * checkpoints rare.
 */
const CHECKPOINT_PAGES = 2_000

/**
 * Opens or creates the database in `directory`. Rejects with SEATA_STORE_OPEN_FAILED. Several processes may share it.
 * @param acceptsLoss opens it with what is left, if files are missing, damaged or do not belong together
 */
export async function openSqlite(
  directory: string,
  checkpointPages = CHECKPOINT_PAGES,
  acceptsLoss = false
): Promise<Storage> {
  const url = `sqlite:${directory}`
  try {
    refuseOnDeno('this store')
    makePrivateDirectory(directory, ['seata.db', 'seata.db-wal', 'seata.db-shm'])
    // The path is absolute, because files are also opened after the program may have changed its working directory.
    const path = resolve(directory, 'seata.db')
    if (acceptsLoss) acceptWalDamage(path)
    else refuseWalDamage(path)
    // SQLite gives its other files the permissions of this one.
    makePrivateFile(path)
    // SQLite flushes this directory itself after it has created its files, but not the parents.
    flushDirectories(directory)
    const thread = new SqliteThread(path, checkpointPages)
    await thread.started
    const lane = new SqliteLane(thread)
    return {
      url,
      profile: embeddedProfile(
        (first, last) => thread.send({ kind: 'firstKey', first, last }) as Promise<string | null>
      ),
      maxValueBytes: MAX_VALUE_BYTES,
      get flushes() {
        return thread.flushes
      },
      lane: () => lane,
      close: () => thread.close()
    }
  } catch (error) {
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [url, (error as Error).message], error)
  }
}

class SqliteLane implements Lane {
  readonly #thread: SqliteThread

  constructor(thread: SqliteThread) {
    this.#thread = thread
  }

  async setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean> {
    const writing = this.#thread.write(Kind.SetIfAbsent, key, value) as Promise<boolean>
    if (!after) return writing
    const [isNew, isThere] = await Promise.all([writing, this.#thread.write(Kind.HasPrefix, after.key, after.prefix)])
    if (!isThere) throw new ValueMissing(`${after.key} is missing`)
    return isNew
  }

  async get(key: string): Promise<Buffer | null> {
    const [value] = await this.getMany([key])
    return value!
  }

  async getMany(keys: readonly string[]): Promise<(Buffer | null)[]> {
    const values = (await this.#thread.send({ kind: 'getMany', keys })) as (Uint8Array | null)[]
    return values.map((value) => value && Buffer.from(value.buffer, value.byteOffset, value.byteLength))
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    await this.#thread.write(Kind.Set, key, value)
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#thread.send({ kind: 'delete', keys })
  }
}

/**
 * A thread does not inherit the compile cache that the program has enabled. It gets one of its own in that folder, to
 * start faster.
 */
function threadEnv(): NodeJS.ProcessEnv {
  const folder = module.getCompileCacheDir()
  return folder === undefined ? process.env : { NODE_COMPILE_CACHE: folder, ...process.env }
}

/** The process's side of thread.ts. Answers arrive in call order. */
class SqliteThread {
  readonly #path: string
  readonly #checkpointPages: number
  #queue = new CallerSide(newShared())
  readonly #pending: PendingCall[] = []
  /** Calls that wait for space in the queue, in order. */
  readonly #overflow: (() => void)[] = []
  #listening = false
  #sending = false
  #worker: Worker | null = null
  /**
   * Shared memory that is left over from a thread that the system refused. It is reused, because each refusal would
   * otherwise keep memory of its own.
   */
  #unused: Shared | null = null
  #messages: MessagePort | null = null
  #closing = false
  /** Flushes counted by earlier threads. */
  #flushes = 0
  /** Rejects if the database cannot be opened. */
  readonly started: Promise<void>
  /** The start of the latest thread. */
  #starting: Promise<void>

  constructor(path: string, checkpointPages: number) {
    this.#path = path
    this.#checkpointPages = checkpointPages
    this.started = this.#start()
    this.#starting = this.started
  }

  /** Rejects if the thread cannot be started, for example because the system refuses more threads. */
  async #start(): Promise<void> {
    const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
    const shared = (this.#unused ??= newShared())
    const { port1, port2 } = new MessageChannel()
    const workerData: SqliteThreadData = {
      path: this.#path,
      checkpointPages: this.#checkpointPages,
      // Node.js ignores trackUnmanagedFds in a thread that another worker thread starts.
      keepsFilesOpen: isMainThread,
      shared,
      messages: port2
    }
    // Node's command-line options, such as --import, are meant for the program. Only a CPU profile has to include this
    // thread.
    const execArgv = process.execArgv.filter((option) => option.startsWith('--cpu-prof'))
    // Files that the thread leaves open must not be closed with it, see flush.ts and evidence.ts.
    const options = { workerData, transferList: [port2], trackUnmanagedFds: false, execArgv, env: threadEnv() }
    const worker = new Worker(new URL(`./thread.${extension}`, import.meta.url), options)
    this.#unused = null
    return new Promise((resolve, reject) => {
      onAnswer(worker, (error: StoreFailure | null) => {
        if (error !== null) return reject(new StorageError(error.message, error))
        this.#queue = new CallerSide(shared)
        this.#messages = port1
        this.#worker = worker
        resolve()
      })
      worker.on('error', (error: Error) => {
        reject(error)
        this.#threadEnded(error.message)
      })
      worker.once('exit', () => {
        reject(new Error('the database thread does not start'))
        this.#threadEnded('the database thread ended')
      })
    })
  }

  get flushes(): number {
    return this.#flushes + this.#queue.flushes
  }

  async write(kind: WriteKind, key: string, value: Uint8Array): Promise<unknown> {
    checkSize(value, MAX_VALUE_BYTES)
    return this.#call(() => {
      if (!this.#queue.write(kind, key, value)) this.#post({ kind, key, value: Buffer.from(value) })
    })
  }

  send(message: ThreadMessage): Promise<unknown> {
    return this.#call(() => this.#post(message))
  }

  #post(message: ThreadMessage): void {
    this.#messages!.postMessage(message)
    this.#queue.ask(Kind.Message)
  }

  #call(ask: () => void): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (!this.#worker) return reject(new StorageError('the database thread is not running'))
      this.#pending.push({ resolve, reject })
      this.#enqueue(ask)
      this.#listen()
    })
  }

  #enqueue(ask: () => void): void {
    if (this.#overflow.length > 0 || this.#queue.isFull) this.#overflow.push(ask)
    else this.#ask(ask)
  }

  /**
   * Queues a call, and wakes the thread only in a microtask, so that consecutive calls share one flush. Otherwise the
   * thread would start at once, and flush the first of them alone.
   */
  #ask(ask: () => void): void {
    ask()
    if (this.#sending) return
    this.#sending = true
    queueMicrotask(() => {
      this.#sending = false
      this.#queue.send()
    })
  }

  #listen(): void {
    if (this.#listening || this.#pending.length === 0) return
    this.#listening = true
    const queue = this.#queue
    const answered = queue.whenAnswered() ?? Promise.resolve()
    void answered.then(() => {
      if (queue !== this.#queue) return
      this.#listening = false
      this.#settleAnswered()
      this.#listen()
    })
  }

  /** Settles the calls that have been answered. */
  #settleAnswered(): void {
    const queue = this.#queue
    let count = 0
    for (let outcome = queue.takeOutcome(); outcome >= 0; outcome = queue.takeOutcome()) {
      const { resolve, reject } = this.#pending[count++]!
      if (outcome !== Outcome.Message) {
        resolve(outcome === Outcome.Yes)
        continue
      }
      const { error, value } = (receiveMessageOnPort(this.#messages!) as { message: ThreadReply }).message
      if (error === undefined) resolve(value)
      else reject(new StorageError(error.message, error))
    }
    this.#pending.splice(0, count)
    while (this.#overflow.length > 0 && !queue.isFull) this.#ask(this.#overflow.shift()!)
  }

  /** The thread has ended. Whether its unanswered operations took effect is unknown. A new thread replaces it. */
  #threadEnded(reason: string): void {
    if (!this.#worker) return
    this.#worker = null
    this.#settleAnswered()
    this.#listening = false
    this.#flushes += this.#queue.flushes
    this.#queue = new CallerSide(newShared())
    clearList(this.#overflow)
    for (const { reject } of this.#pending.splice(0)) reject(new StorageError(reason))
    if (!this.#closing) this.#restart()
  }

  #restart(): void {
    setTimeout(() => {
      if (this.#closing) return
      this.#starting = this.#start()
      this.#starting.catch(() => this.#restart())
    }, RESTART_MS).unref()
  }

  async close(): Promise<void> {
    this.#closing = true
    // If a replacement thread is just starting, it has to end as well.
    await this.#starting.catch(() => {})
    const worker = this.#worker
    if (!worker) return
    const ended = new Promise((resolve) => worker.once('exit', resolve))
    this.#enqueue(() => this.#queue.ask(Kind.Close))
    await ended
    // This comes last, because the last connection deletes the log, and that may be the one of the checkpoint thread.
    leaveEmptyWal(this.#path)
  }
}
