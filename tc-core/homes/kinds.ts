// The kind of a transaction is a hash of its application and its name. Transactions of one kind usually lock rows of
// the same tables, so gateways let them begin in the fragment that guards these. If two kinds have the same hash, some
// transactions begin elsewhere, which only costs time.

/** At most this many characters of the application id are hashed, and as many bytes of the name. */
const LENGTH = 256
const PRIME = 0x01000193

/** A kind, and the fragment that guards the first rows of its transactions. */
export type KindHome = readonly [kind: number, home: number]

/** @param name UTF-8, from `start` to `end` */
export function kindOf(applicationId: string, name: Uint8Array, start = 0, end = name.length): number {
  let hash = applicationId.length
  for (let i = Math.min(applicationId.length, LENGTH) - 1; i >= 0; i--)
    hash = Math.imul(hash ^ applicationId.charCodeAt(i), PRIME)
  for (let i = Math.min(end, start + LENGTH) - 1; i >= start; i--) hash = Math.imul(hash ^ name[i]!, PRIME)
  // Keep 30 bits, because V8 stores larger numbers as heap objects.
  return hash >>> 2
}
