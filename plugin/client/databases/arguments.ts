// Keeps the arguments of a statement as they are at the call. A caller may reuse them as soon as `query` returns, but
// we send a statement later, and sometimes more than once.
//
// The values are copied, and not turned into SQL, because their spelling depends on the connection that sends them.
import { types } from 'node:util'

type Fields = Record<PropertyKey, unknown>
type Method = (...args: unknown[]) => unknown
type PgQuery = new (config: object) => { submit(connection: object): void }

/** The options that the drivers also find on a prototype, as in the objects of template tags. */
const OPTIONS = 'sql text values name types rowMode rows binary portal queryMode query_timeout callback'.split(' ')
/** mysql2 passes this to `toSqlString` on a connection with that SQL mode. */
const NO_BACKSLASH_ESCAPES = Object.freeze({ ansiQuotes: false, noBackslashEscapes: true })
/** The methods by which the drivers and JSON read a date. */
const DATE_READERS = Object.getOwnPropertyNames(Date.prototype).filter((name) =>
  /^get|^to(JSON|(ISO)?String)$/.test(name)
)
/** TypeScript does not know these functions yet. */
const RAW = JSON as unknown as Record<'rawJSON' | 'isRawJSON', Method>

const ignore = () => {}

/**
 * Returns arguments for `query` or `execute` that later changes of `args` do not affect. An object that the driver
 * itself runs, such as a cursor, stays the same object, and gets a copy of its values.
 * @param driver a pool or a connection of pg or mysql2
 */
export function argumentsAtCall<Args extends readonly unknown[]>(args: Args, driver: object): Args {
  if (!args.some(isObject)) return args
  const [first, ...rest] = args
  const text = isObject(first) ? first.sql : first
  const { Query } = ((driver as Fields).Client ?? driver.constructor) as { Query?: PgQuery }
  const copier = new Copier(Query, typeof text === 'string' ? text : '')
  const statement = isObject(first) && !Array.isArray(first) ? copier.options(first) : copier.value(first)
  return [statement, ...rest.map((one) => copier.values(one))] as unknown as Args
}

class Copier {
  /** Undefined for mysql2. */
  readonly #Query: PgQuery | undefined
  readonly #text: string
  /** The copy of each object so far, which ends cycles. */
  readonly #copies = new Map<object, unknown>()

  constructor(Query: PgQuery | undefined, text: string) {
    this.#Query = Query
    this.#text = text
  }

  options(given: Fields): object {
    if (typeof given.submit === 'function' || given._queryOptions) {
      for (const holder of [given, given.cursor, given._queryOptions])
        if (isObject(holder) && holder.values) Reflect.set(holder, 'values', this.values(holder.values))
      return given
    }
    const options = { ...given }
    for (const name of OPTIONS) if (name in given && !Object.hasOwn(options, name)) options[name] = given[name]
    if (options.values) options.values = this.values(options.values)
    if (options.attributes) options.attributes = this.value(options.attributes)
    if (Array.isArray(options.types)) options.types = [...options.types]
    return options
  }

