// A value that we keep on another library's object, such as a request, for as long as that object lives.
//
// A WeakMap would do the same. But V8's minor collections keep all values of a WeakMap alive, so a value that refers to
// its key carries the whole request into the old generation.

/** Returns its argument, so that a subclass adds its private fields to that object. */
class Holder {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: see above
    return object
  }
}

export interface Attachment<Key extends object, Value> {
  get(object: Key): Value | undefined
  set(object: Key, value: Value): void
}

/** The value is a private field, so other code cannot see or copy it. */
export function attachment<Key extends object, Value>(): Attachment<Key, Value> {
  return class Attached extends Holder {
    #value: Value | undefined

    static get(object: Key): Value | undefined {
      return #value in object ? object.#value : undefined
    }

    static set(object: Key, value: Value): void {
      ;(#value in object ? object : new Attached(object)).#value = value
    }
  }
}
