// Reads what routing needs from the body of a request.
import { Reader } from '../../tc-core/base/bytes.ts'
import { str16 } from '../../tc-core/base/fields.ts'
import type { AnyMessage } from '../../tc-core/base/schema.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { isBadBody, readBody } from '../../tc-core/wire/messages/index.ts'

export function typeOf({ bytes, start }: LinkRequest): number {
  return bytes.readUInt16BE(start)
}

/** A body that cannot be read has the type 0. */
export function messageOf({ bytes, start, end, dialect }: LinkRequest): AnyMessage {
  try {
    return readBody(new Reader(bytes, start, end), dialect)
  } catch (error) {
    if (!isBadBody(error)) throw error
    return { type: 0 }
  }
}

/** The XID is the first field of every request except for a begin. */
export function xidOf({ bytes, start, end, dialect }: LinkRequest): string {
  return str16.read(new Reader(bytes, start + 2, end), dialect)
}
