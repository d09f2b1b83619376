// Writes ended transactions to the history, some seconds after they were collected, or as soon as they fill a segment.
// It writes only transactions whose end is in the log, so that another leader cannot end them differently. It never
// blocks requests: if the store fails, transactions wait in memory, and the oldest ones are forgotten.

import { SeataError } from '../base/errors.ts'
import { Retention } from '../base/retention.ts'
import type { Clock } from '../base/runtime.ts'
import { detailOf } from '../core/inspect/detail.ts'
import type { LeaderView } from '../core/inspect/leader-view.ts'
import type { TransactionDetail } from '../operator/operator.ts'
import { type CatalogLimits, dueMerge, KINDS, type Kind, ORDINARY, type Row, withSegment } from './catalog.ts'
import type { Ended, EndedList } from './ended.ts'
import { lineOf } from './lines.ts'
import { withOmissions } from './omissions.ts'
import { timesOf } from './search.ts'
import { linesIn } from './segment.ts'
import type { Segments } from './segments.ts'
import type { HistorySettings } from './settings.ts'

/**
 * The memory of the sessions that go into one segment (bytes). In the store they take a tenth or less. This is more
 * than the recorder collects for one write, because the number of segments in the catalog is limited.
 */
const SEGMENT_BYTES = 6 * 1024 * 1024
/** A larger segment is divided, because some stores take no larger values, and because a search unpacks all of it. */
const MAX_SEGMENT_BYTES = 1024 * 1024
const MAX_UNPACKED_BYTES = 8 * 1024 * 1024
/** The sessions, and the characters, that are described without a pause: less than a millisecond. */
const SLICE = 32
const SLICE_CHARACTERS = 64 * 1024

const NEW_ROW = { level: 0, isTight: true, notesOmissions: true }

type Extent = Pick<Row, 'count' | 'from' | 'to' | 'lag' | 'hasShortened'>

/** A part of a segment: one line for each ended transaction. */
interface Piece extends Extent {
  readonly text: Buffer
}

export interface WriterOptions {
  readonly segments: Segments
  readonly ended: EndedList
  readonly led: LeaderView
  readonly settings: HistorySettings
  readonly clock: Clock
  /** Something could not be written, and is missing now. */
  lost(count: number, reason: string): void
}

export class Writer {
  readonly #options: WriterOptions

  constructor(options: WriterOptions) {
    this.#options = options
  }

