// Notices that a queue runs one request's job in another's transaction, even if no work outlasts its request.
// The sign is that A writes more than usual and wakes B, which succeeds without any write. After a mutex or a queue that
// keeps the context, B would do its own work. Only promise hooks see who wakes whom. They are costly, so they run only
// for a short while, and only after a request has succeeded without a write while another of its route wrote twice.
import { promiseHooks } from 'node:v8'

/** The transaction of a request. Times are values of `MixedJobs.writes`, and 0 means never. */
export interface Worker {
  readonly xid: string
  readonly route: string | undefined
  readonly begunAt: number
  writes: number
  wroteAgainAt: number
  /** Rises with each statement, action and call. */
  readonly steps: number
  /** One of these is running. */
  readonly isBusy: boolean
  readonly isEnded: boolean
}

interface Route {
  wroteAgainAt: number
  watchesLeft: number
  signs: number
  /** Of the requests that have written and succeeded. */
  fewestWrites: number
}

export const MAX_WATCHES = 5
export const PROMISES_PER_WATCH = 100_000
/** A single sign may come from a request that has taken a mutex, and found nothing to do. */
const SIGNS = 3

export class MixedJobs {
  /** Of all requests. Actions and calls count too. */
  writes = 0
  readonly #current: () => Worker | undefined
  readonly #warn: (worker: Worker) => void
  readonly #routes = new Map<string | undefined, Route>()
  /** The requests that another has woken. If that one had just written again, their steps at that time. */
  readonly #woken = new WeakMap<Worker, number | undefined>()
  readonly #watches = new Map<Route, () => void>()

  constructor(current: () => Worker | undefined, warn: (worker: Worker) => void) {
    this.#current = current
    this.#warn = warn
  }

  noteWrite(worker: Worker): void {
    if (!worker.route) return
    this.writes++
    if (++worker.writes > 1) this.#routeOf(worker).wroteAgainAt = worker.wroteAgainAt = this.writes
    else if (this.#woken.has(worker)) this.#dismiss(this.#routeOf(worker))
  }

  noteSuccess(worker: Worker): void {
    const route = this.#routes.get(worker.route)
    if (!route) return
    if (worker.writes > 0) route.fewestWrites = Math.min(route.fewestWrites, worker.writes)
    if (worker.writes > 0 || route.wroteAgainAt <= worker.begunAt) return
    if (this.#woken.get(worker) === worker.steps && ++route.signs === SIGNS) {
      this.#dismiss(route)
      this.#warn(worker)
    } else if (route.watchesLeft > 0 && !this.#watches.has(route)) this.#watch(worker.route!, route)
  }

  get isWatching(): boolean {
    return this.#watches.size > 0
  }

  close(): void {
    for (const route of this.#routes.values()) this.#dismiss(route)
  }

  #routeOf({ route }: Worker): Route {
    if (!this.#routes.has(route))
      this.#routes.set(route, { wroteAgainAt: 0, watchesLeft: MAX_WATCHES, signs: 0, fewestWrites: Infinity })
    return this.#routes.get(route)!
  }

  /** The route is warned of, or its requests do their own work when they are woken. */
  #dismiss(route: Route): void {
    route.watchesLeft = 0
    route.signs = -Infinity
    this.#watches.get(route)?.()
  }

  #watch(name: string, route: Route): void {
    const waiters = new WeakMap<object, Worker>()
    /** When code of a request has last run. A job that keeps its context shows here, even if it writes nothing. */
    const ranAt = new WeakMap<Worker, number>()
    /** After how many writes a request has first woken another. */
    const wokeAfter = new WeakMap<Worker, number>()
    const running = () => {
      const worker = this.#current()
      if (worker) ranAt.set(worker, this.writes)
      return worker
    }
    // During a step, our own pools and sockets settle promises in any context.
    const isIdle = (one: Worker) => one.route === name && one.writes === 0 && !one.isBusy && !one.isEnded
    let promises = 0
    const stop = () => this.#watches.delete(route) && stopHooks()
    const stopHooks = promiseHooks.createHook({
      init: (promise) => {
        const waiter = running()
        if (waiter && isIdle(waiter)) waiters.set(promise, waiter)
        if (++promises === PROMISES_PER_WATCH) stop()
      },
      settled: (promise) => {
        const [waker, waiter] = [running(), waiters.get(promise)]
        if (!waker || !waiter || waker === waiter || waker.isEnded || !isIdle(waiter)) return
        // It has held a lock, and passes that on.
        if (this.#woken.has(waker)) return this.#dismiss(route)
        if (!wokeAfter.has(waker)) wokeAfter.set(waker, waker.writes)
        const hasSurplus = waker.writes > Math.min(route.fewestWrites, wokeAfter.get(waker)!)
        this.#woken.set(waiter, hasSurplus && waker.wroteAgainAt > ranAt.get(waiter)! ? waiter.steps : undefined)
      }
    })
    route.watchesLeft--
    this.#watches.set(route, stop)
  }
}
