// The hash slots of a Redis Cluster: the slot of a key, and which nodes have which slots.

export const SLOTS = 16_384

/** Consecutive slots of one shard. */
export interface SlotRange {
  readonly first: number
  readonly last: number
  /** HOST:PORT of the shard's nodes, its leader first. */
  readonly nodes: readonly string[]
}

/** CRC-16/XMODEM of the text between the first braces, or of the whole key if there is none. */
export function slotOf(key: string): number {
  const tag = /^[^{]*\{([^}]*)\}/.exec(key)?.[1] || key
  let crc = 0
  for (const byte of Buffer.from(tag)) {
    crc ^= byte << 8
    for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff
  }
  return crc % SLOTS
}

/** Reads the reply of `node` to CLUSTER SLOTS. What is not understood is left out. */
export function rangesIn(reply: unknown, node: string): SlotRange[] {
  const own = node.slice(0, node.lastIndexOf(':'))
  return (Array.isArray(reply) ? reply : []).filter(Array.isArray).flatMap(([first, last, ...listed]) => {
    const nodes = listed
      .filter(Array.isArray)
      .flatMap(([host, port]) => (Number.isInteger(port) ? `${String(host ?? '') || own}:${port}` : []))
    return nodes.length > 0 ? { first: Number(first), last: Number(last), nodes } : []
  })
}
