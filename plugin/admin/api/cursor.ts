// Encodes the place in a list where the next page begins as an opaque text for URLs, and decodes it.
import type { Cursor } from '../../../tc-core/operator/operator.ts'
import { Refused } from '../../http/validation.ts'

export function cursorText({ begun, xid }: Cursor): string {
  return Buffer.from(JSON.stringify([begun, xid])).toString('base64url')
}

export function parseCursor(text: string): Cursor {
  try {
    const [begun, xid] = JSON.parse(Buffer.from(text, 'base64url').toString())
    if (Number.isSafeInteger(begun) && typeof xid === 'string') return { begun, xid }
  } catch {
    // The text did not come from `cursorText`.
  }
  throw new Refused(400, 'querystring/after must be `next` of an earlier answer')
}
