// Gives the fields of a HOCON file their values: replaces substitutions, and lets later fields override earlier ones.

/** `${name}`, or `${?name}` if it is optional. */
export interface Substitution {
  readonly name: string
  readonly isOptional: boolean
  /** Refuses the file, with the line of the substitution. */
  fail(reason: string): never
}

/** Texts and substitutions in a row. */
export type Parts = readonly (string | Substitution)[]

/** A key with its blocks, as in `store.db.url`, and what is written behind it. */
export interface Field {
  readonly key: string
  readonly written: { readonly parts: Parts } | { readonly items: readonly Parts[] } | 'null' | 'block'
}

type Value = string | string[] | null
export type Pair = [key: string, value: Value]

/** Finds what the file does not have: an environment variable, or a property of Java. */
export type Variables = (name: string) => string | undefined

/** A key is given twice only if two plain values contradict each other, which the caller may want to report. */
export function pairsOf(fields: readonly Field[], variables: Variables): Pair[] {
  const resolver = new Resolver(fields, variables)
  return fields.flatMap((field, at): Pair[] => {
    const counting = resolver.lastOf(field.key, fields.length)
    const isShown =
      counting === at || (isPlain(field) && isPlain(fields[counting]) && fields[counting]!.key === field.key)
    return isShown && field.written !== 'block' ? [[field.key, resolver.valueAt(at)!]] : []
  })
}

function isPlain(field: Field | undefined): boolean {
  const written = field?.written
  return typeof written === 'object' && 'parts' in written && written.parts.every((part) => typeof part === 'string')
}

const isWithin = (key: string, block: string): boolean => key.startsWith(`${block}.`)

class Resolver {
  readonly #fields: readonly Field[]
  readonly #variables: Variables
  /** The fields whose values are being worked out. */
  readonly #open = new Set<number>()
  readonly #values = new Map<number, Value | undefined>()

  constructor(fields: readonly Field[], variables: Variables) {
    this.#fields = fields
    this.#variables = variables
  }

  /** The last field before `end` that sets the key, replaces a block around it, or makes a block of it; -1 if none. */
  lastOf(key: string, end: number): number {
    return this.#fields.findLastIndex((field, at) => {
      if (at >= end) return false
      if (field.written === 'block') return field.key === key || isWithin(field.key, key)
      return (
        isWithin(field.key, key) || ((field.key === key || isWithin(key, field.key)) && this.valueAt(at) !== undefined)
      )
    })
  }

  /** Undefined if the field has only optional substitutions without a value. It then sets nothing. */
  valueAt(at: number): Value | undefined {
    return this.#values.getOrInsertComputed(at, () => {
      const { written } = this.#fields[at]!
      if (typeof written === 'string') return null
      this.#open.add(at)
      const value =
        'parts' in written
          ? this.#joined(written.parts, at)
          : written.items.flatMap((item) => this.#joined(item, at) ?? [])
      this.#open.delete(at)
      return value
    })
  }

  #joined(parts: Parts, at: number): Value | undefined {
    const values = parts.map((part) =>
      typeof part === 'string' ? part : this.#substituted(part, at, parts.length === 1)
    )
    if (values.length === 1) return values[0]
    return values.every((value) => value === undefined) ? undefined : values.join('')
  }

  #substituted({ name, isOptional, fail }: Substitution, at: number, isAlone: boolean): Value | undefined {
    // A field that refers to its own key means the earlier value.
    const end = name === this.#fields[at]!.key ? at : this.#fields.length
    const isCircle = [...this.#open].some((open) => open < end && this.#fields[open]!.key === name)
    if (isCircle) fail('substitutions refer to each other in a circle')
    const found = this.lastOf(name, end)
    const field = this.#fields[found]
    if (field && !isWithin(name, field.key)) {
      if (field.written === 'block' || field.key !== name) fail('a substitution of a whole block is not supported')
      const value = this.valueAt(found)
      return isAlone || typeof value === 'string' ? value : fail('a list or null cannot be a part of a text')
    }
    // As everywhere in our settings, an empty variable counts as not set, unless nothing else can give a value.
    const value = this.#variables(name)
    if (isOptional) return value || undefined
    // The error quotes the name only if it has the form of a variable, because any other may be a part of a password.
    const what = isAlone && /^[A-Z][A-Z\d_]*$/.test(name) ? `\${${name}}` : 'a substitution'
    return value ?? fail(`${what} has no value: set the variable, or make it optional, as in \${?NAME}`)
  }
}
