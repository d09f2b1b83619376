// Logs why another process of the cluster refuses a request whose answer is otherwise just left out, as in the list of clients.
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { excerpt } from '../../tc-core/base/one-line.ts'
import { refusalOf } from './signed-post.ts'

/** Consoles and scrapers ask again every few seconds (ms). */
const EVERY_MS = 60_000
const MAX_REASON = 300

/** Takes any answer that is not ok, and reads its body. */
export type RefusalLog = (response: Response) => Promise<void>

export function refusalLog(logger: Logger): RefusalLog {
  const limit = new RateLimited(EVERY_MS)
  return async (response) => {
    const { url, status } = response
    const reason = excerpt(String(await refusalOf(response).catch(() => '')), MAX_REASON)
    // An earlier version may not have the route.
    if (status === 404) return
    limit.pass(performance.now(), (held) =>
      logger.warn({ url, status, reason, held }, 'another process of the cluster refuses a request')
    )
  }
}
