// Warns well before the certificate of this process expires.
import type { Logger } from '../../../tc-core/base/logger.ts'
import type { Identity } from './identity.ts'

export interface Expiry {
  /** When the certificate, or another one of its chain, expires. */
  readonly expires: string
  readonly trouble: string | null
}

const DAY_MS = 24 * 60 * 60 * 1000
/** The interval of checks (ms). It is short, because a certificate may be valid for only an hour. */
const CHECK_MS = 60_000

export class ExpiryWatch {
  readonly #identity: () => Identity
  readonly #logger: Logger
  readonly #timer: NodeJS.Timeout
  /** The expiry date and the days left at the last warning, so that there is one warning a day. */
  #logged: string | null = null

  constructor(identity: () => Identity, logger: Logger) {
    this.#identity = identity
    this.#logger = logger
    this.#warn()
    this.#timer = setInterval(() => this.#warn(), CHECK_MS).unref()
  }

  get state(): Expiry {
    const { expires, renewAt } = this.#identity()
    const date = new Date(expires).toISOString()
    const left = expires - Date.now()
    const trouble =
      Date.now() < renewAt
        ? null
        : left <= 0
          ? `the certificate has expired on ${date}`
          : `the certificate expires in ${left < DAY_MS ? 'less than a day' : `${Math.floor(left / DAY_MS)} days`}, on ${date}`
    return { expires: date, trouble }
  }

  #warn(): void {
    const { trouble, expires } = this.state
    const key = `${expires} ${Math.floor((Date.parse(expires) - Date.now()) / DAY_MS)}`
    if (trouble === null || key === this.#logged) return
    this.#logged = key
    this.#logger.warn({ expires }, trouble)
  }

  close(): void {
    clearInterval(this.#timer)
  }
}
