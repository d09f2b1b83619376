// The form of an XID that comes from outside, and the headers that carry one.
import { SeataError } from './errors.ts'

/** The first header is Seata's. nginx drops names with an underscore by default, so the second is sent as well. */
export const XID_HEADERS = ['TX_XID', 'Seata-Xid'] as const

/** The length of the column `xid` in Seata's tables. */
const MAX_XID_LENGTH = 128
const XID = /^[\w.:%[\]-]+:\d{1,5}:\d{1,19}$/

export function isXid(text: unknown): text is string {
  return typeof text === 'string' && text.length <= MAX_XID_LENGTH && XID.test(text)
}

export function checkXid(text: unknown): asserts text is string {
  if (!isXid(text))
    throw new SeataError('SEATA_XID_INVALID', `an XID is host:port:number, with at most ${MAX_XID_LENGTH} characters`)
}
