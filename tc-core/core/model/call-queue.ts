// The queue of phase-two calls to one resource of one application. A slow RM fills its own queue and delays no other RM.
import { MAX_CALLS_PER_RESOURCE } from '../../base/limits.ts'

export interface CallQueue<Call> {
  readonly key: string
  /** Calls in flight. */
  inFlight: number
  /** Maximum calls in flight. It grows with the RM's throughput, so a long round trip does not limit it. */
  window: number
  /** Answers per second, as measured over the last complete interval. */
  rate: number
  /** Answers in the current interval, which began at `intervalStart` (Unix ms). */
  answers: number
  intervalStart: number
  lastAnswerAt: number
  /** Calls that are not in flight yet. Those before `head` have left the queue. */
  waiting: Call[]
  head: number
}

const INTERVAL_MS = 1_000
/** An RM without an answer for this long (ms) is silent, not overloaded: transactions that do not need it need not wait for it. */
const SILENT_MS = 1_000
/** Below this rate (answers per second) an RM counts as broken, not overloaded: its backlog does not stop new transactions. */
const MIN_RATE = 100

export function newCallQueue<Call>(key: string, now: number): CallQueue<Call> {
  const window = MAX_CALLS_PER_RESOURCE
  return { key, inFlight: 0, window, rate: 0, answers: 0, intervalStart: now, lastAnswerAt: 0, waiting: [], head: 0 }
}

export function waitingCalls({ waiting, head }: CallQueue<unknown>): number {
  return waiting.length - head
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

/** Whether the RMs answer, but more slowly than calls come in. */
export function isOverloaded({ lastAnswerAt, rate }: CallQueue<unknown>, now: number): boolean {
  return rate >= MIN_RATE && now - lastAnswerAt < SILENT_MS
}

export function recordAnswer(queue: CallQueue<unknown>, now: number): void {
  queue.answers++
  queue.lastAnswerAt = now
  if (now - queue.intervalStart < INTERVAL_MS) return
  queue.rate = Math.round((queue.answers * INTERVAL_MS) / (now - queue.intervalStart))
  queue.window = Math.max(MAX_CALLS_PER_RESOURCE, queue.rate)
  queue.answers = 0
  queue.intervalStart = now
}
