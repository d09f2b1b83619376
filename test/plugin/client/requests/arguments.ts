// Generates the arguments of an INSERT in every form that the drivers take. A caller changes them after each call.
import mysql from 'mysql2'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { random } from '../../../tc-core/core/random.ts'

export interface Call {
  readonly method: 'query' | 'execute' | 'prepared'
  readonly args: readonly unknown[]
  /** Changes all that the arguments hold, in place, so that they stand for the number `n`. */
  fill(n: number): void
}

interface Value {
  readonly value: unknown
  fill(n: number): void
}

/** `item` gets a text or bytes. `n` shows whether the list or object around the value was read in time. */
export const KEPT_TABLE: Readonly<Record<Dialect, string>> = {
  postgres: 'CREATE TABLE kept (id SERIAL PRIMARY KEY, n INT, item TEXT)',
  mysql: 'CREATE TABLE kept (id SERIAL PRIMARY KEY, n INT, item VARCHAR(200))'
}

/** Its state is private, so no copy of its fields works. */
class Amount {
  #cents = 0
  set(cents: number): void {
    this.#cents = cents
  }
  get cents(): number {
    return this.#cents
  }
  toString(): string {
    return `${this.#cents} cents`
  }
  toJSON(): unknown {
    return { cents: this.#cents }
  }
}

/** Its day is that of another time zone, as with the classes of date-fns. */
class ZonedDate extends Date {
  override getDate(): number {
    return super.getDate() + 1
  }
  override toJSON(): string {
    return `day ${this.getDate()}`
  }
}

class Line {
  n = 0
  item: unknown
}

const of = <T>(value: T, fill: (value: T, n: number) => unknown): Value => ({ value, fill: (n) => fill(value, n) })
const around = (value: unknown, { fill }: Value): Value => ({ value, fill })
const digits = (n: number) => Buffer.from(String(n).padStart(4, '0'))
const date = () => of(new Date(), (date, n) => date.setTime(n * 86_400_000))
const zonedDate = () => of(new ZonedDate(), (date, n) => date.setTime(n * 86_400_000))
const amount = () => of(new Amount(), (amount, n) => amount.set(n))
const bytes = () => of(Buffer.alloc(4), (bytes, n) => digits(n).copy(bytes))
const COMMON = [
  date,
  zonedDate,
  amount,
  bytes,
  () => of(new Uint8Array(8).subarray(2, 6), (bytes, n) => bytes.set(digits(n)))
]

/** A method that reads a variable, which no copy of its object has. */
function closure(name: string, result: (n: number, ...args: any[]) => unknown): Value {
  let now = 0
  return { value: { [name]: (...args: unknown[]) => result(now, ...args) }, fill: (n) => (now = n) }
}

function inside(inner: Value, ...shapes: ((value: unknown) => unknown)[]): (() => Value)[] {
  return shapes.map((shape) => () => around(shape(inner.value), inner))
}

const jsonValues = (inner: Value) => [
  ...inside(
    inner,
    (value) => ({ deep: [{ value }] }),
    (value) => [[value], [value]],
    (item) => ({ line: Object.assign(new Line(), { item }) })
  ),
  () => of({ list: [0] }, ({ list }, n) => list.splice(0, 1, n)),
  () => of([0], (list, n) => list.splice(0, 2, n, n)),
  () => closure('toJSON', (n) => ({ n })),
  () => closure('toJSON', (n) => ({ n: (JSON as any).rawJSON(`1234567890123456789${n}`) })),
  () =>
    of(
      {
        n: 0,
        toJSON() {
          return this
        }
      },
      (own, n) => (own.n = n)
    )
]

export function generateCall(seed: number, dialect: Dialect, canPrepare: boolean): Call {
  const { pick } = random(seed)
  const make = (...makers: (() => Value)[]) => pick(makers)()
  const inner = make(...COMMON)
  const listOf = (item: Value) => {
    const list: unknown[] = []
    return of(list, (_, n) => [list.splice(0, 2, n, item.value), item.fill(n)])
  }
  const recordOf = (item: Value, record: object) =>
    of(record, (_, n) => [Object.assign(record, { n, item: item.value }), item.fill(n)])

  /** The forms of a call with this text and these values. */
  function call(method: Call['method'], text: string, values: Value, options?: object): Call {
    const key = dialect === 'postgres' ? 'text' : 'sql'
    const config: Record<string, unknown> = { ...options }
    const fill = (n: number) => {
      // The caller has gone on to another statement in the end.
      config[key] = n === 0 ? 'SELECT 1' : text
      values.fill(n)
    }
    const tagged = Object.assign(Object.create(config), options, { values: values.value })
    const form = method === 'prepared' ? 'text' : pick([options ? 'apart' : 'text', 'apart', 'config', 'tagged'])
    if (form === 'config') config.values = values.value
    const args = { text: [text, values.value], apart: [config, values.value], config: [config], tagged: [tagged] }[
      form
    ]!
    return { method, args, fill }
  }

  if (dialect === 'postgres') {
    const item = make(
      ...COMMON,
      ...jsonValues(inner),
      () => closure('toPostgres', (n) => `own ${n}`),
      () => around({ toPostgres: () => inner.value }, inner),
      () => around([{ toPostgres: (prepare: (value: unknown) => unknown) => `(${prepare([inner.value])})` }], inner)
    )
    return call(
      'query',
      'INSERT INTO kept (n, item) VALUES ($1, $2)',
      listOf(item),
      pick([undefined, { name: 'keep' }])
    )
  }

  const method = pick(['query', 'query', 'execute', canPrepare ? 'prepared' : 'execute'] as const)
  const item =
    method === 'query'
      ? make(
          ...COMMON,
          () => closure('toSqlString', (n) => `CONCAT('own ', ${n})`),
          () => closure('toString', String)
        )
      : make(...COMMON, ...jsonValues(inner), () => around((mysql as any).TypedParameter.BLOB(inner.value), inner))
  const insert = 'INSERT INTO kept (n, item) VALUES'
  const named = (values: Value, name = 'n') =>
    call(method, `${insert} (:${name}, :item)`, values, { namedPlaceholders: true })
  const withGetter = Object.assign(new Amount(), { item: item.value })
  const rows = listOf(item)
  const record = recordOf(item, pick([{}, new Line()]))
  const map = of(new Map(), (map, n) => [map.set('n', n).set('item', item.value), item.fill(n)])
  const set = of(new Set(), (set, n) => [set.clear(), set.add(n).add(item.value), item.fill(n)])
  const forms = [
    () => call(method, `${insert} (?, ?)`, rows),
    () => named(record),
    () =>
      named(
        of(withGetter, (own, n) => [own.set(n), item.fill(n)]),
        'cents'
      ),
    () => call(method, `${insert} ?`, around([[rows.value, rows.value]], rows)),
    () => call(method, `${insert} (?)`, around([set.value], set)),
    () =>
      call(method, 'INSERT INTO kept SET ?', pick([record, around([record.value], record), around([map.value], map)]))
  ]
  return pick(forms.slice(0, { prepared: 1, execute: 3, query: forms.length }[method]))()
}
