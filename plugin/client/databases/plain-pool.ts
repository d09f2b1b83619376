// Finds the original pool behind a wrapped one, and watches who uses it. A fence uses the original, because its
// handlers undo their changes themselves.

export const PLAIN_POOL = Symbol('plain pool')

export function plainPoolOf<Pool>(pool: Pool): Pool {
  return (pool as { [PLAIN_POOL]?: Pool } | undefined)?.[PLAIN_POOL] ?? pool
}

let isOwnUse = false

/** Asks an original pool for a connection without telling the listeners of `watchUse`. */
export function ownUse<T>(connect: () => T): T {
  isOwnUse = true
  try {
    return connect()
  } finally {
    isOwnUse = false
  }
}

/**
 * Calls the listener when the application asks the pool for a connection, as each query does. The pool's events are no
 * use for that, because they come in the context of other callers. Returns a function that undoes it.
 */
export function watchUse(pool: object, listener: () => void): () => void {
  const method = 'getConnection' in pool ? 'getConnection' : 'connect'
  const original = Reflect.get(pool, method) as (...args: unknown[]) => unknown
  // When a connection breaks, mysql2 asks again for a caller that is waiting.
  const callbacks = new WeakSet<object>()
  function watched(this: unknown, ...args: unknown[]): unknown {
    if (!isOwnUse && !callbacks.has(args[0] as object)) listener()
    if (typeof args[0] === 'function') callbacks.add(args[0])
    return original.apply(this, args)
  }
  const install = (value: unknown) =>
    void Object.defineProperty(pool, method, { value, writable: true, configurable: true })
  install(watched)
  return () => {
    if (Reflect.get(pool, method) === watched) install(original)
  }
}
