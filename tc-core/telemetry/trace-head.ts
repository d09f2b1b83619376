// What lists need of a trace. Each process notes it while spans end, so that a trace can be found without reading its
// spans.

import { rootSpanIdOf } from '../base/trace-context.ts'
import { joinLabels, type LabelTexts, labelsInAttributes } from '../wire/labels.ts'
import type { Span } from './span.ts'
import { Attribute, BEGIN, EventName, isRequest, isRmCall, RM_CALL, SpanName } from './span-names.ts'

export interface TraceHead {
  readonly xid: string
  /** A hash of the XID below `RANKS`. All processes keep traces with a low rank longest, so these stay whole. */
  readonly rank: number
  name: string
  /** The application of the TM, and all applications that took part. */
  application: string
  applications: string[]
  /** The last known status; empty if nothing is decided. */
  status: string
  /** The leader has recorded this end. Clients may be told another status, for example when they report late. */
  isConfirmed: boolean
  /** The begin has failed. Any other request that fails says nothing about the outcome. */
  isRefused: boolean
  /** A call to an RM has failed. */
  isHindered: boolean
  /** Something went wrong, even if the transaction has committed. */
  hasErrors: boolean
  /** The reason for the transaction's rollback, and whether its last request for rows was refused. */
  reason?: string | undefined
  isRefusedRow?: boolean | undefined
  labels?: LabelTexts | undefined
  /** Id of the trace. */
  trace?: string | undefined
  /** Unix ms. `ended` is 0 until the end is known. */
  start: number
  last: number
  ended: number
  /** When a client was first told the outcome; 0 if that is not known. AT's cleanup ends later. */
  answered: number
  /** Nobody has observed the transaction's end, so it has no duration: see operator/duration.ts. */
  isUntimed?: boolean | undefined
  /** An operator has ended it without finishing its branches. */
  givenUp?: boolean | undefined
  /** An XA branch has never confirmed its commit. */
  unconfirmed?: boolean | undefined
  /** A Java server serves the transaction. */
  isJava: boolean
  /** The transaction was not sampled, and has spans because it stands out. */
  isOutline: boolean
  spans: number
  /** Spans that did not fit. */
  dropped: number
}

export const RANKS = 2 ** 32
export const MAX_NAME = 200
const MAX_APPLICATIONS = 16
const FINAL = new Set(['Committed', 'Rollbacked', 'TimeoutRollbacked'])
const FINE = new Set(['', 'Begin', 'Committing', 'AsyncCommitting', 'Committed', 'Finished'])
/** Answers that do not say how a transaction has ended. */
const VAGUE = new Set(['', 'UnKnown', 'Finished'])

/** Whether a transaction with this status was rolled back, or its phase two does not succeed. */
export const isFailure = (status: string): boolean => !FINE.has(status)

/** Shortens a text. The result is a copy, because a slice would keep the whole text in memory. */
export function shortened(text: string, max: number): string {
  return text.length <= max ? text : Buffer.from(`${text.slice(0, max - 1)}…`).toString()
}

export function newHead(xid: string, start: number): TraceHead {
  return {
    xid,
    rank: Number.parseInt(rootSpanIdOf(xid).slice(0, 8), 16),
    name: '',
    application: '',
    applications: [],
    status: '',
    isConfirmed: false,
    isRefused: false,
    isHindered: false,
    hasErrors: false,
    reason: '',
    isRefusedRow: false,
    start,
    last: start,
    ended: 0,
    answered: 0,
    isJava: false,
    isOutline: false,
    spans: 0,
    dropped: 0
  }
}

const textOf = (span: Span, name: string) => shortened(String(span.attribute(name) ?? ''), MAX_NAME)

