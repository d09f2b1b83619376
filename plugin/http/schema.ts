// Short forms for the JSON schemas of the HTTP API. Every field has a description, so that OpenAPI has one.

export interface Schema {
  readonly description?: string
  readonly [keyword: string]: unknown
}

export const text = (description: string, more: object = {}): Schema => ({ type: 'string', description, ...more })
export const flag = (description: string, more: object = {}): Schema => ({ type: 'boolean', description, ...more })
/** A whole number, not negative. */
export const whole = (description: string, more: object = {}): Schema => ({
  type: 'integer',
  minimum: 0,
  description,
  ...more
})
export const time = (description: string, more?: object): Schema => whole(`${description} (Unix time in ms)`, more)
export const oneOf = (values: readonly string[], description: string): Schema => text(description, { enum: values })
export const list = (items: Schema, description: string, more: object = {}): Schema => ({
  type: 'array',
  items,
  description,
  ...more
})

type Fields = Readonly<Record<string, Schema>>

/** An object without other fields. All of its fields are there, except `optional` ones. */
export function object(fields: Fields, description: string, optional: Fields = {}): Schema {
  return {
    type: 'object',
    description,
    required: Object.keys(fields),
    properties: { ...fields, ...optional },
    additionalProperties: false
  }
}

export function orNull(schema: Schema): Schema {
  const { description, ...rest } = schema
  return { description, anyOf: [rest, { type: 'null' }] }
}

/** The description of a route, with its answer to status 200. */
export function about(summary: string, answer: Schema) {
  return { summary, tags: ['operators'], response: { 200: answer } }
}
