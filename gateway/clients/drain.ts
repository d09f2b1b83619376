// Closes client connections when this gateway stops and others go on.
// Seata's protocol cannot tell a client to connect elsewhere. A client that gets an answer sends its next request on
// the same connection, and a request that arrives after the end gets no answer. So the last answers of a connection
// leave together with its end. Our own client is told to leave first.

import { isInProcess } from '../../tc-core/base/in-process.ts'
import type { Client } from '../../tc-core/link/contract.ts'
import type { ClientSession } from './client-session.ts'
import type { RmCalls } from './rm-calls.ts'

/** A connection that has been silent for this long is closed early (ms). */
const QUIET_MS = 100
/**
 * How long answers are held back until no request waits for one (ms). Each failed attempt doubles the time, up to the
 * maximum.
 */
const HOLD_MS = 50
const MAX_HOLD_MS = 400
/** Between two attempts, the connection is served as usual (ms). */
const PAUSE_MS = 400

interface DrainOptions {
  readonly phaseTwo: RmCalls
  /** From now on, leaders reach these RMs through another gateway. */
  rmDrops(client: Client, resourceIds: readonly string[]): void
  /** When busy connections are closed as well (ms). */
  readonly forceAt: number
}

interface Attempt {
  hold: number
  /** When the current attempt began, or the last one ended (ms). */
  since: number
}

export class Drain {
  readonly #options: DrainOptions
  readonly #attempts = new Map<ClientSession, Attempt>()

  constructor(options: DrainOptions) {
    this.#options = options
  }

  /** To be called every few milliseconds. */
  step(sessions: Iterable<ClientSession>, now: number): void {
    for (const session of [...sessions]) {
      const attempt = this.#attempts.get(session) ?? this.#begin(session, now)
      if (attempt) this.#advance(session, attempt, now)
    }
  }

  #begin(session: ClientSession, now: number): Attempt | null {
    if (session.isOwnClient && !isInProcess(session.stream)) session.sayGoodbye()
    if (session.goodbye === 'sent' || session.queued.size > 0) return null
    const quiet = session.idle && now - session.receivedAt >= QUIET_MS
    if (!quiet && now < this.#options.forceAt) return null
    const attempt = { hold: HOLD_MS, since: now - PAUSE_MS }
    this.#attempts.set(session, attempt)
    if (session.client && session.resources.size > 0)
      this.#options.rmDrops(session.client, session.resources.lists().flat())
    return attempt
  }

  /** One slow request must not hold back all other answers: after a while they are sent, and a new attempt follows. */
  #advance(session: ClientSession, attempt: Attempt, now: number): void {
    const ms = now - attempt.since
    if (!session.holdsAnswers) {
      // An RM answers a call on the connection that the call came over, however long it takes.
      if (session.calls.size > 0 || ms < PAUSE_MS) return
      session.holdAnswers()
      attempt.since = now
    } else if (session.idle) {
      this.#options.phaseTwo.sessionClosed(session)
      session.end()
    } else if (ms >= attempt.hold) {
      session.releaseAnswers()
      attempt.since = now
      attempt.hold = Math.min(2 * attempt.hold, MAX_HOLD_MS)
    } else if (ms >= attempt.hold / 2) session.stopReading()
  }
}
