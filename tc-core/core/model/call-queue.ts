// The queue of phase-two calls to one resource of one application. A slow RM fills its own queue and delays no other
// RM.
import { MAX_CALLS_PER_RESOURCE } from '../../base/limits.ts'

/** A service has up to three queues, so that new calls wait neither behind retries nor behind calls that hang. */
export type QueueKind = 'new' | 'stalled' | 'retries'

export interface CallQueue<Call> {
  readonly key: string
  readonly kind: QueueKind
  /** Calls in flight. */
  inFlight: number
  /** Maximum calls in flight. It grows with the RM's throughput, so a long round trip does not limit it. */
  window: number
  /** Answers in the current interval, which began at `intervalStart` (Unix ms). */
  answers: number
  intervalStart: number
  /** Calls that are not in flight yet. Those before `head` have left the queue. */
  waiting: Call[]
  head: number
  /** The shortest time that a successful call has taken (ms). */
  fastest: number
  /** The transactions whose caller waits for one of the waiting calls. Null until there is one. */
  callers: Set<object> | null
  /** Waiting calls that will not be sent, because their transaction is left to an operator. Null until there is one. */
  stopped: Set<Call> | null
}

const INTERVAL_MS = 1_000
/**
 * In an overload, answers wait behind all requests, which takes a slow coordinator some seconds. If the window did not
 * cover that, a healthy service would get a backlog of the calls for which no caller waits.
 */
const OVERLOAD = { seconds: 4, calls: 4_096 }
/**
 * A queue is stuck when its first call has waited this long. The extra interval is the time that the window needs to
 * follow the answers after an overload has begun.
 */
const STANDING_MS = OVERLOAD.seconds * 1_000 + INTERVAL_MS

export function newCallQueue<Call>(key: string, kind: QueueKind, now: number): CallQueue<Call> {
  const window = MAX_CALLS_PER_RESOURCE
  return {
    key,
    kind,
    inFlight: 0,
    window,
    answers: 0,
    intervalStart: now,
    waiting: [],
    head: 0,
    fastest: Number.POSITIVE_INFINITY,
    callers: null,
    stopped: null
  }
}

export function waitingCalls({ waiting, head }: CallQueue<unknown>): number {
  return waiting.length - head
}

/** The calls that count towards the limit. The extra window of a stalled queue must not raise that limit. */
export function callsInLine(queue: CallQueue<unknown> | undefined): number {
  if (!queue) return 0
  return waitingCalls(queue) - (queue.stopped?.size ?? 0) + (queue.kind === 'stalled' ? queue.inFlight : 0)
}

/** Like `callsInLine`, but counts the callers who wait for these calls. */
export function callersInLine(queue: CallQueue<unknown> | undefined): number {
  if (!queue?.callers) return 0
  return queue.callers.size + (queue.kind === 'stalled' ? Math.min(queue.inFlight, MAX_CALLS_PER_RESOURCE) : 0)
}

/** Whether the first waiting call has waited too long for an overload of the coordinator itself to explain that. */
export function isStanding(queue: CallQueue<{ sentAt: number }> | undefined, now: number): boolean {
  const oldest = queue?.waiting[queue.head]
  return oldest !== undefined && now - oldest.sentAt >= STANDING_MS
}

export function moveWaiting<Call extends { queue: CallQueue<Call> | null }>(
  from: CallQueue<Call>,
  to: CallQueue<Call>
): void {
  while (waitingCalls(from) > 0) {
    const call = dequeue(from)
    call.queue = to
    to.waiting.push(call)
  }
  for (const caller of from.callers ?? []) (to.callers ??= new Set()).add(caller)
  for (const call of from.stopped ?? []) (to.stopped ??= new Set()).add(call)
  from.callers = from.stopped = null
}

/** Removes and returns the first waiting call. There must be one. */
export function dequeue<Call>(queue: CallQueue<Call>): Call {
  const next = queue.waiting[queue.head++]!
  if (queue.head === queue.waiting.length) queue.waiting.length = queue.head = 0
  else if (queue.head > 1024 && queue.head * 2 > queue.waiting.length) {
    queue.waiting = queue.waiting.slice(queue.head)
    queue.head = 0
  }
  return next
}

/**
 * Counts a successful call, and adjusts the window. Failures do not count, because an overloaded RM refuses calls at
 * once.
 */
export function recordAnswer(queue: CallQueue<unknown>, now: number, took: number, isAsync: boolean): void {
  queue.answers++
  queue.fastest = Math.min(queue.fastest, took)
  if (now - queue.intervalStart < INTERVAL_MS) return
  const rate = Math.round((queue.answers * INTERVAL_MS) / (now - queue.intervalStart))
  // If even the fastest call takes long, the window limits the rate, and not the RM. Only a long queue widens it then,
  // because a short wait here is better than a refusal by an RM that has no free handler.
  const forLongCalls = Math.min(Math.round(rate * (1 + queue.fastest / INTERVAL_MS)), waitingCalls(queue) >> 1)
  queue.window = Math.max(
    MAX_CALLS_PER_RESOURCE,
    rate,
    forLongCalls,
    isAsync ? Math.min(OVERLOAD.seconds * rate, OVERLOAD.calls) : 0
  )
  queue.answers = 0
  queue.intervalStart = now
}
