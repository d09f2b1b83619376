// The input of an action on its way to phase one. That starts a round trip after the call, and the caller may have
// changed its object by then. Phase two gets the JSON from the call, so it would end other work than phase one has
// done.
import { SeataError } from '../common/errors.ts'
import { encodeInput } from './input.ts'

type Fields = Record<string, unknown>

const PLAIN: readonly unknown[] = [Object.prototype, Array.prototype, null]

/**
 * Returns a function that gives the input as it is now. Unlike JSON, the copy keeps dates, buffers and classes.
 *
 * A copy of an instance lacks its private fields, so phase one gets the instance itself, unless that has changed. If it
 * has changed and its copy does not give the same JSON either, the function throws SEATA_INPUT_INVALID.
 * @param encoded the result of `encodeInput`, which has also shown that the input has no cycles
 */
export function keepInput(action: string, input: unknown, xid: string, encoded: string): () => unknown {
  let hasInstances = false
  const withInstances = copyOf(input, (instance) => {
    hasInstances = true
    return instance
  })
  if (!hasInstances) return () => withInstances
  const withCopies = copyOf(input, copyOfInstance)
  return () => {
    for (const one of [withInstances, withCopies]) if (encodeInput(action, one, xid) === encoded) return one
    const text = `an object in the input of ${action} has changed since the call: await the call first, or pass a new object`
    throw new SeataError('SEATA_INPUT_INVALID', text, { xid })
  }
}

function copyOf(value: unknown, ofInstance: (instance: object) => object): unknown {
  if (typeof value !== 'object' || value === null) return value
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Date.prototype) return new Date(value as Date)
  // The `slice` of a buffer would share its memory.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value)
  return PLAIN.includes(prototype) && !('toJSON' in value) ? copyOfFields(value, ofInstance) : ofInstance(value)
}

/** JSON has not visited the fields of an object with `toJSON`. They may have cycles, or lead to a whole ORM. */
function copyOfInstance(instance: object): object {
  return 'toJSON' in instance ? instance : copyOfFields(instance, copyOfInstance)
}

function copyOfFields(object: object, ofInstance: (instance: object) => object): object {
  if (Array.isArray(object)) return object.map((item) => copyOf(item, ofInstance))
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(object)
  for (const key of Object.keys(object)) {
    const value = copyOf((object as Fields)[key], ofInstance)
    fields[key] = { value, enumerable: true, writable: true, configurable: true }
  }
  return Object.create(Object.getPrototypeOf(object), fields)
}
