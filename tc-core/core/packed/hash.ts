// Hashes of texts for the tables of packed transactions. A text and its bytes in UTF-8 have the same hash.

const FIRST = 0x811c9dc5 | 0
const PRIME = 0x01000193

export function hashText(text: string): number {
  let hash = FIRST
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code > 0x7f) {
      const bytes = Buffer.from(text)
      return hashBytes(bytes, 0, bytes.length)
    }
    hash = Math.imul(hash ^ code, PRIME)
  }
  return mixed(hash)
}

export function hashBytes(bytes: Uint8Array, start: number, end: number): number {
  let hash = FIRST
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, PRIME)
  return mixed(hash)
}

/** The hash that the text has when it is read: damaged bytes are not UTF-8, and become other characters. */
export function hashStored(bytes: Buffer, start: number, end: number): number {
  let hash = FIRST
  for (let i = start; i < end; i++) {
    const byte = bytes[i]!
    if (byte > 0x7f) return hashText(bytes.toString('utf8', start, end))
    hash = Math.imul(hash ^ byte, PRIME)
  }
  return mixed(hash)
}

/** The hash of several texts in this order. */
export function joined(first: number, second: number): number {
  return mixed((Math.imul(first, 0x9e3779b1) + second) | 0)
}

/** Spreads the differences over all bits: a table uses some of the highest and some of the lowest. */
function mixed(hash: number): number {
  const half = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const whole = Math.imul(half ^ (half >>> 13), 0xc2b2ae35)
  return whole ^ (whole >>> 16)
}
