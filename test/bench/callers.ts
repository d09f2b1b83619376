// The callers of the load program: each runs one transaction after another and checks every answer. In a closed loop the next one
// begins when the last has ended; in an open loop when its time has come, and its latency counts from that time.
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks'
import type { AnyMessage, MessageOf } from '../../tc-core/base/schema.ts'
import {
  BranchStatus,
  BranchType,
  exceptionOrdinal,
  GlobalStatus,
  MessageType,
  ResultCode
} from '../../tc-core/wire/messages/codes.ts'
import * as m from '../../tc-core/wire/messages/index.ts'
import { V2_0_0 } from '../../tc-core/wire/messages/version.ts'
import type { Channel, Outgoing } from './channel.ts'
import { branchFields, Rows, type Workload } from './workloads.ts'

/** A request id is a caller's slot and its sequence, so an answer finds its caller without a table. */
const SLOT_BITS = 17
const SLOTS = 1 << SLOT_BITS
const SEQUENCES = 0x7fff_ffff >>> SLOT_BITS
export const MAX_CALLERS = SLOTS - 1
/** Until a caller goes on that failed, or asks again for rows that another has; Java's RM asks 30 times. */
const RETRY_MS = 10
const LOCK_RETRIES = 30
const TIMEOUT_MS = 60_000
const LOCK_CONFLICT = exceptionOrdinal('LockKeyConflict', V2_0_0)

type Answer =
  | MessageOf<typeof m.GlobalBeginResult>
  | MessageOf<typeof m.BranchRegisterResult>
  | MessageOf<typeof m.GlobalCommitResult>
  | MessageOf<typeof m.GlobalRollbackResult>
type PhaseTwo = MessageOf<typeof m.BranchCommit> | MessageOf<typeof m.BranchRollback>

export interface CallersOptions {
  readonly workload: Workload
  readonly callers: number
  /** Whether RM requests leave in MergedWarps, as Java RMs send them unless told otherwise. */
  readonly merge: boolean
  /** Transactions per second of an open loop; null: a closed loop. */
  readonly rate: number | null
}

class Caller {
  readonly slot: number
  readonly tm: Channel
  readonly rm: Channel
  /** The rows of its transactions are in this table. */
  table: string
  /** Id of the request under way, 0 when idle. */
  waiting = 0
  /** When the transaction began, or should have. */
  startedAt = 0
  xid = ''
  lockKey = ''
  tries = 0
  readonly branches: bigint[] = []
  #sequence = 0

  constructor(slot: number, table: string, tm: Channel, rm: Channel) {
    this.slot = slot
    this.table = table
    this.tm = tm
    this.rm = rm
  }

