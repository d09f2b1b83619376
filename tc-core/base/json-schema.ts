// Short forms for JSON schemas, from which TypeBox derives the types. Every field has a description, so that OpenAPI
// has one.
// TypeBox's own builders would load 373 modules at every start, so only its types are imported.
import type { Static } from 'typebox'

export interface Schema {
  readonly description: string
}

type Fields = Readonly<Record<string, Schema>>
type DeepReadonly<T> = { readonly [Key in keyof T]: DeepReadonly<T[Key]> }

/** The type of the values that fit a schema. */
export type TypeOf<S extends Schema> = DeepReadonly<Static<S>>

const scalar =
  <const Type extends string>(type: Type, rules: object = {}) =>
  (description: string, more: object = {}) => ({ type, ...rules, description, ...more })

export const text = scalar('string')
export const flag = scalar('boolean')
export const number = scalar('number', { minimum: 0 })
export const whole = scalar('integer', { minimum: 0 })
export const time = (description: string, more?: object) => whole(`${description} (Unix time in ms)`, more)

// TypeBox reads `enum` and `required` only from tuples.
export function oneOf<const Value extends string>(values: readonly Value[], description: string) {
  return { ...text(description), enum: values as [Value] }
}

export function list<Item extends Schema>(items: Item, description: string, more: object = {}) {
  return { type: 'array' as const, items, description, ...more }
}

/** An object without other fields. All of its fields are there, except `optional` ones. */
export function object<Required extends Fields, Optional extends Fields = Record<never, never>>(
  fields: Required,
  description: string,
  optional = {} as Optional
) {
  return {
    type: 'object' as const,
    description,
    required: Object.keys(fields) as [keyof Required & string],
    properties: { ...fields, ...optional },
    additionalProperties: false as const
  }
}

export function orNull<S extends Schema>({ description, ...rest }: S) {
  return { description, anyOf: [rest, { type: 'null' }] as [Omit<S, 'description'>, { type: 'null' }] }
}
