// The id of a cluster's data in a store. It comes from the first record of the cluster log, so every store has one, and a backup keeps it.

/**
 * Four groups of hex digits, which no configuration file takes for a number. Empty for an empty store.
 * @param born the id as links carry it: a signed hex number
 */
export function storeIdOf(born: string): string {
  const [, sign, digits] = /^(-?)([0-9a-f]+)$/.exec(born) ?? []
  if (digits === undefined) return born
  const id = BigInt.asUintN(64, sign ? -BigInt(`0x${digits}`) : BigInt(`0x${digits}`))
  return id.toString(16).padStart(16, '0').match(/.{4}/g)!.join('-')
}
