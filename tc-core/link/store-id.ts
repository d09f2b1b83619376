// The id of a cluster's data in a store. It comes from the first record of the cluster log, so every store has one, and
// a backup keeps it.
// Each restore begins a new generation, numbered by its time (Unix ms). The full id, ID.GENERATION, tells a restored
// copy from its original.

/**
 * Four groups of hex digits, which no configuration file takes for a number. Empty for an empty store.
 * @param born the id as links carry it: a signed hex number, perhaps with a generation
 */
export function storeIdOf(born: string): string {
  const [, sign, digits] = /^(-?)([0-9a-f]+)(\.\d+)?$/.exec(born) ?? []
  if (digits === undefined) return born
  const id = BigInt.asUintN(64, sign ? -BigInt(`0x${digits}`) : BigInt(`0x${digits}`))
  return id.toString(16).padStart(16, '0').match(/.{4}/g)!.join('-')
}

export const withGeneration = (id: string, generation = 0) => (generation === 0 ? id : `${id}.${generation}`)

export const generationOf = (id: string) => Number(id.split('.')[1] ?? 0)

export const fullIdOf = (born: string) => withGeneration(storeIdOf(born), generationOf(born))

/** Whether two ids in the same form differ at most in their generations. */
export const isSameOrigin = (a: string, b: string) => a.split('.')[0] === b.split('.')[0]

/** Whether a full id fits the option storeId. If the option names no generation, every generation fits. */
export const isWanted = (id: string, wanted: string) => id === wanted || id.startsWith(`${wanted}.`)
