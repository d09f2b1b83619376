// Keeps our own calls out of the traces of an app that instruments its libraries. Our spans name their parents
// themselves, so they are not affected.
import { contextManager } from './app-sdk.ts'

/** The key of `suppressTracing` in @opentelemetry/core, which the app's SDK has and we do not depend on. */
const SUPPRESS = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

/**
 * For requests to our other processes, whose HTTP servers may be instrumented. The parent is not sampled, and a sampler
 * that goes only by a ratio ranks this trace id last.
 */
export const UNTRACED_HEADERS = { traceparent: '00-ffffffff000000000000000000000000-0000000000000001-00' } as const

/** Also applies to the timers and sockets that `work` creates, so it must not call the app's code. */
export function untraced<T>(work: () => T): T {
  const manager = contextManager()
  return manager ? manager.with(manager.active().setValue(SUPPRESS, true), work) : work()
}

/**
 * The same for all methods of an object. Without an SDK, it returns the object itself.
 * @param factory a method whose results are treated likewise
 */
export function withUntracedMethods<T extends object>(target: T, factory?: keyof T): T {
  if (!contextManager()) return target
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        const result = untraced(() => member.apply(target, args))
        return name === factory ? withUntracedMethods(result) : result
      }
    },
    set: (_, name, value) => Reflect.set(target, name, value)
  })
}
