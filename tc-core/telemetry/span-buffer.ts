// The recent spans of this process, for the console. They are kept outside the heap, in blocks that are used again, so
// the garbage collector never sees them. A full buffer thins out old traces by a rule that all processes share, and
// spares slow and failed ones.
import type { Span, SpanSink } from './span.ts'
import { type Base, lineOf, type RecordedSpan, spanIn } from './span-lines.ts'
import { SpanName } from './span-names.ts'
import { durationOf, isFailure, MAX_NAME, newHead, noteSpan, RANKS, type TraceHead } from './trace-head.ts'

/**
 * The size limit for blocks and heads together. Blocks that were used once stay in memory, so the worst case is below
 * twice as much.
 */
export const BUFFER_BYTES = 12 * 2 ** 20
const MAX_TRACES = 4_000
const BLOCK = 512
/** The heap memory of a trace, without its texts. */
const HEAD_BYTES = 700
/**
 * Shares of the buffer: for one trace, for the slow ones and again for the failed ones, and what is left after
 * thinning.
 */
const ONE_TRACE = 1 / 8
const SPARED = 1 / 4
const LEFT = 0.85
/** A slow trace of this age counts like a new one of half its duration (ms). */
const FADE_MS = 600_000

interface Part extends Base {
  readonly head: TraceHead
  readonly blocks: number[]
  /** The bytes of the trace's lines. */
  length: number
  /** How much the trace counts towards the limit. */
  bytes: number
}

export class SpanBuffer implements SpanSink {
  readonly #max: number
  readonly #parts = new Map<string, Part>()
  #memory: Buffer | null = null
  readonly #free: number[] = []
  #blocks = 0
  bytes = 0

  constructor(max = BUFFER_BYTES) {
    this.#max = max
  }

  get heads(): TraceHead[] {
    return Array.from(this.#parts.values(), ({ head }) => head)
  }

  spansOf(xid: string): RecordedSpan[] {
    const part = this.#parts.get(xid)
    if (!part) return []
    const blocks = part.blocks.map((block) => this.#memory!.subarray(block * BLOCK, (block + 1) * BLOCK))
    const lines = Buffer.concat(blocks, part.length).toString().split('\n').slice(0, -1)
    return lines.map((line) => spanIn(line, part))
  }

  add(span: Span, end: number): void {
    // A begin that failed has no XID.
    const xid = span.xid || span.context.traceId
    if (xid.length > MAX_NAME) return
    let part = this.#parts.get(xid)
    if (!part) {
      const { start: since, context } = span
      part = { head: newHead(xid, since), traceId: context.traceId, since, blocks: [], length: 0, bytes: 0 }
      this.#parts.set(xid, part)
    }
    const { head } = part
    noteSpan(head, span, end)
    const fits = part.length < this.#max * ONE_TRACE || span.name === SpanName.Transaction
    if (fits && this.#write(part, Buffer.from(`${lineOf(span, end, part)}\n`))) head.spans++
    else head.dropped++
    let texts = xid.length + head.name.length
    for (const application of head.applications) texts += application.length + 16
    const labels = part.head.labels ? JSON.stringify(part.head.labels).length : 0
    const bytes = HEAD_BYTES + 2 * (texts + labels) + part.blocks.length * (BLOCK + 16)
    this.bytes += bytes - part.bytes
    part.bytes = bytes
    if (this.bytes > this.#max || this.#parts.size > MAX_TRACES) this.#thin(end)
  }

  /** Returns false if the buffer has no space for the line. */
  #write(part: Part, line: Buffer): boolean {
    // The system provides the buffer's pages only when they are written.
    const memory = (this.#memory ??= Buffer.allocUnsafeSlow(this.#max))
    if ((this.#blocks - this.#free.length + 1) * BLOCK + line.length > memory.length) return false
    for (let from = 0; from < line.length;) {
      const used = part.length % BLOCK
      if (used === 0) part.blocks.push(this.#free.pop() ?? this.#blocks++)
      const copied = line.copy(memory, part.blocks.at(-1)! * BLOCK + used, from, from + BLOCK - used)
      from += copied
      part.length += copied
    }
    return true
  }

  #thin(now: number): void {
    const all = Array.from(this.#parts.values(), (part) => {
      const age = Math.max(1, Math.abs(now - part.head.last))
      return { part, horizon: (age * part.head.rank) / RANKS, slowness: durationOf(part.head) / (age + FADE_MS) }
    })
    const slow = this.#spared(all.sort((a, b) => b.slowness - a.slowness))
    all.sort((a, b) => a.horizon - b.horizon)
    const failed = this.#spared(all.filter(({ part: { head } }) => head.hasErrors || isFailure(head.status)))
    while (this.bytes > this.#max * LEFT || this.#parts.size > MAX_TRACES * LEFT) {
      const { part } = all.pop()!
      if (slow.has(part) || failed.has(part)) continue
      this.#parts.delete(part.head.xid)
      this.bytes -= part.bytes
      for (const block of part.blocks) this.#free.push(block)
    }
  }

  /** The first traces of the list, as many as fit into the share SPARED. */
  #spared(sorted: readonly { readonly part: Part }[]): Set<Part> {
    const spared = new Set<Part>()
    let room = this.#max * SPARED
    for (const { part } of sorted) {
      if (part.bytes > room) continue
      room -= part.bytes
      if (spared.add(part).size >= MAX_TRACES * SPARED) break
    }
    return spared
  }
}
