// The events that cost a process its time, and their prices. The same hooks count them in the simulation and in real processes.
import { Fragment } from '../../../tc-core/core/fragment.ts'
import { LinkConnection } from '../../../tc-core/link/link-connection.ts'
import * as f from '../../../tc-core/link/link-frames.ts'
import { Replica } from '../../../tc-core/replica/replica.ts'
import { Appender } from '../../../tc-core/replication/append.ts'

/** µs of the main thread for each event. The simulation leaves out `seconds`, the cost of timers. Targets are stated in these prices: keep them. */
export const PRICES = { io: 25, records: 60, steps: 7, lockSteps: 8, followedKB: 40, relayed: 4.5, seconds: 22_000 }

/** `io` counts reads and writes of sockets, `writes` only the writes. */
export type Event = keyof typeof PRICES | 'writes' | 'recordKB'
export type Counts = Partial<Record<Event, number>>
export type Count = (event: Event, n?: number) => void

/** Calls `before` with the arguments of each call of a method, until the returned function is called. */
export function watch<T, K extends keyof T>(
  prototype: T,
  name: K,
  before: T[K] extends (...args: infer A) => unknown ? (...args: A) => unknown : never
): () => void {
  const method = prototype[name] as (...args: unknown[]) => unknown
  prototype[name] = function (this: T, a: unknown, b: unknown, c: unknown) {
    before(a, b)
    return method.call(this, a, b, c)
  } as T[K]
  return () => void (prototype[name] = method as T[K])
}

/** Counts everything but sockets, until the returned function is called. */
export function countEvents(count: Count): () => void {
  const ends = [
    watch(
      LinkConnection.prototype,
      'send',
      ({ type }) => (type === f.Request.code || type === f.Called.code) && count('relayed')
    ),
    watch(
      Fragment.prototype,
      'step',
      (_, { kind }) => kind !== 'tick' && count(kind === 'home-message' ? 'lockSteps' : 'steps')
    ),
    watch(Appender.prototype, 'append', (_, payload) => {
      count('records')
      count('recordKB', payload.length / 1000)
    }),
    watch(Replica.prototype, 'appended', (bytes) => count('followedKB', bytes.length / 1000))
  ]
  return () => {
    for (const end of ends) end()
  }
}

/** In µs. */
export function priceOf(counts: Counts): number {
  return Object.entries(PRICES).reduce((sum, [event, us]) => sum + us * (counts[event as Event] ?? 0), 0)
}

export function minus<T extends Counts>(after: T, before: T): T {
  return Object.fromEntries(Object.entries(after).map(([event, n]) => [event, n - (before[event as Event] ?? 0)])) as T
}