  nextId(): number {
    this.#sequence = this.#sequence === SEQUENCES ? 1 : this.#sequence + 1
    return (this.waiting = (this.#sequence << SLOT_BITS) | this.slot)
  }
}

/** Of µs. */
const times = (): RecordableHistogram => createHistogram({ lowest: 1, highest: 600_000_000, figures: 3 })
const micros = (since: number) => Math.max(1, Math.round((performance.now() - since) * 1000))

export class Callers {
  /** Of whole transactions that ended in the window. */
  readonly latency = times()
  /** If it is set, each of those latencies is also added here (µs). */
  recent: number[] | null = null
  /** What went wrong, with how often. */
  readonly errors = new Map<string, number>()
  /** Transactions that ended well, inside the window or not. */
  finished = 0
  inFlight = 0
  /** Branches whose transaction was answered Committed and whose BranchCommit did not come yet. */
  owed = 0
  /** Phase-two requests for a branch that had one before. */
  repeated = 0
  /** In the window: registers that met a lock, and transactions given up for it. */
  conflicts = 0
  givenUp = 0
  readonly #options: CallersOptions
  readonly #rows: Rows
  readonly #callers: Caller[] = []
  /** Who has nothing to do, in an open loop. */
  readonly #free: Caller[] = []
  /** Branches without phase two so far: when their transaction was answered Committed, 0 before. */
  readonly #branches = new Map<bigint, number>()
  #stopped = false
  #envelopes = 0
  #windowFrom = Number.POSITIVE_INFINITY
  #windowTo = Number.POSITIVE_INFINITY
  /** When the open loop began, and the number of its next transaction. */
  #since = 0
  #due = 0
  #ticking: NodeJS.Timeout | undefined

  constructor(options: CallersOptions, tms: readonly Channel[], rms: readonly Channel[]) {
    this.#options = options
    this.#rows = new Rows(options.workload)
    for (let i = 0; i < options.callers; i++) {
      this.#callers.push(new Caller(i, this.#rows.table(i), tms[i % tms.length]!, rms[i % rms.length]!))
    }
    for (const channel of [...tms, ...rms]) channel.onMessage = (message, id) => this.#onMessage(channel, message, id)
  }

  start(): void {
    if (this.#options.rate === null) {
      for (const caller of this.#callers) this.#begin(caller, performance.now())
      return
    }
    this.#free.push(...this.#callers)
    this.#since = performance.now()
    this.#ticking = setInterval(() => this.#beginDue(), 1)
  }

  /** What happens from now on counts. */
  measure(): void {
    this.#windowFrom = performance.now()
  }

  measured(): void {
    this.#windowTo = performance.now()
  }

  /** No transaction begins any more. */
  stop(): void {
    this.#stopped = true
    clearInterval(this.#ticking)
  }

  error(text: string): void {
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1)
  }

  get #measuring(): boolean {
    return this.#windowFrom !== Number.POSITIVE_INFINITY && this.#windowTo === Number.POSITIVE_INFINITY
  }

  readonly #envelopeId = (): number => {
    this.#envelopes = this.#envelopes === SEQUENCES ? 1 : this.#envelopes + 1
    return (this.#envelopes << SLOT_BITS) | MAX_CALLERS
  }

  /** All whose time has come: evenly spaced, whether the server is ready for them or not. */
  #beginDue(): void {
    const { rate } = this.#options
    const now = performance.now()
    for (;;) {
      const at = this.#since + (this.#due * 1000) / rate!
      if (at > now || this.#stopped) return
      const caller = this.#free.pop()
      if (!caller) return
      this.#due++
      // The same few callers are free again and again, and would use only their tables.
      caller.table = this.#rows.table(this.#due)
      this.#begin(caller, at)
    }
  }

  /** The caller has nothing more to do for its last transaction. */
  #next(caller: Caller): void {
    caller.waiting = 0
    if (this.#options.rate === null) {
      this.#begin(caller, performance.now())
    } else {
      this.#free.push(caller)
      this.#beginDue()
    }
  }

  #begin(caller: Caller, at: number): void {
    if (this.#stopped) return
    this.inFlight++
    caller.startedAt = at
    caller.branches.length = 0
    this.#ask(caller, { type: m.GlobalBegin.code, timeout: TIMEOUT_MS, transactionName: caller.table })
  }

  /** A request of the TM. */
  #ask(caller: Caller, message: Outgoing): void {
    if (this.#options.workload.mergeTm) caller.tm.merge(message, caller.nextId(), this.#envelopeId)
    else caller.tm.send(message, MessageType.Request, caller.nextId())
  }

  #isSlow({ slot }: Caller): boolean {
    return slot === 0 && this.#options.workload.slowMs !== undefined
  }

  #register(caller: Caller): void {
    const branchType = this.#isSlow(caller) ? BranchType.TCC : this.#options.workload.branchType
    const { xid, lockKey } = caller
    const message = { type: m.BranchRegister.code, xid, lockKey, ...branchFields(branchType) }
    if (this.#options.merge) caller.rm.merge(message, caller.nextId(), this.#envelopeId)
    else caller.rm.send(message, MessageType.Request, caller.nextId())
  }

