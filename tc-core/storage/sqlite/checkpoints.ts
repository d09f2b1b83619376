// Copies the write-ahead log into the database, and leaves the marks and stamps of evidence.ts on the way.
//
// A helper thread does most of the copying while writes go on; the database thread copies the small rest. The next
// write then finds the log completely copied and starts it from the beginning: a log file that does not grow is flushed
// in half the time.
import type { DatabaseSync } from 'node:sqlite'
import { Worker } from 'node:worker_threads'
import type { OpenFiles } from '../common/directory.ts'
import { IncompleteMark, stamp } from './evidence.ts'
import { isBusy } from './failure.ts'
import type { CommitFlush } from './flush.ts'
import { Checkpoint, type SqliteThreadData, type ThreadSide } from './protocol.ts'
import { withoutRestart } from './wal-restart.ts'

/** How long closing waits for a running checkpoint (ms). */
const STOP_MS = 5_000

/** After so long without a write, a checkpoint makes the database file whole (ms). */
const IDLE_MS = 2_000

/** A checkpoint has two steps, and each flushes the log and the database. */
const FLUSHES_PER_CHECKPOINT = 4

type Settings = Omit<SqliteThreadData, 'messages'>

export class Checkpoints {
  readonly #settings: Settings
  readonly #queue: ThreadSide
  readonly #db: DatabaseSync
  readonly #files: OpenFiles
  readonly #commits: CommitFlush
  /**
   * Null if the mark's file would be closed when this thread ends, which would release the locks of the whole process.
   */
  readonly #mark: IncompleteMark | null
  #helper: Worker | null = null
  #running = false
  #pages = 0
  /** Whether this thread has written, and if so, whether a checkpoint has set a stamp behind its last write. */
  #writes: 'none' | 'new' | 'stamped' = 'none'
  /** When the store counts as idle, unless it is written before (ms). */
  idleAt = Number.POSITIVE_INFINITY

  constructor(settings: Settings, queue: ThreadSide, db: DatabaseSync, files: OpenFiles, commits: CommitFlush) {
    this.#settings = settings
    this.#queue = queue
    this.#db = db
    this.#files = files
    this.#commits = commits
    this.#mark = settings.keepsFilesOpen ? new IncompleteMark(settings.path) : null
  }

  /** Makes a committed write durable, together with the evidence that the database file needs this log. */
  flushWrite(): void {
    if (this.#writes === 'none') stamp(this.#db)
    this.#writes = 'new'
    this.#flushAndMark()
  }

  /** The log is flushed first, because a mark beside a log without frames is taken for a loss. */
  #flushAndMark(): void {
    this.#commits.flush()
    this.#mark?.set()
    // A running checkpoint overwrites the mark again and again, and each flush would wait for its pages.
    if (this.#running) return
    try {
      this.#mark?.flush()
    } catch {
      this.#commits.markFailed()
    }
  }

  countPages(pages: number): void {
    if (pages === 0) return
    this.idleAt = performance.now() + IDLE_MS
    this.#pages += pages
    if (this.#pages < this.#settings.checkpointPages || this.#running) return
    try {
      this.#helper ??= this.#start()
    } catch {
      // The system refuses more threads. Writes go on, and the next checkpoint is tried as usual.
      this.#pages = 0
      return
    }
    this.#running = true
    this.#queue.requestCheckpoint()
  }

  #start(): Worker {
    const { path, shared } = this.#settings
    const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
    const helper = new Worker(new URL(`./checkpoint-thread.${extension}`, import.meta.url), {
      workerData: { path, shared }
    })
    helper.unref()
    return helper
  }

  /** Completes the checkpoint once the helper has done its part. */
  finishIfReady(): void {
    if (!this.#running) return
    const state = this.#queue.takeCheckpoint()
    if (state === Checkpoint.Asked) return
    this.#running = false
    this.#pages = 0
    this.#queue.countFlushes(FLUSHES_PER_CHECKPOINT)
    // Perhaps the disk is full. Writes will report that themselves, and the next checkpoint is tried as usual.
    if (state === Checkpoint.Failed) this.#commits.markFailed()
    else this.#copyRest()
  }

  /** Copies the whole log, so that neither its loss nor its damage does any harm. */
  makeWhole(): void {
    const outcome = this.#running ? 'partial' : this.#copyRest()
    this.idleAt = outcome === 'partial' ? performance.now() + IDLE_MS : Number.POSITIVE_INFINITY
    if (outcome !== 'whole') return
    this.#pages = 0
    this.#queue.countFlushes(FLUSHES_PER_CHECKPOINT)
  }

  /** A checkpoint stays partial while a reader, such as a backup tool, uses an older state. */
  #copyRest(): 'whole' | 'partial' | 'failed' {
    try {
      this.#files.check()
      this.#commits.repair()
      // This stamp also gives the checkpoint something to copy, without which it would leave the mark. A repetition
      // sets none, or a lasting reader would make the log of an idle store grow.
      if (this.#writes === 'new') {
        stamp(this.#db)
        this.#writes = 'stamped'
      }
      const copy = () => this.#db.prepare('PRAGMA wal_checkpoint(PASSIVE)').get()!
      const { busy, log, checkpointed } = withoutRestart(this.#settings.path, copy)
      if (busy === 0 && checkpointed === log) {
        // This stamp starts the log anew, for which SQLite flushes the log's header. Otherwise SQLite could, after a
        // crash, lay the readable part of a damaged log over the newer pages.
        stamp(this.#db)
        return 'whole'
      }
      // The copied pages may have grown the file over its mark.
      this.#flushAndMark()
      return 'partial'
    } catch (error) {
      if (isBusy(error)) return 'partial'
      this.#commits.markFailed()
      return 'failed'
    }
  }

  /** To be called before the database is closed, which makes the last checkpoint. */
  stop(): void {
    if (this.#running && this.#queue.waitForCheckpoint(STOP_MS) !== Checkpoint.Made) this.#commits.markFailed()
    void this.#helper?.terminate()
    this.#helper = null
    try {
      this.#commits.repair()
      if (this.#writes !== 'none') stamp(this.#db)
    } catch {
      // The log stays and is read when the database is opened again.
    }
  }
}
