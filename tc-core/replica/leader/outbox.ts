// The leader's outbox: collects the effects of many steps into one record (group commit), and holds back their replies,
// RM calls and messages until it is safe to send them.
//
// A step changes the state in memory at once, but its record may never reach the log: the store may fail, or another
// node may have taken the lead. So output must not leave before the log has what it reports. Even a step that changed
// nothing has to wait, because a deposed leader would answer from an outdated state.
//
// A record is *open* while it takes effects, *closed* when it is full or about to be appended, *sent* when `next` has
// handed it to the leader, and at last *confirmed*. Records are confirmed in order, and the leader then releases the
// output that is attached to them. The core gives each output a release (core/model/release.ts), which decides where it
// waits:
//
//   release      is attached to                                           if there is no such record
//   now          nothing                                                  leaves at once
//   logged       the newest record that is awaited, closed or sent        leaves at once
//   confirmed    the newest record that is not sent yet                   waits with the reads
//   eventually   the same, but does not make the open record awaited      waits with the reads
//
// `confirmed` output never joins a record that was already sent: only an append that begins after the step proves that
// this node still led at the step. The *reads* join the next record that opens. If the log is idle, the leader proves
// its lead for them separately (leadership-proof.ts).
//
// An awaited record is appended as soon as possible, any other one a little later (`MAX_IDLE_MS` in leader.ts). A large
// step may span several records, and its output waits for the last. If the leader stops, all held output is dropped,
// and its requests are refused as `lost`.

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
  /** Closed records that wait to be appended, oldest first. They always count as awaited. */
  readonly #closed: Batch[] = []
  readonly #log: Pick<LogContext, 'without'>
  readonly #recordBytes: number
  /** The encoded effects of the open record. */
  #effects = new Writer(64 * 1024)
  /** The output that waits for the open record. Invariant: between steps, null exactly if `#effects` is empty. */
  #open: Parcel | null = null
  /** A client waits for `#open`, so it should be appended at once. Invariant: false while `#open` is null. */
  #isOpenAwaited = false
  /** Invariant: the sum of the payloads in `#closed`. */
  #closedBytes = 0
  /**
   * The newest record that was sent to the store; null once it is confirmed. Only `logged` output may still join it.
   */
  #sent: Batch | null = null
  /**
   * The output of steps that changed nothing. It needs no record, only proof that this node still leads. Invariant:
   * null while any effects wait to be appended.
   */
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

  /** Whether a record should be appended at once, because a client waits for it or because it is closed. */
  get isAwaited(): boolean {
    return this.#isOpenAwaited || this.#closed.length > 0
  }

  /** Arrival of the open record's oldest effects (ms) if that record is not awaited; otherwise Infinity. */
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

  /**
   * Adds effects to the open record. It is closed before an effect that would make it too large, at the last place
   * where it may be split.
   */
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

  /** The record that `logged` output waits for: the open one if it is awaited, otherwise the newest unconfirmed one. */
  get #newestAwaited(): Parcel | null {
    return this.#isOpenAwaited ? this.#open : (this.#closed.at(-1) ?? this.#sent)
  }

  /**
   * Opens a record. It also proves the leadership for the reads that are waiting, because it is appended after they
   * arrived.
   */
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

  /** Waits for the log like a read, but without any output. This makes the leader append a record or prove its lead. */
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
