// Cursors, streams and COPY of `pg`. Their libraries expect neither to wait for a turn, nor that a rollback closes
// their connection. A reader that hangs in either case would never release that connection.
import { assertBorrowed } from '../../../tc-core/base/borrowed.ts'
import { unsupportedVersion } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'

/** What we use of pg-cursor, pg-query-stream and pg-copy-streams. Each has only some of it. */
export interface Stream {
  handleError?(error: unknown, connection: unknown): void
  on?(event: string, listener: () => void): unknown
  readonly destroyed?: boolean
  destroy?(): unknown
  close?(...args: unknown[]): unknown
  /** The cursor inside a stream of pg-query-stream. */
  readonly cursor?: Cursor
}

interface Cursor {
  readonly state?: string
  /** The callback of the running read. It stays after that read has failed. */
  _cb?: ((error: unknown) => void) | null
  readonly _error?: unknown
  listenerCount(event: string): number
  emit(event: string, error: unknown): unknown
}

/**
 * Submits the stream when its turn has come.
 * @param inTurn calls `start` unless it refuses the stream, and rejects if the stream does not end well
 */
export function queueStream(
  stream: Stream,
  connection: unknown,
  transaction: ManagedTransaction | undefined,
  inTurn: (start: () => void) => Promise<unknown>,
  submit: () => unknown
): void {
  const isUnwanted = watchEarlyEnd(stream)
  reportLateError(stream)
  let isStarted = false
  const start = () => {
    isStarted = true
    if (!isUnwanted()) submit()
  }
  inTurn(start).catch((error) => {
    // A refused stream may be a write, so it must not go unnoticed while its transaction can still commit.
    if (isStarted || transaction?.isRollbackOnly || transaction?.outcome === 'rolledBack') endAtError(stream)
    // Once the driver has the stream, it reports the errors itself.
    if (!isStarted) stream.handleError?.(error, connection)
  })
}

const isCopyFrom = (stream: Stream): boolean => 'writableEnded' in stream

/**
 * Returns a function that tells whether the reader has left while the stream was queued. Such a stream must not start,
 * because its cursor would never be closed.
 */
function watchEarlyEnd(stream: Stream): () => boolean {
  const { close } = stream
  let isClosed = false
  if (close)
    stream.close = (...args) => {
      isClosed = true
      return close.apply(stream, args)
    }
  // A COPY whose source has failed ends only when the database has heard of that.
  return () => isClosed || (stream.destroyed === true && !isCopyFrom(stream))
}

/** A cursor ignores errors once it has its last row, but completes that read only when the database is ready again. */
function reportLateError(stream: Stream): void {
  const { handleError, cursor = stream as Cursor } = stream
  // A cursor cannot be seen before its first use. Streams of COPY have no state.
  if (cursor.state === 'initialized') assertBorrowed('pg-cursor', cursor, ['_cb'], unsupportedVersion)
  stream.handleError = (error, connection) => {
    const { state, _cb: endRead, _error: earlier } = cursor
    if (state !== 'done' || !endRead || earlier) return handleError?.call(stream, error, connection)
    cursor._cb = null
    endRead(error)
    if (cursor.listenerCount('error') > 0) cursor.emit('error', error)
  }
}

/**
 * A rollback must not crash a program that only pipes the stream, so this listens for its error. COPY TO only emits
 * that error and stays open, so a reader that comes later would wait for ever.
 */
function endAtError(stream: Stream): void {
  stream.on?.('error', () => isCopyFrom(stream) || stream.destroy?.())
}
