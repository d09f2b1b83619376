// Scans a session or lock owner in a snapshot, and reads only what has to be known while it stays packed. A restart
// reads a million of each, so this code creates no objects, and follows snapshot-format.ts by hand.
import type { Reader } from '../../base/bytes.ts'
import { clearList } from '../../base/collections.ts'
import {
  BRANCH_BYTES,
  HOLDING_BYTES,
  OWNER_BYTES,
  ROW_BYTES,
  SESSION_BYTES,
  storedTextBytes,
  TABLE_BYTES,
  textBytes
} from '../model/footprint.ts'
import { hashStored, joined } from './hash.ts'
import { MAX_PACKED_BYTES } from './packed-map.ts'

/** Skips a text and returns where it begins. */
function text16(r: Reader): number {
  return r.skip(r.i16())
}

function text32(r: Reader): number {
  return r.skip(r.i32())
}

/** The heap bytes of the text that was just skipped. */
function weigh(r: Reader, start: number): number {
  return storedTextBytes(r.bytes, start, r.pos)
}

/** The session that was scanned last. */
export class SessionScan {
  /** The hash of the XID. */
  xid = 0
  applicationId = ''
  transactionServiceGroup = ''
  timeout = 0
  beginTime = 0
  status = 0
  branches = 0
  debts = 0
  /** As `sessionBytes` would say of the object. */
  heapBytes = 0
  /** The encoded application and group of the previous session. The next session mostly has the same. */
  #names = Buffer.alloc(0)
  #namesHeapBytes = 0

  /** Begins after the part's number. Stops early, and returns false, if the session is too large to be packed. */
  read(r: Reader): boolean {
    const most = r.pos + MAX_PACKED_BYTES
    const xid = text16(r)
    this.xid = hashStored(r.bytes, xid, r.pos)
    let heapBytes = SESSION_BYTES + weigh(r, xid)
    this.#readNames(r)
    heapBytes += this.#namesHeapBytes + weigh(r, text16(r))
    this.timeout = r.i32()
    this.beginTime = r.u53()
    r.skip(8)
    this.status = r.u8()
    heapBytes += weigh(r, text16(r))
    this.branches = r.i32()
    for (let left = this.branches; left > 0; left--) {
      // The id, the type and the status.
      r.skip(10)
      heapBytes += BRANCH_BYTES + weigh(r, text16(r)) + weigh(r, text16(r)) + weigh(r, text32(r)) + weigh(r, text32(r))
      r.skip(8)
      // Each home has 6 bytes.
      r.skip(6 * r.i32())
      if (r.pos > most) return false
    }
    this.debts = r.i32()
    this.heapBytes = heapBytes
    return r.pos <= most
  }

  #readNames(r: Reader): void {
    const start = r.pos
    text16(r)
    text16(r)
    const names = this.#names
    if (r.pos - start === names.length && isAt(names, r.bytes, start)) return
    const end = r.pos
    this.#names = Buffer.from(r.bytes.subarray(start, end))
    r.pos = start
    this.applicationId = r.text(r.i16())
    this.transactionServiceGroup = r.text(r.i16())
    this.#namesHeapBytes = textBytes(this.applicationId) + textBytes(this.transactionServiceGroup)
  }
}

function isAt(names: Buffer, bytes: Buffer, at: number): boolean {
  for (let i = names.length - 1; i >= 0; i--) if (names[i] !== bytes[at + i]) return false
  return true
}

/** The lock owner that was scanned last. */
export class OwnerScan {
  /** The hash of the XID. */
  xid = 0
  fragment = 0
  rollbacking = 0
  holdings = 0
  /** As `ownerBytes` would say of the object. */
  heapBytes = 0
  /** The hashes of the owner's rows. The next scan overwrites them. */
  readonly hashes: number[] = []

  /** Begins after the part's number. Stops early, and returns false, if the owner is too large to be packed. */
  read(r: Reader): boolean {
    const { bytes } = r
    const most = r.pos + MAX_PACKED_BYTES
    const xid = text16(r)
    this.xid = hashStored(bytes, xid, r.pos)
    this.heapBytes = OWNER_BYTES + weigh(r, xid)
    this.fragment = r.u16()
    this.rollbacking = r.u8()
    this.holdings = r.u16()
    clearList(this.hashes)
    for (let left = this.holdings; left > 0; left--) {
      r.skip(8)
      const start = text16(r)
      const resource = hashStored(bytes, start, r.pos)
      this.heapBytes += HOLDING_BYTES + weigh(r, start)
      let previous: number | null = null
      for (let rows = r.i32(); rows > 0; rows--) {
        const name = text16(r)
        const table = joined(resource, hashStored(bytes, name, r.pos))
        if (table !== previous) this.heapBytes += TABLE_BYTES + weigh(r, name)
        previous = table
        const pk = text32(r)
        this.heapBytes += ROW_BYTES + weigh(r, pk)
        this.hashes.push(joined(table, hashStored(bytes, pk, r.pos)))
        if (r.pos > most) return false
      }
    }
    return r.pos <= most
  }
}
