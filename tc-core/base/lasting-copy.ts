// Copies of bytes that are kept for a second or so, which is long enough to reach V8's old generation. `Buffer.from`
// would put them into Node's common pool, between short-lived buffers, and the whole pool would then stay until a major
// collection. V8 starts one for every 64 MB that pile up like this.

const POOL_BYTES = 64 * 1024
/** Larger copies get memory of their own, so that little of a pool stays unused. */
const MAX_POOLED_BYTES = POOL_BYTES / 8

let pool = Buffer.alloc(0)
let used = 0

export function lastingCopy(bytes: Uint8Array): Buffer {
  const copy = bytes.length > MAX_POOLED_BYTES ? Buffer.allocUnsafeSlow(bytes.length) : fromPool(bytes.length)
  copy.set(bytes)
  return copy
}

function fromPool(length: number): Buffer {
  if (used + length > pool.length) {
    pool = Buffer.allocUnsafeSlow(POOL_BYTES)
    used = 0
  }
  used += length
  return pool.subarray(used - length, used)
}
