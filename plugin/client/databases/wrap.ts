// Wraps the pools and connections of drivers. ORMs test the classes of these objects, so a wrapper has to be an
// instance of the same class.
import { AsyncResource } from 'node:async_hooks'

type Callback = (error: unknown, ...results: unknown[]) => void

/**
 * Returns a proxy of `target` with some members replaced. The other methods run on the original, so they do not call
 * the replacements.
 * @param isShared other wrappers have the same target, so this one keeps assigned properties to itself. Otherwise
 * Sequelize would not release a connection whose `uuid` another of its transactions has cleared
 */
export function withMembers<T extends object>(target: T, members: Record<PropertyKey, unknown>, isShared = false): T {
  const assigned = new Map<PropertyKey, unknown>()
  const wrapper = new Proxy(target, {
    set(_, name, value) {
      const member = Object.getOwnPropertyDescriptor(members, name)
      const isKept = isShared || member?.writable
      if (isKept) assigned.set(name, value)
      // An assignment to a replaced member does not reach the target. A patch of `query` calls our member, which must
      // not call the patch again.
      return (isKept && member !== undefined) || Reflect.set(target, name, value)
    },
    get(_, name) {
      if (assigned.has(name)) return assigned.get(name)
      if (Object.hasOwn(members, name)) return members[name]
      const value = Reflect.get(target, name)
      if (typeof value !== 'function' || name === 'constructor' || Object.hasOwn(target, name)) return value
      return (...args: unknown[]) => {
        const result = value.apply(target, args)
        // Methods such as `on` return their object, which must stay wrapped.
        return result === target ? wrapper : result
      }
    }
  })
  return wrapper
}

/**
 * Keeps a callback in the transaction of the calling code. Drivers call it from a socket or a queue, in the context of
 * whichever request happened to open that socket or queue.
 */
export function inCallerContext<T>(callback: T): T {
  return typeof callback === 'function' ? (AsyncResource.bind(callback as Callback) as T) : callback
}

/** Returns the promise, or passes its result to the callback if there is one. */
export function deliver(result: Promise<unknown>, callback: unknown): Promise<unknown> | undefined {
  if (typeof callback !== 'function') return result
  // Outside the promise, so that an error of the callback is thrown as the driver would.
  result.then(
    (value) => process.nextTick(callback, null, value),
    (error) => process.nextTick(callback, error)
  )
}
