// Phase-two calls to RMs: finds the connection that serves a branch, and the call that an answer belongs to.

import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import { SlotMap } from '../../tc-core/base/collections.ts'
import type { Dialect } from '../../tc-core/base/fields.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import { type BranchCall, type CallDone, type CallOutcome, MAX_MESSAGE_BYTES } from '../../tc-core/link/contract.ts'
import { RmSearch } from '../../tc-core/link/rm-search.ts'
import { MessageType, ResultCode } from '../../tc-core/wire/messages/codes.ts'
import {
  BranchCommit,
  BranchCommitResult,
  BranchRollback,
  BranchRollbackResult,
  isBadBody,
  readBody,
  UndoLogDelete,
  writeBody
} from '../../tc-core/wire/messages/index.ts'
import { shownMessage } from '../../tc-core/wire/shown-resource.ts'
import { canRead } from './call-size.ts'
import type { ClientSession } from './client-session.ts'

/**
 * Request ids of the coordinator start here. seata-go keeps its own requests and its answers to ours in one table by
 * id, so our ids must not meet its small ones.
 */
const FIRST_ID = 0x4000_0000
const ID_COUNT = 0x4000_0000
/**
 * How long a call is kept (ms). An RM may need longer than the leader waits, and its result still counts. The caller
 * decides when to give up.
 */
const KEEP_MS = 600_000
/** The index of calls by branch may lack calls of this last interval (ms). */
const INDEX_MS = 100

/** An RM's answer to a phase-two call. */
export type BranchAnswer = MessageOf<typeof BranchCommitResult> | MessageOf<typeof BranchRollbackResult>

/** What is kept of a call. Its application data may be large, and many RMs may never answer. */
type CallKey = Pick<BranchCall, 'kind' | 'xid' | 'branchId'>

interface WaitingCall {
  readonly session: ClientSession
  readonly call: CallKey
  readonly done: CallDone
  readonly until: number
  /** When the call counts as unanswered (ms); Infinity if it already does. */
  dueAt: number
}

interface RmCallsOwner {
  /** For durations (ms). */
  now(): number
  /** An RM answered a call that was not made here. */
  stray(session: ClientSession, answer: BranchAnswer): void
  /** Called once for each call, with its outcome within its timeout. */
  called(call: CallKey, outcome: CallOutcome): void
}

export class RmCalls {
  /** The connections of RMs, and the resources that they serve. */
  readonly rms = new RmSearch<ClientSession>()
  readonly #owner: RmCallsOwner
  readonly #waiting = new SlotMap<number, WaitingCall>()
  /** Ids of calls by branch, built when needed. */
  #byBranch = new Map<string, number>()
  #byBranchUntil = 0
  readonly #scratch = new Writer(1024)
  #lastId: number

  /** @param seed offset of the first id, from 0 to 2^30; it should differ between processes */
  constructor(owner: RmCallsOwner, seed = 0) {
    this.#owner = owner
    this.#lastId = FIRST_ID + seed
  }

  /** Calls that wait for an answer. */
  get size(): number {
    return this.#waiting.size
  }

  /** The connection is closed, so its calls will get no answer. */
  sessionClosed(session: ClientSession): void {
    this.rms.remove(session)
    for (const id of [...session.calls.keys()]) this.#end(id, 'no-answer')
  }

  call(call: BranchCall, done: CallDone): void {
    const session = this.rms.find(call, (rm) => canRead(rm, call))
    if (!session) {
      this.#owner.called(call, 'not-connected')
      return void done('not-connected')
    }
    const id = this.#newId()
    const now = this.#owner.now()
    const until = now + Math.max(call.timeout, KEEP_MS)
    const { kind, xid, branchId, branchType, resourceId, applicationData } = call
    this.#waiting.set(id, { session, call: { kind, xid, branchId }, done, until, dueAt: now + call.timeout })
    session.addCall(id)
    const type = kind === 'commit' ? BranchCommit.code : BranchRollback.code
    this.#send(session, { type, xid, branchId, branchType, resourceId, applicationData }, MessageType.Request, id)
  }

