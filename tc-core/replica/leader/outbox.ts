// Collects effects into records (group commit), and holds back replies and calls until their record is confirmed.

import { Writer } from '../../base/bytes.ts'
import { invariant } from '../../base/invariant.ts'
import { MAX_RECORD_BYTES } from '../../base/limits.ts'
import { canSplitBetween, type Effect, writeEffect } from '../../core/model/effects.ts'
import type { Release } from '../../core/model/release.ts'
import type { Outputs, Reply, Send } from '../../core/step/outputs.ts'
import type { BranchCall } from '../../link/contract.ts'
import type { LogContext } from '../../replication/context.ts'
import { keeps } from '../../replication/rules.ts'
import type { StepTrace } from './tracing.ts'

/** Output that is released together. */
export interface Parcel {
  readonly replies: Reply[]
  readonly calls: BranchCall[]
  readonly sends: Send[]
  /** The traced steps. Without tracing, all parcels share one empty array. */
  steps: StepTrace[]
  /** Arrival of its oldest part (ms). */
  readonly since: number
}

/** The effects of one record, and the output that waits for it. */
export interface Batch extends Parcel {
  readonly payload: Buffer
}

/** Receives the output that need not wait. */
export interface OutputSink {
  reply(reply: Reply): void
  call(call: BranchCall): void
  send(send: Send): void
}

const NO_STEPS: StepTrace[] = []

function parcel(since: number): Parcel {
  return { replies: [], calls: [], sends: [], steps: NO_STEPS, since }
}

export class Outbox {
  /** Full records that wait to be appended. */
  readonly #closed: Batch[] = []
  readonly #log: Pick<LogContext, 'without'>
  readonly #recordBytes: number
  #effects = new Writer(64 * 1024)
  #open: Parcel | null = null
  /** Somebody waits for the open record. */
  #isOpenAwaited = false
  #closedBytes = 0
  /** The newest record that was sent to the store, until it is confirmed. */
  #sent: Batch | null = null
  /** Reads: they wait for no record, only for proof that this node still leads. */
  #reads: Parcel | null = null

  constructor(log: Pick<LogContext, 'without'>, recordBytes = MAX_RECORD_BYTES) {
    this.#recordBytes = recordBytes
    this.#log = log
  }

  /** Bytes of effects that wait to be appended. */
  get bytes(): number {
    return this.#closedBytes + this.#effects.pos
  }

  get hasEffects(): boolean {
    return this.bytes > 0
  }

  /** Whether somebody waits for effects that are not appended yet. */
  get isAwaited(): boolean {
    return this.#isOpenAwaited || this.#closed.length > 0
  }

  /** Arrival of the oldest effects (ms) if nobody waits for them; otherwise Infinity. */
  get idleSince(): number {
    return this.#open && !this.#isOpenAwaited ? this.#open.since : Number.POSITIVE_INFINITY
  }

  get hasReads(): boolean {
    return this.#reads !== null
  }

