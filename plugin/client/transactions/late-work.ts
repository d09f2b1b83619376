// Warns of work that outlasts its request. A job that a shared queue has started for another request looks like such
// work.
import type { Logger } from '../../../tc-core/base/logger.ts'

const REMEDIES =
  "If an in-memory queue has started it, it may be another request's job, and commit or roll back with the wrong request: " +
  'give each job a handle from transaction.bind(db), or wrap it in transaction.run(job). Otherwise await the work, or mark it as background work with ' +
  "seata.transaction({ propagation: 'notSupported' }, work)"

export class LateWork {
  readonly #log: Logger
  readonly #warned = new Set<string | undefined>()

  constructor(log: Logger) {
    this.#log = log
  }

  /** Once for each route, and once for all transactions outside of routes. */
  warn(xid: string, route: string | undefined): void {
    const subject = route
      ? `work of ${route} has outlasted its request`
      : 'work has outlasted the function of its transaction'
    if (this.#warned.has(route)) return
    this.#warned.add(route)
    this.#log.warn({ xid, route }, `${subject}. ${REMEDIES}`)
  }
}