  /** Writes everything that ended up to this record of the log. Rejects with Abandoned when this leader has ended. */
  async write(upTo: number): Promise<void> {
    const { segments, ended, lost } = this.#options
    for (let some = ended.next(upTo, SEGMENT_BYTES); some.length > 0; some = ended.next(upTo, SEGMENT_BYTES)) {
      try {
        await this.#add(some)
        ended.written(segments.catalog.upTo)
      } catch (error) {
        if (!(error instanceof SeataError)) throw error
        // The store will never accept this segment.
        lost(some.length, error.message)
        for (const { kind, session } of some) ended.omissions.add(kind, session.beginTime)
        ended.written(some.at(-1)!.index)
      }
    }
    if (ended.size === 0 && !ended.omissions.isEmpty) await this.#noteOmissions()
    for (let rows = dueMerge(segments.catalog); rows; rows = dueMerge(segments.catalog))
      if (!(await this.#merge(rows))) return
  }

  /** Writes a segment without transactions, for the sake of its catalog. */
  async #noteOmissions(): Promise<void> {
    const { ended, settings } = this.#options
    const { to } = ended.omissions.periods[0]!
    const packed = await settings.packer.pack(Buffer.alloc(0))
    const row = {
      ...NEW_ROW,
      kind: ORDINARY,
      bytes: packed.length,
      unpacked: 0,
      count: 0,
      from: to,
      to,
      lag: 0
    } as const
    await this.#put(packed, row, []).catch((error) => {
      // The store refuses this segment, as it may have refused the transactions. The next write tries again.
      if (!(error instanceof SeataError)) throw error
    })
  }

  /**
   * Writes a segment for each kind, or several if one would be too large. Stops if another leader wrote first, because
   * the new catalog then decides what is still missing.
   */
  async #add(some: readonly Ended[]): Promise<void> {
    const parts: { kind: Kind; pieces: Piece[] }[] = []
    for (const kind of KINDS) {
      const own = some.filter((one) => one.kind === kind)
      if (own.length > 0) parts.push({ kind, pieces: await this.#piecesOf(own) })
    }
    for (let part = parts.pop(); part; part = parts.pop()) {
      const { kind, pieces } = part
      const text = Buffer.concat(pieces.map((piece) => piece.text))
      const isLong = text.length > MAX_UNPACKED_BYTES && pieces.length > 1
      const packed = isLong ? null : await this.#options.settings.packer.pack(text)
      if (!packed || (packed.length > MAX_SEGMENT_BYTES && pieces.length > 1)) {
        const half = pieces.length >> 1
        parts.push({ kind, pieces: pieces.slice(half) }, { kind, pieces: pieces.slice(0, half) })
        continue
      }
      const row = { ...NEW_ROW, kind, bytes: packed.length, unpacked: text.length, ...extent(pieces) }
      // Only with the last part is everything up to that record in the history. If this leader dies before, the next
      // one writes all parts again.
      const upTo = parts.length === 0 ? some.at(-1)!.index : 0
      if (!(await this.#put(packed, row, [], upTo))) return
    }
  }

  async #put(packed: Buffer, row: Omit<Row, 'n'>, replaced: readonly Row[], upTo = 0): Promise<boolean> {
    const limits = this.#limits()
    const { segments, ended } = this.#options
    const { periods } = ended.omissions
    const isWritten = await segments.add(packed, (catalog, n) => {
      const next = withSegment(catalog, { ...row, n }, replaced, limits)
      return { ...withOmissions(next, periods, limits.since), upTo: Math.max(upTo, next.upTo) }
    })
    if (isWritten) ended.omissions.noted(periods)
    return isWritten
  }

  #limits(): CatalogLimits {
    const { settings, clock } = this.#options
    return { bytes: settings.bytes, since: Retention.of(clock).since(settings.ms), now: clock.now() }
  }

  /** The lines of the transactions, a few at a time. */
  async #piecesOf(some: readonly Ended[]): Promise<Piece[]> {
    const pieces: Piece[] = []
    let text = ''
    let first = 0
    let hasShortened = false
    let lastEnd = 0
    for (const [i, one] of some.entries()) {
      const detail = await this.describe(one)
      text += `${lineOf(detail, () => (hasShortened = true))}\n`
      lastEnd = Math.max(lastEnd, detail.ended ?? 0)
      const isLast = i === some.length - 1
      if (!isLast && i - first < SLICE && text.length < SLICE_CHARACTERS) continue
      const times = some.slice(first, i + 1).flatMap(({ session }) => timesOf(session))
      const [from, to] = [Math.min(...times), Math.max(...times)]
      const lag = Math.max(0, lastEnd - to)
      pieces.push({ text: Buffer.from(text), count: i + 1 - first, from, to, lag, hasShortened })
      text = ''
      first = i + 1
      await this.#pause()
    }
    return pieces
  }

  async describe({ session, end }: Ended): Promise<TransactionDetail> {
    const slices = detailOf(this.#options.led, session, end)
    for (;;) {
      const { done, value } = slices.next()
      if (done) return value
      await this.#pause()
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#options.clock.defer(resolve))
  }

  /** False: a segment cannot be read yet, and the next write tries again. */
  async #merge(rows: readonly Row[]): Promise<boolean> {
    const { segments, settings, ended, lost } = this.#options
    const { packer } = settings
    const values = await segments.read(rows.map(({ n }) => n))
    for (const [i, { n }] of rows.entries()) if (!values[i] && !(await segments.isGone(n))) return false
    const parts = await Promise.all(values.map((value) => linesIn(value, packer)))
    for (const { kind, count, from, to } of rows.filter((_, i) => !parts[i])) {
      lost(count, 'a segment is gone or damaged')
      for (const begun of [from, to]) ended.omissions.add(kind, begun)
    }
    const text = Buffer.concat(parts.filter((lines) => lines !== null))
    const packed = await packer.pack(text)
    const row = { ...rows[0]!, level: rows[0]!.level + 1, bytes: packed.length, unpacked: text.length, ...extent(rows) }
    const notesOmissions = rows.every((one) => one.notesOmissions)
    await this.#put(packed, { ...row, notesOmissions, isTight: rows.every(({ isTight }) => isTight) }, rows)
    return true
  }
}

function extent(parts: readonly Extent[]): Extent {
  const to = Math.max(...parts.map(({ to }) => to))
  const ends = parts.flatMap((part) => (part.lag === undefined ? [] : part.to + part.lag))
  return {
    count: parts.reduce((sum, { count }) => sum + count, 0),
    from: Math.min(...parts.map(({ from }) => from)),
    to,
    lag: ends.length === parts.length ? Math.max(...ends) - to : undefined,
    ...(parts.some(({ hasShortened }) => hasShortened) && { hasShortened: true })
  }
}
