// A begin that waits for its turn.
import { Writer } from '../base/bytes.ts'
import type { AnswerCode } from '../base/errors.ts'
import type { BeginWait, LinkRequest } from '../link/contract.ts'
import { failedResult } from '../wire/failed-result.ts'
import { GlobalBegin, writeBody } from '../wire/messages/index.ts'
import type { Host } from './host.ts'

/** The most begins that wait. This is well below the default of `maxWaiting`, so that other transactions can begin. */
export const MAX_WAITERS = 1_024
/**
 * The longest wait in a queue (ms). Java and our client wait 30 s for an answer, and the store may need 5 s of them.
 */
export const MAX_QUEUED_MS = 20_000
/** How often waits are checked (ms). */
export const TICK_MS = 25

export interface Waiter {
  /** When the wait began, and when it has to end (steady ms). */
  readonly since: number
  readonly until: number
  admit(): void
  /** Tells the client that the transaction did not begin. */
  fail(): void
  /** Refuses the begin, so that the gateway sends it again. */
  giveBack(): void
}

interface Wait extends Pick<Waiter, 'since' | 'until'> {
  /** For traces. */
  readonly cause: Omit<BeginWait, 'ms'>
  readonly refusal: readonly [code: AnswerCode, ...details: unknown[]]
  /** Called just before the begin is executed. */
  start(): void
}

export function waiterFor(request: LinkRequest, host: Host, { since, until, cause, refusal, start }: Wait): Waiter {
  request.keep()
  const end = (outcome: 'admitted' | 'refused') => {
    const ms = host.clock.steady() - since
    host.metrics?.waits.add(outcome, ms / 1000)
    host.waited(request, { ...cause, ms })
  }
  const giveBack = () => request.refuse('unavailable')
  return {
    since,
    until,
    giveBack,
    admit() {
      if (request.isAbandoned) return giveBack()
      end('admitted')
      start()
      host.execute(request)
    },
    fail() {
      end('refused')
      const w = new Writer(256)
      const [code, ...details] = refusal
      writeBody(w, failedResult(GlobalBegin.code, request.client.version, code, details), request.dialect)
      request.answer(w.written)
    }
  }
}
