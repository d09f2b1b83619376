// Schemas: each one declares a message or a log effect, and provides its encoder, its decoder and its TypeScript type.
import type { Reader, Writer } from './bytes.ts'
import { BadLength, type Dialect, type Field } from './fields.ts'

export type Fields = Readonly<Record<string, Field<unknown>>>

export interface Schema<C extends number = number, F extends Fields = Fields> {
  readonly code: C
  /** Seata's name of the message. */
  readonly name: string
  readonly fields: F
  readonly entries: readonly (readonly [string, Field<unknown>])[]
  /** The fields follow an i32 with their total length, as in Seata's envelopes. */
  readonly sized: boolean
  /** Compiled when the schema is first used. */
  codec: Codec | null
}

/** Reads, writes or skips all fields of a schema in order. */
interface Codec {
  read(r: Reader, d: Dialect): { type: number }
  write(w: Writer, message: AnyMessage, d: Dialect): void
  skip(r: Reader): void
}

/** The type of a schema's messages: its code as `type`, and one property per field. */
export type MessageOf<T> =
  T extends Schema<infer C, infer F> ? { type: C } & { [K in keyof F]: F[K] extends Field<infer V> ? V : never } : never

/** A message of any schema: `type` is the code, and the schema defines the fields. */
export interface AnyMessage {
  readonly type: number
}

/** The bytes are not a valid message, and more input would not help. */
export class UnreadableMessage extends Error {}

/** Declares a message: its type code, its name, and its fields in the order in which they are encoded. */
export function schema<const C extends number, F extends Fields>(
  code: C,
  name: string,
  fields: F,
  sized = false
): Schema<C, F> {
  const entries = Object.entries(fields)
  return { code, name, fields, entries, sized, codec: null }
}

/**
 * Generates the code of a schema as source text, once. A generic loop would see objects of every shape, which V8 cannot
 * optimize. It also gives all messages of a schema the same shape. The source contains only names from our own schemas,
 * never input.
 */
function compile({ code, entries }: Schema): Codec {
  const fields = entries.map(([, field]) => field)
  const key = (i: number) => JSON.stringify(entries[i]![0])
  const each = (line: (i: number) => string) => fields.map((_, i) => line(i)).join('\n')
  const ifThere = (i: number) => (fields[i]!.when === undefined ? '' : `if (f${i}.when(m, d)) `)
  const source = `
    ${each((i) => `const f${i} = fields[${i}], i${i} = f${i}.initial`)}
    return {
      read(r, d) {
        const m = { type: code, ${each((i) => `${key(i)}: i${i},`)} }
        ${each((i) => `${ifThere(i)}m[${key(i)}] = f${i}.read(r, d)`)}
        return m
      },
      write(w, m, d) {
        ${each((i) => `${ifThere(i)}f${i}.write(w, m[${key(i)}] ?? i${i}, d)`)}
      },
      skip(r) {
        ${each((i) => `f${i}.skip(r)`)}
      }
    }`
  return new Function('code', 'fields', source)(code, fields) as Codec
}

function codecOf(t: Schema): Codec {
  return (t.codec ??= compile(t))
}

/** Reads the fields of `t`; throws ShortInput if they are incomplete. */
export function readFields<T extends Schema>(t: T, r: Reader, d: Dialect): MessageOf<T> {
  if (!t.sized) return codecOf(t).read(r, d) as MessageOf<T>
  const outerEnd = r.end
  r.end = envelopeEnd(r)
  const message = codecOf(t).read(r, d)
  r.pos = r.end
  r.end = outerEnd
  return message as MessageOf<T>
}

/** Reads the i32 length of an envelope and returns where the envelope ends. */
export function envelopeEnd(r: Reader): number {
  const size = r.i32()
  if (size < 0) throw BadLength.instance
  const start = r.skip(size)
  const end = r.pos
  r.pos = start
  return end
}

/** Writes the fields of `t`. Fields whose `when` is false are left out; missing values are written as `initial`. */
export function writeFields(t: Schema, w: Writer, message: AnyMessage, d: Dialect): void {
  if (!t.sized) return codecOf(t).write(w, message, d)
  const start = w.room(4)
  codecOf(t).write(w, message, d)
  w.setI32(start, w.pos - start - 4)
}

/** Skips the fields of a schema without conditional fields. No request has any. */
export function skipFields(t: Schema, r: Reader): void {
  codecOf(t).skip(r)
}

/** A set of schemas that can be found by code. */
export class Registry<T extends Schema = Schema> {
  readonly schemas: readonly T[]
  readonly #byCode: (T | undefined)[] = []

  constructor(schemas: readonly T[]) {
    this.schemas = schemas
    for (const t of schemas) {
      if (this.#byCode[t.code]) throw new Error(`two tables with code ${t.code}`)
      this.#byCode[t.code] = t
    }
  }

  find(code: number): T | undefined {
    return this.#byCode[code]
  }
}
