// A store on the simulated network, which fails with the words of Redis or PostgreSQL.
import { NO_WRITES } from '../../tc-core/base/no-writes.ts'
import { type Lane, type Storage, StorageError, type StoreMember } from '../../tc-core/storage/common/port.ts'
import { MemoryData, MemoryLane, openMemory } from '../../tc-core/storage/memory.ts'
import type { Host } from './host.ts'

export const STORE_HOST = '10.0.9.1'
const TIMEOUT_MS = 2_000
const ERRORS = {
  redis: {
    away: 'connect ECONNREFUSED',
    login: 'WRONGPASS invalid username-password pair or user is disabled.',
    full: "OOM command not allowed when used memory > 'maxmemory'.",
    'read-only': "READONLY You can't write against a read only replica."
  },
  postgres: {
    away: 'connect ECONNREFUSED',
    login: 'password authentication failed for user "seata"',
    full: 'could not extend file "base/5/16384": No space left on device',
    'read-only': `${NO_WRITES}: cannot execute INSERT in a read-only transaction`
  }
} as const

export type Product = keyof typeof ERRORS
export type StoreFault = keyof (typeof ERRORS)[Product]

export class Store {
  readonly product: Product
  fault: StoreFault | null = null
  /** The only host that has the fault and the delays; default: all. */
  only: string | undefined
  readMs = 1
  writeMs = 2
  /** Each write takes up to this much longer. */
  jitterMs = 0
  quotaBytes: number | null = null
  /** By URL. */
  readonly #databases = new Map<string, MemoryData>()
  #usedBytes = 0

  constructor(product: Product) {
    this.product = product
  }

  get url(): string {
    return this.product === 'redis' ? `redis://${STORE_HOST}:6379` : `postgres://seata@${STORE_HOST}/seata`
  }

  /** Of a second database, which is empty at first. */
  get otherUrl(): string {
    return this.product === 'redis' ? `redis://${STORE_HOST}:6380` : `${this.url}_restored`
  }

  async open(host: Host, url: string): Promise<Storage> {
    const data = this.#databases.get(url) ?? new MemoryData()
    this.#databases.set(url, data)
    const lane = () => new RemoteLane(data, host, this)
    return { ...openMemory(), url, embedded: false, lane, members: async () => [[this.#member(host, data)]] }
  }

  #member(host: Host, data: MemoryData): StoreMember {
    this.#usedBytes = 0
    if (this.quotaBytes) for (const [key, value] of data.values) this.#usedBytes += key.length + value.length
    const { error: trouble } = this.reaction(host, 'get')
    const { quotaBytes } = this
    const usedBytes = quotaBytes && this.#usedBytes
    return { name: STORE_HOST, address: STORE_HOST, role: 'leader', lag: null, trouble, usedBytes, quotaBytes }
  }

  reaction({ host, site }: Host, call: keyof Lane): { ms: number; error: string | null } {
    if (!site.network.isGood(host, STORE_HOST)) return { ms: TIMEOUT_MS, error: `not done within ${TIMEOUT_MS} ms` }
    if (this.only && this.only !== host) return { ms: 1, error: null }
    const isRead = call.startsWith('get')
    const fault = this.quotaBytes && this.#usedBytes > this.quotaBytes ? 'full' : this.fault
    const fails = fault === 'full' ? call.startsWith('set') : fault !== 'read-only' || !isRead
    if (fault && fails) return { ms: 20, error: ERRORS[this.product][fault] }
    return {
      ms: isRead ? this.readMs : this.writeMs + (this.jitterMs && site.network.random.below(this.jitterMs)),
      error: null
    }
  }
}

class RemoteLane extends MemoryLane {
  readonly #host: Host
  readonly #store: Store
  /** Calls of a lane keep their order. */
  #lastAt = 0

  constructor(data: MemoryData, host: Host, store: Store) {
    super(data)
    this.#host = host
    this.#store = store
  }

  protected override async run<T>(call: keyof Lane, _key: string, effect: () => T): Promise<T> {
    const host = this.#host
    const { ms, error } = this.#store.reaction(host, call)
    this.#lastAt = Math.max(this.#lastAt, host.time.now + ms)
    await new Promise<void>((resolve) => host.time.at(this.#lastAt, () => host.enter(resolve)))
    if (error) throw new StorageError(error)
    return effect()
  }
}