  #send(
    session: ClientSession,
    message: { type: number; [field: string]: unknown },
    messageType: number,
    id: number
  ): void {
    const { dialect, codec } = session
    this.#scratch.pos = 0
    writeBody(this.#scratch, message, dialect)
    session.send({ version: dialect.version, messageType, codec, compressor: 0, id }, this.#scratch.written)
  }

  #newId(): number {
    do this.#lastId = FIRST_ID + ((this.#lastId + 1 - FIRST_ID) % ID_COUNT)
    while (this.#waiting.has(this.#lastId))
    return this.#lastId
  }

  /**
   * Handles an RM's answer. The id alone does not identify the call: Java's RM answers over whatever connection it has
   * by then, and other processes use the same ids. Apart from the branch, only the branch status counts. No client can
   * answer for another application.
   */
  answered(session: ClientSession, id: number, bytes: Buffer, start: number, end: number, dialect: Dialect): void {
    const answer = readAnswer(bytes, start, end, dialect)
    if (!answer) return this.lost(session, id)
    const waiting = this.#waiting.get(id)
    if (waiting && isAnswerTo(waiting, answer, session) && this.#answered(id, answer)) return
    const other = this.#idOf(answer)
    const called = other === undefined ? undefined : this.#waiting.get(other)
    if (called && !isOfSameApplication(called.session, session)) return
    if (other === undefined || !this.#answered(other, answer)) this.#owner.stray(session, answer)
  }

  #answered(id: number, { resultCode, msg, branchStatus }: BranchAnswer): boolean {
    return this.#end(id, branchStatus, resultCode === ResultCode.Failed ? firstBytes(shownMessage(msg)) : '')
  }

  /** Ends a call. Returns false if the call is unknown, or its caller no longer waits. */
  #end(id: number, outcome: CallOutcome, text = ''): boolean {
    const waiting = this.#waiting.get(id)
    if (!waiting) return false
    this.#waiting.delete(id)
    waiting.session.calls.delete(id)
    if (waiting.dueAt !== Number.POSITIVE_INFINITY) this.#owner.called(waiting.call, outcome)
    return waiting.done(outcome, text) !== false
  }

  /** Finds the call that waits for this answer under another id. */
  #idOf({ type, xid, branchId }: BranchAnswer): number | undefined {
    const now = this.#owner.now()
    if (now >= this.#byBranchUntil) {
      this.#byBranch = new Map()
      for (const [id, { call }] of this.#waiting) this.#byBranch.set(branchKey(resultOf(call), call), id)
      this.#byBranchUntil = now + INDEX_MS
    }
    return this.#byBranch.get(branchKey(type, { xid, branchId }))
  }

  /** There will be no answer to this call, provided that it went over this connection. */
  lost(session: ClientSession, id: number): void {
    if (session.calls.has(id)) this.#end(id, 'no-answer')
  }

  /**
   * Gives up calls that have had no answer for very long. Silence after the timeout means that an RM is still at work,
   * unless it never answers a failure. Then the call has failed, and the leader repeats it. If an answer still comes,
   * it is forwarded as a stray one.
   */
  sweep(): void {
    const now = this.#owner.now()
    for (const [id, waiting] of [...this.#waiting]) {
      if (waiting.dueAt <= now) {
        waiting.dueAt = Number.POSITIVE_INFINITY
        this.#owner.called(waiting.call, 'no-answer')
        if (waiting.session.workarounds.hidesFailures) this.#end(id, 'no-answer')
      }
      if (waiting.until <= now) this.#end(id, 'no-answer')
    }
    if (now >= this.#byBranchUntil) this.#byBranch.clear()
  }

  /** Tells one RM of each resource to delete undo logs older than `saveDays` days. */
  deleteUndoLogs(saveDays: number): void {
    for (const [resourceId, sessions] of this.rms.resources()) {
      const session = [...sessions].find((s) => !s.stuck && s.workarounds.deletesUndoLogs)
      const message = { type: UndoLogDelete.code, branchType: 0, resourceId, saveDays }
      if (session) this.#send(session, message, MessageType.OneWay, this.#newId())
    }
  }
}

function resultOf({ kind }: CallKey): number {
  return kind === 'commit' ? BranchCommitResult.code : BranchRollbackResult.code
}

function branchKey(type: number, { xid, branchId }: Omit<CallKey, 'kind'>): string {
  return `${type} ${branchId} ${xid}`
}

/** An RM whose handler failed may send no XID. Then the answer only counts on the connection that was asked. */
function isAnswerTo({ session, call }: WaitingCall, answer: BranchAnswer, from: ClientSession): boolean {
  if (answer.type !== resultOf(call) || !isOfSameApplication(session, from)) return false
  return answer.xid === '' ? from === session : answer.xid === call.xid && answer.branchId === call.branchId
}

function isOfSameApplication(a: ClientSession, b: ClientSession): boolean {
  return a.client?.applicationId === b.client?.applicationId
}

/** The first MAX_MESSAGE_BYTES of a message. A character is not divided. */
function firstBytes(text: string): string {
  const bytes = Buffer.from(text.slice(0, MAX_MESSAGE_BYTES))
  let end = Math.min(bytes.length, MAX_MESSAGE_BYTES)
  while (end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--
  return bytes.toString('utf8', 0, end)
}

/** Zeros that stand in for the fields after the message, if an RM has left them out. */
const OMITTED = Buffer.alloc(12)

/** Returns undefined if the answer cannot be read. */
function readAnswer(bytes: Buffer, start: number, end: number, dialect: Dialect): BranchAnswer | undefined {
  const answer = tryRead(bytes, start, end, dialect, 0)
  // An RM whose handler failed may leave out what it does not know, such as the branch status.
  if (answer || bytes[start + 2] !== ResultCode.Failed) return answer
  const full = Buffer.concat([bytes.subarray(start, end), OMITTED])
  return tryRead(full, 0, full.length, dialect, OMITTED.length)
}

/** @param omitted how many bytes at the end may be left over */
function tryRead(
  bytes: Buffer,
  start: number,
  end: number,
  dialect: Dialect,
  omitted: number
): BranchAnswer | undefined {
  // seata-go writes the message of a failure with a length of one byte. If the usual form leaves bytes over, that form
  // is tried.
  for (const shortMsg of [false, true]) {
    const reader = new Reader(bytes, start, end)
    try {
      const message = readBody(reader, { ...dialect, shortMsg }) as BranchAnswer
      if (reader.left <= omitted || message.resultCode === ResultCode.Success) return message
    } catch (error) {
      if (!isBadBody(error)) throw error
    }
  }
  return undefined
}
