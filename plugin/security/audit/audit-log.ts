// The audit log: lines of JSON in a file, or on the standard output. A failure never holds up the work: lines wait in
// memory while they cannot be written, and are counted when they are lost.

import { hostname } from 'node:os'
import type { Audit, AuditRecord } from '../../../tc-core/base/audit.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { withDeadline } from '../../../tc-core/base/timing.ts'
import { lineOf, shortened } from './line.ts'
import { Refusals, TOGETHER_MS } from './refusals.ts'
import { FileSink, type Sink, StreamSink } from './sinks.ts'

/** The most characters that may wait to be written. Further lines are lost. */
export const MAX_WAITING = 8 * 1024 * 1024
/** The most lines in one write. An action on many transactions has thousands. */
const MAX_TOGETHER = 1_000
/** Pause before a line is written again that could not be written (ms). */
const RETRY_MS = 1_000
/** How long a stop waits for the remaining lines to be written (ms). */
const CLOSE_MS = 5_000

export interface AuditLogOptions {
  /** The name of this process. */
  readonly process: string
  readonly sink: Sink
  readonly logger: Logger
  readonly retryMs?: number
  readonly closeMs?: number
  readonly maxWaiting?: number
}

/** The state of the audit log, as `/health/detail` shows it. */
export interface AuditHealth {
  /** Why nothing can be written; null if it works. */
  readonly trouble: string | null
  /** Lines that are not written yet. */
  readonly waiting: number
  /** Lines that were never written, since the start. */
  readonly lost: number
}

export class AuditLog implements Audit {
  readonly #options: AuditLogOptions
  readonly #refusals = new Refusals()
  readonly #minute: NodeJS.Timeout
  #lines: string[] = []
  /** Characters in `#lines`. */
  #size = 0
  #writing: Promise<void> | null = null
  #trouble: string | null = null
  #lost = 0
  /** The lost lines that the audit log itself has not reported yet. */
  #unreportedLost = 0
  #isClosing = false
  #wake: () => void = () => {}

  constructor(options: AuditLogOptions) {
    this.#options = options
    this.#minute = setInterval(() => this.#writeRefusals(), TOGETHER_MS).unref()
  }

  get health(): AuditHealth {
    return { trouble: this.#trouble, waiting: this.#lines.length, lost: this.#lost }
  }

  record(what: AuditRecord): void {
    const short = shortened(what)
    if (what.result !== 'refused' || !this.#refusals.holds(short)) this.#add(short)
  }

  #writeRefusals(): void {
    for (const { what, times } of this.#refusals.take()) this.#add(what, times)
  }

  #add(what: AuditRecord, times = 1): void {
    const { process, logger, maxWaiting = MAX_WAITING } = this.#options
    if (this.#size >= maxWaiting) {
      if (this.#unreportedLost === 0) logger.error({}, 'lines of the audit log are lost: too many wait to be written')
      this.#lost++
      this.#unreportedLost++
      return
    }
    const line = lineOf(what, process, Date.now(), times)
    this.#lines.push(line)
    this.#size += line.length
    this.#writing ??= this.#write()
  }

  async #write(): Promise<void> {
    // Return to the caller first, so that `record` never does the work of a write.
    await null
    while (this.#lines.length > 0) {
      let written: number
      try {
        written = await this.#options.sink.write(this.#lines.slice(0, MAX_TOGETHER))
      } catch (error) {
        this.#fails((error as Error).message)
        if (this.#isClosing) break
        await this.#pause()
        continue
      }
      for (const { length } of this.#lines.splice(0, written)) this.#size -= length
      this.#works()
    }
    // Reset this in the same tick as the last check, so that the next line starts a new round.
    this.#writing = null
  }

  #fails(trouble: string): void {
    if (this.#trouble === null)
      this.#options.logger.error(
        { trouble },
        'the audit log cannot be written: its lines wait in memory, as long as there is room'
      )
    this.#trouble = trouble
  }

  #works(): void {
    if (this.#trouble !== null) this.#options.logger.info({ lost: this.#lost }, 'the audit log can be written again')
    this.#trouble = null
    if (this.#unreportedLost === 0 || this.#lines.length > 0) return
    const reason = `${this.#unreportedLost} lines were lost, because they could not be written in time`
    this.#unreportedLost = 0
    this.#add({ result: 'failed', action: 'audit', subject: '', who: '', from: '', reason })
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#options.retryMs ?? RETRY_MS).unref()
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /** Writes the remaining lines, if that is possible. */
  async close(): Promise<void> {
    clearInterval(this.#minute)
    this.#writeRefusals()
    this.#isClosing = true
    this.#wake()
    if (this.#writing) await withDeadline(systemRuntime, this.#options.closeMs ?? CLOSE_MS, this.#writing)
    const lost = this.#lost + this.#lines.length
    if (lost > 0) this.#options.logger.error({ lost }, 'lines of the audit log are lost')
  }
}

/** @param auditLog the path of a file, or `-` */
export function openAuditLog({ auditLog, name }: { auditLog: string; name: string }, logger: Logger): AuditLog {
  const sink = auditLog === '-' ? new StreamSink(process.stdout) : new FileSink(auditLog)
  return new AuditLog({ process: name || hostname(), sink, logger })
}
