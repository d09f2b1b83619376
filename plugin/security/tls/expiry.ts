// Says in time that the certificate of this process is about to expire.
import { RENEWAL_MS } from '../../../tc-core/base/limits.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import type { Identity } from './identity.ts'

export interface Expiry {
  /** When the certificate, or another one of its chain, expires. */
  readonly expires: string
  readonly trouble: string | null
}

const DAY_MS = 24 * 60 * 60 * 1000

export class ExpiryWatch {
  readonly #identity: () => Identity
  readonly #logger: Logger
  readonly #timer: NodeJS.Timeout

  constructor(identity: () => Identity, logger: Logger) {
    this.#identity = identity
    this.#logger = logger
    this.#warn()
    this.#timer = setInterval(() => this.#warn(), DAY_MS).unref()
  }

  get state(): Expiry {
    const { expires } = this.#identity()
    const date = new Date(expires).toISOString()
    const left = expires - Date.now()
    const trouble =
      left > RENEWAL_MS
        ? null
        : left <= 0
          ? `the certificate has expired on ${date}`
          : `the certificate expires in ${Math.floor(left / DAY_MS)} days, on ${date}`
    return { expires: date, trouble }
  }

  #warn(): void {
    const { trouble, expires } = this.state
    if (trouble !== null) this.#logger.warn({ expires }, trouble)
  }

  close(): void {
    clearInterval(this.#timer)
  }
}
