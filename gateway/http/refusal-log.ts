// Logs why another process of the cluster refuses a request whose answer is otherwise just left out, as in the list of
// clients.
import type { HttpAnswer } from '../../tc-core/base/http-client.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { excerpt } from '../../tc-core/base/one-line.ts'
import { refusalOf } from './signed-post.ts'

/** A refusal is logged at most once in this time (ms), because consoles and scrapers ask again every few seconds. */
const EVERY_MS = 60_000
const MAX_REASON = 300

/** Takes any answer that is not ok. */
export type RefusalLog = (answer: HttpAnswer) => void

export function refusalLog(logger: Logger): RefusalLog {
  const limit = new RateLimited(EVERY_MS)
  return (answer) => {
    const { status } = answer
    // The scheme is left out, because the request may have been encrypted although its URL says `http`: see
    // peer-fetch.ts.
    const url = answer.url.replace('http://', '')
    // An earlier version may not have the route.
    if (status === 404) return
    const reason = excerpt(refusalOf(answer), MAX_REASON)
    limit.pass(performance.now(), (held) =>
      logger.warn({ url, status, reason, held }, 'another process of the cluster refuses a request')
    )
  }
}
