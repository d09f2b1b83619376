// The context of a fragment's log: its position, its store, and the state machine that its records drive.

import type { Storage, StorageError } from '../storage/common/port.ts'
import type { Journal } from './journal.ts'
import type { Keys } from './keys.ts'
import { type LogEnd, NO_RECORDS } from './log-end.ts'
import type { Header, Record } from './record.ts'
import type { Rule } from './rules.ts'
import type { SlotOptions } from './slot.ts'

/**
 * Maximum number of records in one read. Together with the anchor and a manifest, this is the number of keys that etcd
 * reads at once.
 */
export const MAX_BATCH = 30
/**
 * Appends that any leader may have in flight. No record contains this number, so it must stay the same in every
 * version.
 */
export const WINDOW = 2

/** The state that the records produce. */
export interface Machine {
  /**
   * Applies a record (Lead, Data or Barrier). Called once for each record, in order, for records of other nodes and
   * during replay.
   */
  apply(record: Record): void
  /** Applies several records at once. The states between them are never visible, so this may take shortcuts. */
  applyAll?(records: readonly Record[]): void
  /** Begins to replace the whole state by the snapshot that was taken after this record. */
  load(after: Pick<Header, 'index' | 'term'>): SnapshotLoader
}

/**
 * Receives the chunks of a snapshot in order. Without a call of `end`, the snapshot is incomplete: another one begins,
 * or reading stops.
 */
export interface SnapshotLoader {
  take(chunk: Buffer): void
  end(): void
}

export interface Position {
  /** Every record up to this index was given to the machine, or is covered by the loaded snapshot. */
  index: number
  /** The record at `index`; null if a snapshot was loaded in its place, or there is none. */
  last: Header | null
  /** Highest known term. */
  term: number
  /** The first records of the newest terms, as far as they are known: see terms.ts. */
  terms: readonly Header[]
  /**
   * The end of the log before the last snapshot was loaded. If loading fails, only this tells which records the store
   * had.
   */
  dropped: LogEnd
  /** Number of the newest known manifest in the chain. */
  manifest: number
  /** Index of the newest known snapshot. */
  snapshot: number
  /**
   * Records since the last barrier, and the size of their effects. They decide when the next snapshot is due, whichever
   * node leads.
   */
  records: number
  bytes: number
  /**
   * Number of records in the next read. It is reduced after a failed read, which may have been too large for its
   * timeout.
   */
  batch: number
  /** The log is trimmed up to this index: only lead records remain there. */
  trimmed: number
  /**
   * Indexes of the lead records after `trimmed`. These records stay forever, so that an outdated leader meets the
   * record of the next one.
   */
  leads: number[]
  /** Number of chunks of the newest known snapshot. */
  chunks: number
  /** Index of the base of that snapshot; 0 if it is a full one. */
  base: number
  /**
   * The indexes of snapshots that have served as the base of a delta, and may still have chunks, however old they are.
   */
  bases: readonly number[]
  /** The index of the snapshot from which this replica started. The replica has read every record after it. */
  from: number
  /**
   * Indexes of the barriers since then. A snapshot was begun after each of them, and may have left chunks with or
   * without a manifest.
   */
  barriers: number[]
  /**
   * The number of chunks that the last sweep deleted, by snapshot index. A process that was frozen meanwhile may have
   * written more of them.
   */
  deleted: ReadonlyMap<number, number>
  /** No chunks are left of snapshots before this index, except `bases`; null: not looked up yet. */
  swept: number | null
  /** The newest manifest was retried, and no append has checked its snapshot since: see late-writes.ts. */
  hasRetriedManifest: boolean
  /** The stored form of the newest known manifest. */
  manifestBytes: Buffer | null
  /** The store cannot give a new replica this state any more, until a leader takes a full snapshot. */
  needsRepair: boolean
}

/** What every log needs, also those without leaders and snapshots. */
export interface LogAccess extends SlotOptions {
  readonly keys: Keys
  readonly storage: Pick<Storage, 'profile'>
  /** Called when the store has certainly lost a value that it had confirmed: see anchor.ts. */
  readonly onLoss?: ((error: StorageError) => void) | undefined
  /** Remembers what the store has confirmed, and is told when the store seems to lack some of that. */
  readonly journal?: Journal | undefined
  readonly position?: Pick<Position, 'manifest' | 'snapshot' | 'index' | 'needsRepair'>
}

export interface LogContext extends LogAccess {
  readonly node: string
  /** Identifies this process. The number is chosen at random at each start. */
  readonly writer: bigint
  /** Maximum number of appends that any leader has in flight. A new leader seals one index fewer than this. */
  readonly window: number
  /** Maximum number of appends that this leader has in flight, at most the window. */
  readonly inflight: number
  /**
   * Chunks of a snapshot that the store reads while an earlier one is loaded; default 1. On a slow network, several
   * could all time out.
   */
  readonly readAhead?: number
  readonly machine: Machine
  readonly position: Position
  /** Receives every confirmed record of this leader, in order, so that followers need not read it from the store. */
  confirmed?(bytes: Buffer): void
  /**
   * Called between two reads with the progress so far, and with the total in `of` if that is known. The next read waits
   * for the promise.
   */
  progress?(part: 'snapshot' | 'log', done: number, of: number | null): Promise<void>
  /** Only for tests: the rule to break. */
  readonly without?: Rule | undefined
}

/** The position before the first record. */
export function startPosition(): Position {
  return {
    index: 0,
    last: null,
    term: 0,
    terms: [],
    manifest: 0,
    snapshot: 0,
    records: 0,
    bytes: 0,
    trimmed: 0,
    leads: [],
    batch: MAX_BATCH,
    chunks: 0,
    base: 0,
    bases: [],
    from: 0,
    barriers: [],
    deleted: new Map(),
    swept: null,
    dropped: NO_RECORDS,
    hasRetriedManifest: false,
    manifestBytes: null,
    needsRepair: false
  }
}

/** A copy for a new view of the log, which continues independently. */
export function copyPosition(position: Position): Position {
  return { ...position, leads: [...position.leads], barriers: [...position.barriers] }
}
