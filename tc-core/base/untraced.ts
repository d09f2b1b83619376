// Keeps our own calls out of the traces of an app that instruments its libraries. Our spans name their parents
// themselves, so they are not affected.
import type * as Api from '@opentelemetry/api'
import { contextManager, hasTracerProvider } from './app-sdk.ts'
import { formatTraceparent } from './traceparent.ts'

/** The key of `suppressTracing` in @opentelemetry/core, which the app's SDK has and we do not depend on. */
const SUPPRESS = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

/** A sampler that ignores the parent, and goes only by a ratio, ranks this trace id last. */
const UNSAMPLED = { traceId: 'ffffffff000000000000000000000000', spanId: '0000000000000001', traceFlags: 0 }

/**
 * For requests to our other processes, whose HTTP servers may be instrumented. They name a parent that is not sampled,
 * also in the format of the app's propagator, because its replicas may read only B3 or X-Ray.
 */
export function untracedHeaders(
  api: () => Pick<typeof Api, 'propagation' | 'trace' | 'ROOT_CONTEXT'>
): Record<string, string> {
  const headers = { traceparent: formatTraceparent(UNSAMPLED) }
  if (!hasTracerProvider()) return headers
  const { propagation, trace, ROOT_CONTEXT } = api()
  propagation.inject(trace.setSpanContext(ROOT_CONTEXT, UNSAMPLED), headers)
  return headers
}

/** Also applies to the timers and sockets that `work` creates, so it must not call the app's code. */
export function untraced<T>(work: () => T): T {
  const manager = contextManager()
  return manager ? manager.with(manager.active().setValue(SUPPRESS, true), work) : work()
}

/**
 * Applies `untraced` to all methods of an object. Without an SDK, it returns the object itself.
 * @param parts names of properties and methods, at any depth, whose objects are treated likewise
 */
export function withUntracedMethods<T extends object>(target: T, parts: readonly PropertyKey[]): T {
  if (!contextManager()) return target
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name)
      const likewise = (value: unknown) => (value && parts.includes(name) ? withUntracedMethods(value, parts) : value)
      if (typeof member !== 'function') return likewise(member)
      return (...args: unknown[]) => likewise(untraced(() => member.apply(target, args)))
    },
    set: (_, name, value) => Reflect.set(target, name, value)
  })
}
