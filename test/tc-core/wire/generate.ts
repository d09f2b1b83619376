// Generates messages from their schemas. A new schema needs no change here, a new field type one line.
// FUZZ_SEED and FUZZ_FACTOR select other runs and more of them. A failure prints its seed and the smallest case.
import type { Arbitrary } from 'fast-check'
import * as fc from 'fast-check'
import * as fields from '../../../tc-core/base/fields.ts'
import type { AnyMessage, Schema } from '../../../tc-core/base/schema.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import { IS_LONG } from '../../support/runs.ts'

const factor = Number(process.env.FUZZ_FACTOR ?? (IS_LONG ? 1 : 0.25))
export const runs = (numRuns: number) => ({
  seed: Number(process.env.FUZZ_SEED ?? 20260),
  numRuns: Math.ceil(numRuns * factor)
})

export const dialects = ([0, 1, 2] as const).flatMap((version) =>
  [false, true].map((shortMsg): fields.Dialect => ({ version, shortMsg }))
)

// Long texts end near the lengths at which they are cut. Single UTF-16 units produce incomplete surrogate pairs.
const long = fc
  .tuple(fc.constantFrom(255, 32767), fc.integer({ min: -5, max: 5 }), fc.constantFrom('a', 'ö', '€', '😀'), fc.nat(3))
  .map(([max, more, character, before]) => {
    const size = Buffer.byteLength(character)
    return 'x'.repeat(before) + character.repeat(Math.ceil((max + more - before) / size))
  })
const text = fc.oneof(
  { weight: 8, arbitrary: fc.string({ maxLength: 12 }) },
  { weight: 4, arbitrary: fc.string({ unit: 'binary', maxLength: 8 }) },
  { weight: 2, arbitrary: fc.array(fc.nat(0xffff), { maxLength: 6 }).map((units) => String.fromCharCode(...units)) },
  { weight: 1, arbitrary: long }
)

/** How a text arrives: complete characters up to `max` bytes. */
function sent(text: string, max: number): string {
  let kept = ''
  let bytes = 0
  for (const character of text.toWellFormed()) {
    bytes += Buffer.byteLength(character)
    if (bytes > max) break
    kept += character
  }
  return kept
}

interface Kind {
  readonly values: Arbitrary<unknown>
  /** The value after transmission, if it differs. */
  sent?(value: any, d: fields.Dialect): unknown
}

const plainMessage = fc.constantFrom(...m.plain.schemas).chain((t) => messageOf(t))

/** Generators by field type. They are found by their `write` function, because `when` creates new field objects. */
const kinds = new Map<unknown, Kind>([
  [fields.u8.write, { values: fc.oneof(fc.constantFrom(0, 1), fc.nat(255)) }],
  [fields.i8.write, { values: fc.integer({ min: -128, max: 127 }) }],
  [fields.u16.write, { values: fc.nat(0xffff) }],
  [fields.i32.write, { values: fc.integer() }],
  [fields.u53.write, { values: fc.maxSafeNat() }],
  [fields.i64.write, { values: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }) }],
  [fields.bool8.write, { values: fc.boolean() }],
  [fields.bool16.write, { values: fc.boolean() }],
  [fields.text16.write, { values: text.filter((v) => Buffer.byteLength(v) <= 32767), sent: (v) => sent(v, 32767) }],
  [fields.str16.write, { values: text, sent: (v) => sent(v, 32767) }],
  [fields.str32.write, { values: text, sent: (v) => sent(v, Infinity) }],
  [fields.msg.write, { values: text, sent: (v, d) => sent(v, d.shortMsg ? 255 : 32767) }],
  [
    m.MergedWarp.fields.messages.write,
    {
      values: fc.array(plainMessage, { maxLength: 4 }),
      sent: (v: AnyMessage[], d) => v.map((inner) => normal(inner, d))
    }
  ],
  [m.MergedWarp.fields.msgIds.write, { values: fc.array(fc.integer(), { maxLength: 5 }) }]
])

function kindOf(t: Schema, name: string): Kind {
  const kind = kinds.get(t.fields[name]!.write)
  if (!kind) throw new Error(`nothing generates the field ${name} of ${t.name}`)
  return kind
}

export function messageOf(t: Schema): Arbitrary<AnyMessage> {
  const values = t.entries.map(([name]) => [name, kindOf(t, name).values] as const)
  return fc.record(Object.fromEntries(values)).map((fields) => ({ type: t.code, ...fields }))
}

/** The message as the other side reads it: fields that are not sent have their initial values. */
export function normal(message: AnyMessage, d: fields.Dialect): AnyMessage {
  const t = m.schemaOf(message.type)
  const values = message as unknown as Record<string, unknown>
  const read: Record<string, unknown> = {}
  for (const [name, field] of t.entries) {
    const absent = field.when !== undefined && !field.when(values, d)
    read[name] = absent ? field.initial : (kindOf(t, name).sent?.(values[name], d) ?? values[name])
  }
  return { type: message.type, ...read }
}
