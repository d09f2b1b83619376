// All messages by type code, and complete bodies in Seata's own serializer (codec 1): a type code followed by the
// fields.
// To add a message, add its schema to one of the files in this folder.
import { type Reader, ShortInput, type Writer } from '../../base/bytes.ts'
import { BadLength, type Dialect } from '../../base/fields.ts'
import { type AnyMessage, Registry, readFields, UnreadableMessage, writeFields } from '../../base/schema.ts'
import { BatchResult, MergedWarp, MergeResult, plain, UnknownType } from './envelope.ts'
import * as operate from './operate.ts'
import * as register from './register.ts'

export * from './branch.ts'
export * from './envelope.ts'
export * from './operate.ts'
export * from './register.ts'
export * from './transaction.ts'

export const messages = new Registry([
  ...plain.schemas,
  ...Object.values(register),
  ...Object.values(operate),
  MergedWarp,
  MergeResult,
  BatchResult
])

/** The schema for a type code. Throws {@link UnknownType}. */
export function schemaOf(code: number) {
  const t = messages.find(code)
  if (!t) throw new UnknownType(code)
  return t
}

/** Reads a body: type code and fields. Ignores bytes after the last field, as the Java server does. */
export function readBody(r: Reader, d: Dialect): AnyMessage {
  return readFields(schemaOf(r.u16()), r, d)
}

export function writeBody(w: Writer, message: AnyMessage, d: Dialect): void {
  w.u16(message.type)
  writeFields(schemaOf(message.type), w, message, d)
}

/** Whether the error was caused by an invalid body: incomplete, malformed, or of an unknown type. */
export function isBadBody(error: unknown): error is Error {
  return (
    error instanceof ShortInput ||
    error instanceof BadLength ||
    error instanceof UnknownType ||
    error instanceof UnreadableMessage
  )
}
