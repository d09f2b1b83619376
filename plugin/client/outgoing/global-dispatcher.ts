// Puts the interceptors of all clients of the process in front of the dispatcher that fetch and undici use by default.
import { runInThisContext } from 'node:vm'
import type { Interceptor } from './undici.ts'

interface Dispatcher {
  dispatch(options: object, handler: object): boolean
}

/**
 * Where all copies of undici, including that of Node.js, keep the dispatcher. The number is the generation of its
 * interface.
 */
const SLOTS = [Symbol.for('undici.globalDispatcher.1'), Symbol.for('undici.globalDispatcher.2')]
/** Jest gives tests a global object of their own, while `fetch` keeps using the real one. */
const REALMS = new Set<Record<symbol, Dispatcher | undefined> & { Headers?: unknown }>([
  globalThis,
  runInThisContext('globalThis')
])

/** All copies of this package in a process share these, or they would wrap each other's wrappers without end. */
const SHARED = Symbol.for('fastify-seata.dispatchers')
const registry = globalThis as {
  [SHARED]?: { interceptors: Set<Interceptor>; originals: WeakMap<Dispatcher, Dispatcher> }
}
const { interceptors, originals } = (registry[SHARED] ??= { interceptors: new Set(), originals: new WeakMap() })

/** May be repeated, and then also covers a dispatcher that the program has set in the meantime. */
export function intercept(interceptor: Interceptor): void {
  interceptors.add(interceptor)
  for (const globals of REALMS) {
    // Node.js creates the dispatcher when it first loads its fetch.
    void globals.Headers
    for (const slot of SLOTS) {
      const dispatcher = globals[slot]
      if (dispatcher && !originals.has(dispatcher)) globals[slot] = wrap(dispatcher)
    }
  }
}

export function stopIntercepting(interceptor: Interceptor): void {
  if (!interceptors.delete(interceptor) || interceptors.size > 0) return
  for (const globals of REALMS) {
    for (const slot of SLOTS) {
      const original = originals.get(globals[slot]!)
      if (original) globals[slot] = original
    }
  }
}

function wrap(original: Dispatcher): Dispatcher {
  const dispatch: Dispatcher['dispatch'] = (options, handler) => {
    let next = original.dispatch.bind(original)
    for (const interceptor of interceptors) next = interceptor(next)
    return next(options, handler)
  }
  const wrapper = new Proxy(original, {
    get(target, key) {
      if (key === 'dispatch') return dispatch
      const member = Reflect.get(target, key)
      // Some dispatchers use private fields in these, which a proxy does not have.
      return key === 'close' || key === 'destroy' ? member?.bind(target) : member
    }
  })
  originals.set(wrapper, original)
  return wrapper
}
