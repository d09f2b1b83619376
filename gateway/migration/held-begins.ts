// Begins that wait while their transaction group moves.
import type { Runtime } from '../../tc-core/base/runtime.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'

/** How long a begin waits at most (ms). Clients wait 30 s. */
const MAX_WAIT_MS = 20_000
const SWEEP_MS = 1_000

export class HeldBegins {
  readonly #runtime: Runtime
  #begins: { readonly begin: LinkRequest; readonly since: number }[] = []
  #stopSweeps: (() => void) | null = null

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  get size(): number {
    return this.#begins.length
  }

  add(begin: LinkRequest): void {
    begin.keep()
    this.#begins.push({ begin, since: this.#runtime.steady() })
    this.#stopSweeps ??= this.#runtime.timer(SWEEP_MS, () => this.#sweep())
  }

  #sweep(): void {
    const before = this.#runtime.steady() - MAX_WAIT_MS
    const expired = this.#begins.filter(({ since }) => since < before)
    this.#begins = this.#begins.filter(({ since }) => since >= before)
    this.#stopSweeps = this.#begins.length > 0 ? this.#runtime.timer(SWEEP_MS, () => this.#sweep()) : null
    for (const { begin } of expired) begin.refuse('unavailable')
  }

  /** Lets the begins be routed again, to where their group belongs now. */
  release(): void {
    const begins = this.#begins
    this.#begins = []
    for (const { begin } of begins) begin.refuse('moved')
  }

  close(): void {
    this.#stopSweeps?.()
  }
}