  /** Accepts the output of a step. What may be released at once goes to `sink`. */
  take(out: Outputs, now: number, sink: OutputSink, steps: readonly StepTrace[] = NO_STEPS): void {
    this.#write(out.effects, now)
    this.#releaseOrHold(out, now, sink)
    if (steps.length > 0) this.#addSteps(out, now, steps)
    invariant(!this.#reads || !this.#open, 'reads join the open record, if there is one')
    if (this.#effects.pos >= this.#recordBytes) this.#close()
  }

  #releaseOrHold(out: Outputs, now: number, sink: OutputSink): void {
    const isOpen = this.#open !== null
    for (const reply of out.replies) {
      if (this.#leavesNow(reply.release, isOpen)) sink.reply(reply)
      else this.#obtainParcel(reply.release, isOpen, now).replies.push(reply)
    }
    for (const { call, release } of out.calls) {
      if (this.#leavesNow(release, isOpen)) sink.call(call)
      else this.#obtainParcel(release, isOpen, now).calls.push(call)
    }
    for (const send of out.sends) {
      // The home that receives this message answers soon, and then a client waits for the open record.
      if (isOpen && send.release === 'now') this.#isOpenAwaited = true
      if (this.#leavesNow(send.release, isOpen)) sink.send(send)
      else this.#obtainParcel(send.release, isOpen, now).sends.push(send)
    }
  }

  /** Adds traced steps to the output that waits. They get spans for the append, or the read, that it waits for. */
  #addSteps(out: Outputs, now: number, steps: readonly StepTrace[]): void {
    const waits = out.effects.length > 0 || out.replies.some(({ release }) => release === 'confirmed')
    if (!waits) return
    const waiting = this.#open ?? this.#obtainParcel('confirmed', false, now)
    if (waiting.steps === NO_STEPS) waiting.steps = [...steps]
    else waiting.steps.push(...steps)
  }

  /** Closes the record before the effect that would make it too large. The output of the step waits for the last of its records. */
  #write(effects: readonly Effect[], now: number): void {
    const w = this.#effects
    let previous: Effect | null = null
    /** The last position at which the record may be split. */
    let end = w.pos
    for (const effect of effects) {
      if (previous === null || canSplitBetween(previous, effect)) end = w.pos
      writeEffect(w, effect)
      if (this.#open === null) this.#begin(now)
      if (w.pos > this.#recordBytes && end > 0) {
        this.#close(end)
        this.#begin(now)
        end = 0
      }
      previous = effect
    }
  }

  #leavesNow(release: Release, isOpen: boolean): boolean {
    if (release === 'now' || !keeps(this.#log, 'reply-after-log')) return true
    if (release === 'logged') return this.#newestAwaited === null
    return !isOpen && this.#closed.length === 0 && !keeps(this.#log, 'prove-reads')
  }

  /** The newest record that somebody waits for. */
  get #newestAwaited(): Parcel | null {
    return this.#isOpenAwaited ? this.#open : (this.#closed.at(-1) ?? this.#sent)
  }

  /** Opens a record. It also proves the leadership for the reads that are waiting, because it is appended after they arrived. */
  #begin(now: number): void {
    this.#isOpenAwaited = this.#reads !== null
    this.#open = this.#reads ?? parcel(now)
    this.#reads = null
  }

  #obtainParcel(release: Release, isOpen: boolean, now: number): Parcel {
    if (release === 'logged') return this.#newestAwaited!
    if (isOpen) {
      if (release === 'confirmed') this.#isOpenAwaited = true
      return this.#open!
    }
    if (this.#closed.length > 0) return this.#closed.at(-1)!
    return (this.#reads ??= parcel(now))
  }

  /** Makes a record of the effects up to `end`. The remaining ones begin the next record. */
  #close(end = this.#effects.pos): void {
    invariant(this.#open, 'effects belong to an open record')
    const { bytes, pos } = this.#effects
    const payload = Buffer.from(bytes.subarray(0, end))
    bytes.copyWithin(0, end, pos)
    this.#effects.pos = pos - end
    this.#closed.push({ ...this.#open, payload })
    this.#closedBytes += payload.length
    this.#open = null
    this.#isOpenAwaited = false
  }

  /** Waits for the log like a read, without any output. */
  awaitLog(now: number): void {
    this.#obtainParcel('confirmed', this.#open !== null, now)
  }

  /** Takes out the next record to append; null when there are no effects. */
  next(): Batch | null {
    if (this.#closed.length === 0 && this.#effects.pos > 0) this.#close()
    const batch = this.#closed.shift()
    if (!batch) return null
    this.#closedBytes -= batch.payload.length
    this.#sent = batch
    return batch
  }

  /** The record that `next` returned is in the log. */
  confirmed(batch: Batch): void {
    if (this.#sent === batch) this.#sent = null
  }

  /** Takes out the reads that wait for proof of the leadership. */
  takeReads(): Parcel | null {
    invariant(!this.hasEffects, 'reads are proven without a record only while no effects wait')
    const reads = this.#reads
    this.#reads = null
    return reads
  }

  /** Takes back reads for which there was no proof. They continue to wait. */
  returnReads(reads: Parcel): void {
    const waiting = this.#obtainParcel('confirmed', this.#effects.pos > 0, reads.since)
    waiting.replies.unshift(...reads.replies)
    waiting.calls.unshift(...reads.calls)
    waiting.sends.unshift(...reads.sends)
    waiting.steps = [...reads.steps, ...waiting.steps]
  }
}