export function noteSpan(head: TraceHead, span: Span, end: number): void {
  const { name } = span
  const isRoot = name === SpanName.Transaction
  head.start = Math.min(head.start, span.start)
  head.last = Math.max(head.last, end)
  if (!isRoot && !isRequest(name) && !isRmCall(name)) return
  const error = textOf(span, 'error.type')
  // A lock conflict is no error, because clients ask again for the row.
  head.hasErrors ||= error !== '' && !error.startsWith('LockKeyConflict')
  head.reason ||= textOf(span, Attribute.CauseReason)
  if (isRequest(name) && span.attribute(Attribute.Resource)) head.isRefusedRow = error.startsWith('LockKeyConflict')
  const labels = labelsInAttributes(span.attributes)
  if (labels) head.labels = joinLabels(head.labels, labels)
  if (isRoot) head.trace = span.context.traceId
  head.isRefused ||= error !== '' && name === BEGIN
  head.isHindered ||= error !== '' && isRmCall(name)
  const application = textOf(span, Attribute.Application)
  const { applications } = head
  if (application !== '' && applications.length < MAX_APPLICATIONS && !applications.includes(application))
    applications.push(application)
  if (isRoot || name === BEGIN) {
    head.name = textOf(span, Attribute.Name)
    head.application = application
  }
  head.isJava ||= span.attribute(Attribute.Upstream) === 'java'
  head.isOutline ||= span.attribute(Attribute.Outline) === true
  if (span.attribute(Attribute.Unconfirmed) === true) head.unconfirmed = true
  if (span.attribute(Attribute.GivenUp) === true) head.givenUp = true
  if (span.attribute(Attribute.Untimed) === true) head.isUntimed = true
  // A Java server does not announce a timeout, so its rollback call may be the only sign of one.
  if (name === RM_CALL.rollback) head.status ||= 'Rollbacking'
  const status = textOf(span, Attribute.Status)
  // A saga may end as Finished.
  const isEnd = FINAL.has(status) || (isRoot && status === 'Finished')
  if ((isRoot && isEnd) || (head.ended === 0 && !VAGUE.has(status))) head.status = status
  head.isConfirmed ||= isRoot && isEnd
  // A request that is repeated after the end does not make the transaction longer.
  const isFirst = head.ended === 0 || span.start <= head.ended
  if (isEnd && !isRoot && isFirst && status !== 'TimeoutRollbacked') head.answered ||= end
  if (isEnd && (isRoot || isFirst)) head.ended = Math.max(head.ended, isRoot ? endOf(span, status, end) : end)
}

/**
 * When the transaction reached its final status. Its span lasts longer, until the end is in the log, but no caller
 * waits for that.
 */
function endOf({ events }: Span, status: string, end: number): number {
  return events.find((one) => one.name === EventName.Status && one.attributes[Attribute.Status] === status)?.at ?? end
}

const certaintyOf = ({ isConfirmed, ended }: TraceHead) => Number(isConfirmed) + Number(ended > 0)

/** Combines what two processes know of a trace. */
export function mergeHeads(a: TraceHead, b: TraceHead): TraceHead {
  const isBetter = (certaintyOf(a) - certaintyOf(b) || a.last - b.last) > 0
  return {
    xid: a.xid,
    rank: a.rank,
    name: a.name || b.name,
    application: a.application || b.application,
    applications: [...new Set([...a.applications, ...b.applications])],
    status: isBetter ? a.status || b.status : b.status || a.status,
    isConfirmed: a.isConfirmed || b.isConfirmed,
    isRefused: a.isRefused || b.isRefused,
    isHindered: a.isHindered || b.isHindered,
    hasErrors: a.hasErrors || b.hasErrors,
    reason: a.reason || b.reason,
    isRefusedRow: a.isRefusedRow || b.isRefusedRow,
    ...((a.labels ?? b.labels) && { labels: joinLabels(a.labels, b.labels) }),
    ...((a.unconfirmed ?? b.unconfirmed) && { unconfirmed: true }),
    ...((a.givenUp ?? b.givenUp) && { givenUp: true }),
    ...((a.isUntimed ?? b.isUntimed) && { isUntimed: true }),
    trace: a.trace ?? b.trace,
    start: Math.min(a.start, b.start),
    last: Math.max(a.last, b.last),
    ended: Math.max(a.ended, b.ended),
    answered: Math.min(a.answered || b.answered, b.answered || a.answered) || 0,
    isJava: a.isJava || b.isJava,
    isOutline: a.isOutline || b.isOutline,
    spans: a.spans + b.spans,
    dropped: a.dropped + b.dropped
  }
}

/** The time until the caller had the outcome, or the time so far (ms). */
export const durationOf = ({ start, last, ended, answered }: TraceHead): number =>
  Math.max(0, (answered || ended || last) - start)
