// Writes the log with a limit on memory: if its reader stalls, unread lines wait in memory, and lines beyond the limit
// are lost.
import type { Writable } from 'node:stream'
import { safeJson } from '../../tc-core/base/one-line.ts'

/** Maximum size of lines that wait for the reader (bytes). */
export const MAX_WAITING_BYTES = 4 * 1024 * 1024
export const WARN = 40

/**
 * Node.js writes to terminals and pipes synchronously, so a terminal stopped by Ctrl-S would stop the whole process.
 * There is no public way to change that.
 */
export function withoutBlocking(stream: Writable): Writable {
  const { _handle: handle } = stream as { _handle?: { setBlocking?(on: boolean): void } }
  handle?.setBlocking?.(false)
  return stream
}

/** Wraps `stream` with the limit. Before the next line that fits, a warning reports how many lines were lost. */
export function logTo(stream: Writable): { write(line: string): void } {
  withoutBlocking(stream)
  let lost = 0
  return {
    write(line) {
      if (stream.writableLength > MAX_WAITING_BYTES) return void lost++
      if (lost > 0) {
        stream.write(
          `${JSON.stringify({ level: WARN, time: Date.now(), lost, msg: 'log lines were lost, because the reader of stderr is too slow' })}\n`
        )
        lost = 0
      }
      stream.write(safeJson(line))
    }
  }
}