  /** A named placeholder may also name a getter of a class. Other getters are not called, because they may do work. */
  values(given: unknown): unknown {
    if (!isObject(given) || Array.isArray(given)) return this.value(given)
    const names = Array.from(this.#text.matchAll(/:(\w+)/g), ([, name]) => name!)
    return this.value(given, names)
  }

  value(given: unknown, names: readonly string[] = []): unknown {
    if (!isObject(given)) return given
    if (this.#copies.has(given)) return this.#copies.get(given)
    if (Array.isArray(given)) {
      const list = this.#note<unknown[]>(given, [])
      for (const item of given) list.push(this.value(item))
      return 'toJSON' in given ? Object.assign(list, { toJSON: jsonOf(given) }) : list
    }
    if (types.isDate(given)) return copyOfDate(given)
    if (Buffer.isBuffer(given)) return Buffer.from(given)
    if (types.isTypedArray(given) || types.isAnyArrayBuffer(given)) return given.slice(0)
    if (types.isDataView(given)) return structuredClone(given)
    if (types.isBoxedPrimitive(given) || RAW.isRawJSON(given)) return given
    if (types.isSet(given) && !this.#Query) {
      const set = this.#note(given, new Set())
      for (const item of given) set.add(this.value(item))
      return set
    }
    if (types.isMap(given) && !this.#Query) {
      const map = this.#note(given, new Map())
      for (const [key, item] of given) map.set(key, this.value(item))
      return 'toJSON' in given ? Object.assign(map, { toJSON: jsonOf(given) }) : map
    }
    return this.#object(given, names)
  }

  #object(given: Fields, names: readonly string[]): object {
    const prototype = Object.getPrototypeOf(given)
    // pg ignores the fields of an object that converts itself, and those of an entity may lead to its whole ORM.
    const hidesFields = this.#Query && typeof (given.toPostgres ?? given.toJSON) === 'function'
    const fields: Fields = hidesFields ? {} : { ...given }
    const inherited = new Map<PropertyKey, unknown>()
    const isPlain = prototype === Object.prototype && !hidesFields && names.length === 0
    const copy = this.#note(given, isPlain ? fields : standIn(given, fields, inherited))
    for (const name of Object.keys(fields)) fields[name] = this.value(fields[name])
    for (const name of names)
      if (name in given && !Object.hasOwn(fields, name)) inherited.set(name, this.value(given[name]))
    for (const [name, result] of this.#conversionsOf(given))
      if (isPlain || Object.hasOwn(fields, name)) Object.defineProperty(fields, name, { value: result })
      else inherited.set(name, result)
    return copy
  }

  /** Replacements for the methods by which the drivers ask an object for its value. They give its present answers. */
  #conversionsOf(given: Fields): [PropertyKey, Method][] {
    const has = (name: PropertyKey) => typeof given[name] === 'function' && given[name] !== Object.prototype.toString
    const Query = this.#Query
    if (Query && has('toPostgres'))
      return [['toPostgres', this.#resultOf(given, 'toPostgres', (value: unknown) => preparedByPg(Query, value))]]
    const found: [PropertyKey, Method][] = has('toJSON') ? [['toJSON', jsonOf(given)]] : []
    if (Query) return found
    if (has('toString')) found.push(['toString', this.#resultOf(given, 'toString')])
    if (has(Symbol.toPrimitive)) found.push([Symbol.toPrimitive, this.#resultOf(given, Symbol.toPrimitive, 'string')])
    if (has('toSqlString')) {
      const usual = this.#resultOf(given, 'toSqlString')
      const strict = this.#resultOf(given, 'toSqlString', NO_BACKSLASH_ESCAPES)
      found.push(['toSqlString', (mode) => ((mode as Fields | undefined)?.noBackslashEscapes ? strict() : usual())])
    }
    return found
  }

  #resultOf(given: Fields, name: PropertyKey, ...args: unknown[]): Method {
    return answerOf(() => this.value((given[name] as Method)(...args)))
  }

  #note<T>(given: object, copy: T): T {
    this.#copies.set(given, copy)
    return copy
  }
}

/** Asks now, and answers later. An error also comes later, so that the driver reports it in its usual way. */
function answerOf(ask: () => unknown): Method {
  try {
    const answer = ask()
    return () => answer
  } catch (error) {
    return () => {
      throw error
    }
  }
}

function jsonOf(given: object): Method {
  return answerOf(() => {
    const text: string | undefined = JSON.stringify(given)
    return text && JSON.parse(text, keepDigits)
  })
}

/** A number from `JSON.rawJSON` may have more digits than a double. */
function keepDigits(_key: string, value: unknown, { source }: { source?: string } = {}): unknown {
  return typeof value === 'number' && String(value) !== source ? RAW.rawJSON(source) : value
}

/** A subclass may give other answers than a plain date, for example those of another time zone. */
function copyOfDate(given: Date & Fields): Date {
  const copy = new Date(given.getTime()) as Date & Fields
  for (const name of DATE_READERS)
    if (given[name] !== copy[name]) copy[name] = answerOf(() => (given[name] as Method)())
  return copy
}

/**
 * An object of the same class as `given`. Its other methods run on the original, because they may need private fields.
 */
function standIn(given: Fields, fields: Fields, inherited: ReadonlyMap<PropertyKey, unknown>): object {
  return new Proxy(Object.setPrototypeOf(fields, Object.getPrototypeOf(given)), {
    has: (_, name) => name in given,
    get(_, name) {
      if (Object.hasOwn(fields, name)) return fields[name]
      if (inherited.has(name)) return inherited.get(name)
      const value = given[name]
      return typeof value === 'function' && name !== 'constructor' ? value.bind(given) : value
    }
  })
}

/**
 * The text that pg would send for a value, which `toPostgres` may ask for. The driver is never imported, so one of its
 * queries is submitted to a stub of a connection.
 */
function preparedByPg(Query: PgQuery, value: unknown): unknown {
  let prepare: Method | undefined
  const members: Fields = { bind: ({ valueMapper }: { valueMapper: Method }) => (prepare = valueMapper) }
  new Query({ text: 'SELECT $1', values: [null] }).submit(
    new Proxy(members, { get: (_, name) => members[name] ?? ignore })
  )
  return prepare!(value)
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}
