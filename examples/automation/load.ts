// Clients of the demonstration: they transfer money all the time, and count what goes wrong.
import { setTimeout as sleep } from 'node:timers/promises'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../../test/client/client.ts'

const CALLERS = 4
const PAUSE_MS = 20
const PATIENCE_MS = 30_000

export class Load {
  done = 0
  failed = 0
  /** While this is set, the callers begin no transactions. */
  isPaused = false
  /** The longest time that a transaction took since the last look (ms). */
  #longest = 0
  #running = true
  readonly #callers: Promise<void>[] = []
  readonly #clients: SeataClient[] = []

  /** Each gateway gets a client. */
  async start(ports: readonly number[]): Promise<void> {
    for (const port of ports) this.#clients.push(await this.#connect(port))
    for (let i = 0; i < CALLERS; i++) this.#callers.push(this.#transfer(this.#clients[i % ports.length]!))
  }

  async #connect(port: number): Promise<SeataClient> {
    const client = await SeataClient.connect({ port, timeoutMs: PATIENCE_MS })
    await client.registerTM()
    await client.registerRM('accounts')
    return client
  }

  async #transfer(client: SeataClient): Promise<void> {
    while (this.#running) {
      const begun = performance.now()
      const isDone = await this.#transaction(client).catch(() => false)
      if (!this.#running) return
      if (isDone) this.done++
      else this.failed++
      this.#longest = Math.max(this.#longest, performance.now() - begun)
      do await sleep(PAUSE_MS)
      while (this.isPaused && this.#running)
    }
  }

  async #transaction(client: SeataClient): Promise<boolean> {
    const { xid, resultCode } = await client.begin('transfer')
    if (resultCode !== 1) return false
    const branch = await client.register(xid, 'accounts', BranchType.TCC)
    const { globalStatus } = await client.commit(xid)
    return branch.resultCode === 1 && globalStatus === GlobalStatus.Committed
  }

  /** Begins transactions and leaves them open. The result commits them. */
  async hold(count: number): Promise<() => Promise<void>> {
    const client = this.#clients[0]!
    const begun = await Promise.all(Array.from({ length: count }, () => client.begin('long')))
    return async () => void (await Promise.all(begun.map(({ xid }) => client.commit(xid))))
  }

  /** The longest transaction since the last call (ms). */
  takeLongest(): number {
    const longest = Math.round(this.#longest)
    this.#longest = 0
    return longest
  }

  /** Stops after the running transactions, so that none is left open. */
  async finish(): Promise<void> {
    this.#running = false
    await Promise.all(this.#callers)
    this.stop()
  }

  stop(): void {
    this.#running = false
    for (const client of this.#clients) client.close()
  }
}
