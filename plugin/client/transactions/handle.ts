// A handle: a view of a pool, an ORM or `fetch` whose calls run in one transaction, whichever code makes them. An
// in-memory queue may start a job in the context of another request, so the context alone cannot tell.

type Enter = <T>(callback: () => T) => T
type Method = (...args: unknown[]) => unknown

/** A result with one of these methods can send SQL itself: a connection, a local transaction, or an active record. */
const SENDING_METHODS = ['query', 'commit', 'save']

const targets = new WeakMap<object, object>()

const isObject = (value: unknown): value is Record<PropertyKey, unknown> => Object(value) === value
const isFunction = (value: unknown): value is Method => typeof value === 'function'
const withoutHandle = (value: unknown): unknown => (isObject(value) && targets.get(value)) || value

/** @param owner the object of which `target` is a member, and on which it is called */
export function handleOf<T extends object>(target: T, enter: Enter, owner?: object): T {
  const handle = new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name)
      // A proxy must return a frozen member as it is.
      const { configurable = true, writable } = Object.getOwnPropertyDescriptor(target, name) ?? {}
      const isKept = name === 'constructor' || (!configurable && writable === false) || !mayWork(member)
      return isKept ? member : handleOf(member, enter, target)
    },
    set: (_, name, value) => Reflect.set(target, name, withoutHandle(value)),
    apply: (_, self, args) =>
      resultOf(
        enter(() => Reflect.apply(target as Method, owner ?? withoutHandle(self), args.map(withoutHandle))),
        enter
      ),
    construct: (_, args) => handleOf(Reflect.construct(target as Method, args.map(withoutHandle)), enter)
  })
  targets.set(handle, target)
  return handle
}

/** A builder or a lazy query gets a handle too, because it sends its SQL only later. Data stays as it is. */
function resultOf(value: unknown, enter: Enter): unknown {
  if (!mayWork(value)) return value
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Promise.prototype) return (value as Promise<unknown>).then((result) => settledOf(result, enter))
  const isData = prototype === Object.prototype && !Object.values(value).some(isFunction)
  return isData ? value : handleOf(value, enter)
}

function settledOf(value: unknown, enter: Enter): unknown {
  if (Array.isArray(value)) return canSend(value[0]) ? value.map((one) => settledOf(one, enter)) : value
  return canSend(value) ? handleOf(value, enter) : value
}

function canSend(value: unknown): value is object {
  return isObject(value) && SENDING_METHODS.some((name) => isFunction(value[name]))
}

/** False for arrays, dates, buffers and the other built-in values, which can start no work. */
function mayWork(value: unknown): value is object {
  if (!isObject(value)) return false
  if (isFunction(value) || isFunction(value.then) || Symbol.asyncIterator in value) return true
  // A library may give its objects a tag of its own, as Prisma does.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  return tag === 'Object' || !(tag in globalThis)
}
