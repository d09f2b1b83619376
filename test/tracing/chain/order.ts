// What the judge and the services of its chain agree on.

export const SERVICES = ['orders', 'payment', 'ledger'] as const
export const MODES = ['xa', 'at', 'tcc', 'step', 'http'] as const
export const PROXIES = ['plain', 'proxied', 'from'] as const
export const TRACE_HEADERS = ['traceparent', 'tracestate', 'baggage'] as const
export type Service = (typeof SERVICES)[number]

export interface Fault {
  /** `constraint` lets the database refuse. */
  readonly kind: 'delay' | 'decline' | 'crash' | 'constraint'
  readonly service: Service
  /** Relative to its first write. */
  readonly place: 'before' | 'after' | 'phase two'
}

/** The body of every request. */
export interface Order {
  readonly id: number
  readonly modes: Record<Service, (typeof MODES)[number]>
  /** `chain`: each service calls the next. Otherwise `orders` calls both others. */
  readonly calls: 'chain' | 'in turn' | 'at once'
  readonly transport: 'fetch' | 'node:http'
  readonly fault?: Fault | undefined
  /** `ledger` waits there until the judge lets it go on. */
  readonly pause?: 'before' | 'after'
}

/** What the services have seen of an order. */
export interface Seen {
  xid: string
  /** By service, all values of each header. */
  readonly headers: Partial<Record<Service, NodeJS.Dict<string[]>>>
  readonly answered: Service[]
  /** Its arrival, on the clock of the services. */
  readonly since: number
  delayMs: number
  isPaused?: boolean
}

export interface Setup {
  readonly server: string
  /** The HTTP origin of the coordinator. */
  readonly coordinator: string
  readonly database: string
  readonly origins: Record<Service, string>
}

/** Of the orders at `/hurried`. */
export const SHORT_TIMEOUT_MS = 3_000