  /** The next branch, or the end. */
  #goOn(caller: Caller): void {
    const { branches, branchTables } = this.#options.workload
    if (caller.branches.length < branches) {
      caller.lockKey = this.#rows.next(branchTables?.[caller.branches.length] ?? caller.table)
      caller.tries = 0
      this.#register(caller)
    } else {
      this.#ask(caller, { type: m.GlobalCommit.code, xid: caller.xid, extraData: '' })
    }
  }

  #end(caller: Caller): void {
    this.finished++
    this.inFlight--
    if (this.#measuring && !this.#isSlow(caller)) {
      const took = micros(caller.startedAt)
      this.latency.record(took)
      this.recent?.push(took)
    }
    const now = performance.now()
    for (const id of caller.branches) {
      if (!this.#branches.has(id)) continue
      this.#branches.set(id, now)
      this.owed++
    }
    this.#next(caller)
  }

  /** Gives the transaction up; the caller goes on a little later, so that a broken server is not flooded. */
  #fail(caller: Caller, text: string): void {
    this.error(text)
    this.inFlight--
    caller.waiting = 0
    setTimeout(() => this.#next(caller), RETRY_MS)
  }

  #conflict(caller: Caller): void {
    if (this.#measuring) this.conflicts++
    if (++caller.tries <= LOCK_RETRIES) {
      caller.waiting = 0
      setTimeout(() => this.#register(caller), RETRY_MS)
    } else {
      if (this.#measuring) this.givenUp++
      this.#ask(caller, { type: m.GlobalRollback.code, xid: caller.xid, extraData: '' })
    }
  }

  #onMessage(channel: Channel, message: AnyMessage, id: number): void {
    const { type } = message
    if (type === m.BranchCommit.code || type === m.BranchRollback.code) {
      this.#phaseTwo(channel, message as PhaseTwo, id)
    } else if (type !== m.UndoLogDelete.code) {
      const caller = this.#callers[id & MAX_CALLERS]
      if (caller === undefined || caller.waiting !== id || id <= 0)
        this.error(`a message of type ${type} answers nothing`)
      else this.#onAnswer(caller, message as Answer)
    }
  }

  #onAnswer(caller: Caller, answer: Answer): void {
    const { type } = answer
    if (answer.resultCode !== ResultCode.Success) {
      const conflict = type === m.BranchRegisterResult.code && answer.transactionExceptionCode === LOCK_CONFLICT
      if (conflict && this.#options.workload.hot > 0) return this.#conflict(caller)
      const text = String(answer.msg).replace(/\d{5,}/g, '#')
      return this.#fail(caller, `type ${type}, exception ${answer.transactionExceptionCode}: ${text}`)
    }
    switch (type) {
      case m.GlobalBeginResult.code:
        if (answer.xid === '') return this.#fail(caller, 'begin gave no xid')
        caller.xid = answer.xid
        return this.#goOn(caller)
      case m.BranchRegisterResult.code:
        if (this.#branches.has(answer.branchId)) return this.#fail(caller, 'a branch id came twice')
        caller.branches.push(answer.branchId)
        this.#branches.set(answer.branchId, 0)
        return this.#goOn(caller)
      case m.GlobalCommitResult.code:
        if (answer.globalStatus === GlobalStatus.Committed) return this.#end(caller)
        return this.#fail(caller, `commit answered with global status ${answer.globalStatus}`)
      case m.GlobalRollbackResult.code:
        if (answer.globalStatus !== GlobalStatus.Rollbacked)
          return this.#fail(caller, `rollback answered with global status ${answer.globalStatus}`)
        for (const id of caller.branches) this.#branches.delete(id)
        this.inFlight--
        return this.#next(caller)
      default:
        return this.#fail(caller, `an answer of type ${(answer as AnyMessage).type} to a request`)
    }
  }

  #phaseTwo(rm: Channel, request: PhaseTwo, id: number): void {
    const { xid, branchId, type } = request
    const since = this.#branches.get(branchId)
    if (since === undefined) this.repeated++
    else if (since > 0) this.owed--
    this.#branches.delete(branchId)
    const rollback = type === m.BranchRollback.code
    if (rollback && this.#options.workload.hot === 0) this.error('a branch was rolled back')
    const branchStatus = rollback ? BranchStatus.PhaseTwo_Rollbacked : BranchStatus.PhaseTwo_Committed
    const result = { type: type + 1, resultCode: ResultCode.Success, xid, branchId, branchStatus }
    const { slowMs } = this.#options.workload
    if (slowMs && request.branchType === BranchType.TCC)
      setTimeout(() => rm.send(result, MessageType.Response, id), slowMs)
    else rm.send(result, MessageType.Response, id)
  }
}
