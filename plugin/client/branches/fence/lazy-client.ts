// Stands in for a connection that is taken from its pool only when a handler first uses it.
import { argumentsAtCall } from '../../databases/arguments.ts'

type Method = (...args: unknown[]) => unknown

/** These need no connection of their own. */
const HELPERS = /^(escape|format$|getTypeParser$)/
const LISTENERS = /^(on|once|off|addListener|removeListener)$/

/** @param sample any connection of that driver, for its class and its helpers. Nothing is sent on it */
export function lazyClient(sample: object, connect: () => Promise<object>): object {
  let connected: object | undefined

  function callLater(name: PropertyKey, given: unknown[]): unknown {
    const args = name === 'query' || name === 'execute' ? argumentsAtCall(given, sample) : given
    const result = connect().then((client) => {
      connected = client
      const returned = Reflect.apply(Reflect.get(client, name), client, args)
      // With a callback, mysql2 returns an object whose `then` throws.
      return args.some((one) => typeof one === 'function') ? undefined : returned
    })
    if (LISTENERS.test(String(name))) {
      result.catch(() => {})
      return standIn
    }
    // A cursor of pg is returned at once, and reports its errors itself.
    const { submit, handleError } = Object(args[0])
    const callback = submit ? handleError.bind(args[0]) : args.find((one) => typeof one === 'function')
    if (!callback) return result
    result.catch((error) => callback(error))
    return submit && args[0]
  }

  const standIn: object = new Proxy(Object.create(Object.getPrototypeOf(sample)), {
    has: (_, name) => name in sample,
    get(assigned, name) {
      // ORMs mark their connections.
      if (Object.hasOwn(assigned, name)) return assigned[name]
      const value = Reflect.get(connected ?? sample, name)
      if (name === 'connection' && value && !connected)
        return lazyClient(value, async () => Reflect.get(await connect(), name))
      // A method of the class counts as a method even if the application has replaced it on each connection, for
      // example to log queries.
      const isMethod = typeof value === 'function' && name in assigned && !(name in Object.prototype)
      if (!isMethod) return value
      if (connected || HELPERS.test(String(name))) return (value as Method).bind(connected ?? sample)
      return (...args: unknown[]) => callLater(name, args)
    }
  })
  return standIn
}
