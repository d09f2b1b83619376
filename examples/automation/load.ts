// Clients of the demonstration: they transfer money all the time, and count what goes wrong.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '../../plugin/client/index.ts'

const CALLERS = 4
const PAUSE_MS = 20

export class Load {
  done = 0
  failed = 0
  /** While this is set, the callers begin no transactions. */
  isPaused = false
  /** The longest time that a transaction took since the last look (ms). */
  #longest = 0
  #running = true
  readonly #clients: Client[] = []

  /** Each gateway gets a client. */
  async start(ports: readonly number[]): Promise<void> {
    const transfers = await Promise.all(ports.map((port) => this.#connect(port)))
    for (let i = 0; i < CALLERS; i++) void this.#repeat(transfers[i % ports.length]!)
  }

  /** Resolves with a function that makes one transfer. */
  async #connect(port: number): Promise<() => Promise<void>> {
    const client = await createClient({ applicationId: 'transfers', servers: [`127.0.0.1:${port}`] })
    this.#clients.push(client)
    const book = client.tcc('accounts', { fence: false, prepare() {}, commit() {}, rollback() {} })
    return () => client.transaction({ name: 'transfer' }, () => book(undefined))
  }

  async #repeat(transfer: () => Promise<void>): Promise<void> {
    while (this.#running) {
      const begun = performance.now()
      const isDone = await transfer().then(
        () => true,
        () => false
      )
      if (!this.#running) return
      if (isDone) this.done++
      else this.failed++
      this.#longest = Math.max(this.#longest, performance.now() - begun)
      do await sleep(PAUSE_MS)
      while (this.isPaused && this.#running)
    }
  }

  /** Begins transactions and leaves them open. The result commits them. */
  async hold(count: number): Promise<() => Promise<void>> {
    const client = this.#clients[0]!
    const allBegun = Promise.withResolvers<void>()
    const mayCommit = Promise.withResolvers<void>()
    let begun = 0
    const work = () => {
      if (++begun === count) allBegun.resolve()
      return mayCommit.promise
    }
    const committed = Promise.all(
      Array.from({ length: count }, () => client.transaction({ name: 'long', timeout: 600_000 }, work))
    )
    await Promise.race([allBegun.promise, committed])
    return async () => {
      mayCommit.resolve()
      await committed
    }
  }

  /** The longest transaction since the last call (ms). */
  takeLongest(): number {
    const longest = Math.round(this.#longest)
    this.#longest = 0
    return longest
  }

  stop(): void {
    this.#running = false
    for (const client of this.#clients) void client.close()
  }
}
