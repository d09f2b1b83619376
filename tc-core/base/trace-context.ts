// The trace and span ids that every gateway and node derives from an XID without communication.
import { NO_SPAN, NO_TRACE } from './traceparent.ts'

/** The hash of the XID in `hashed`, in four parts. It is cached because the same XID often follows. */
const lanes = new Int32Array(4)
let hashed = ''

/** Hashes the text in four independent ways and mixes the results. The ids must be well distributed, not secret. */
function hash(text: string): void {
  if (text === hashed) return
  hashed = text
  let a = 0x2545f491
  let b = 0x6c078965
  let c = 0x1b873593
  let d = 0x5bd1e995
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    a = Math.imul(a ^ code, 0x01000193) ^ (a >>> 15)
    b = Math.imul(b ^ code, 0x85ebca6b) ^ (b >>> 13)
    c = Math.imul(c ^ code, 0xc2b2ae35) ^ (c >>> 16)
    d = Math.imul(d ^ code, 0x27d4eb2f) ^ (d >>> 14)
  }
  lanes[0] = mixed(a ^ (b >>> 7))
  lanes[1] = mixed(b ^ (c >>> 11))
  lanes[2] = mixed(c ^ (d >>> 5))
  lanes[3] = mixed(d ^ (a >>> 9))
}

function mixed(lane: number): number {
  let n = lane
  n = Math.imul(n ^ (n >>> 16), 0x7feb352d)
  n = Math.imul(n ^ (n >>> 15), 0x846ca68b)
  return n ^ (n >>> 16)
}

const BYTES = Array.from({ length: 256 }, (_, i) => i.toString(16).padStart(2, '0'))

function hex(n: number): string {
  return BYTES[n >>> 24]! + BYTES[(n >>> 16) & 255]! + BYTES[(n >>> 8) & 255]! + BYTES[n & 255]!
}

/** The trace id of a transaction whose client sent no traceparent. */
export function traceIdOf(xid: string): string {
  hash(xid)
  const id = hex(lanes[0]!) + hex(lanes[1]!) + hex(lanes[2]!) + hex(lanes[3]!)
  return id === NO_TRACE ? `${'0'.repeat(31)}1` : id
}

/** Tests whether an XID has this trace id. It rules out nearly all without making their ids. */
export function hasTraceId(id: string): (xid: string) => boolean {
  const first = Number.parseInt(id.slice(0, 8), 16) | 0
  return (xid) => {
    hash(xid)
    return lanes[0] === first && traceIdOf(xid) === id
  }
}

/** A number from 0 to 1, equally distributed over all XIDs. */
export function rankOf(xid: string): number {
  hash(xid)
  return (lanes[3]! >>> 0) / 2 ** 32
}

/** For a span that no SDK knows. */
export function randomSpanId(): string {
  return hex(Math.random() * 2 ** 32) + hex((Math.random() * 2 ** 32) | 1)
}

/** The id of the span that represents the transaction itself. */
export function rootSpanIdOf(xid: string): string {
  hash(xid)
  const id = hex(mixed(lanes[0]! ^ lanes[2]!)) + hex(mixed(lanes[1]! + lanes[3]!))
  return id === NO_SPAN ? `${'0'.repeat(15)}1` : id
}
