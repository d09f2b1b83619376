// The order of a stop. Each part of a process adds its steps to a phase.
import type { Logger } from '../../tc-core/base/logger.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { withDeadline } from '../../tc-core/base/timing.ts'

/**
 * The phases, in order:
 * - `background`: timers and alerts end.
 * - `withdraw`: clients are sent elsewhere.
 * - `linger`: clients are served until they have noticed that.
 * - `drain`: requests in flight are answered.
 * - `store`: the store is closed.
 * - `audit`: the audit log is closed last, because everything else may still record something.
 */
const STOP_PHASES = ['background', 'withdraw', 'linger', 'drain', 'store', 'audit'] as const
type StopPhase = (typeof STOP_PHASES)[number]

/** How long a stop waits for requests in flight (ms). */
export const DRAIN_TIMEOUT_MS = 5_000
/** How much longer a stop waits for other nodes and the store (ms). */
export const CLOSE_TIMEOUT_MS = 1_000

export class Shutdown {
  readonly #steps = new Map(STOP_PHASES.map((phase) => [phase, [] as (() => unknown)[]]))
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** The steps of a phase run one after the other, in the order in which they were added. */
  add(phase: StopPhase, step: () => unknown): void {
    this.#steps.get(phase)!.push(step)
  }

  /** If the step fails or takes longer than `ms`, that is logged, and the stop goes on. */
  addLimited(phase: StopPhase, what: string, ms: number, step: () => Promise<unknown>): void {
    this.add(phase, () => withTimeout(ms, what, step(), this.#logger))
  }

  /** Runs the phases up to this one. Each step runs only once. */
  async run(last: StopPhase = 'audit'): Promise<void> {
    for (const [phase, steps] of this.#steps) {
      for (const step of steps.splice(0)) await step()
      if (phase === last) return
    }
  }
}

/** Resolves when `work` has ended, with or without an error, and after `ms` at the latest. */
export async function withTimeout(ms: number, what: string, work: Promise<unknown>, logger: Logger): Promise<void> {
  const done = work.catch((error: unknown) => logger.warn({ err: error }, `${what} failed`))
  await withDeadline(systemRuntime, ms, done, () => logger.warn({ ms }, `${what} took too long and was abandoned`))
}

/** How long a stopping gateway waits for a quiet moment on each connection, if other servers keep running (ms). */
export const DRAIN_MS = 1_000
