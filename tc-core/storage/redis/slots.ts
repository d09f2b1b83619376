// The hash slots of a Redis Cluster: the slot of a key, and which nodes have which slots.
import { pairsIn } from './replies.ts'

export const SLOTS = 16_384
/**
 * The host that Redis reports for a node that should announce a hostname, and has none. Unlike an empty host, it does
 * not mean that of the node that answers.
 */
export const UNKNOWN_HOST = '?'

/** Consecutive slots of one shard. */
export interface SlotRange {
  readonly first: number
  readonly last: number
  /** HOST:PORT of the shard's nodes, its leader first. */
  readonly nodes: readonly string[]
  /** By node: the name that it announces beside its IP address, for TLS. */
  readonly hostnames?: ReadonlyMap<string, string>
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
    const hostnames = new Map<string, string>()
    const nodes = listed.filter(Array.isArray).flatMap(([endpoint, port, _id, metadata]) => {
      if (!Number.isInteger(port)) return []
      const { ip = UNKNOWN_HOST, hostname } = pairsIn(metadata)
      const host = String(endpoint ?? '')
      const address = `${(host === UNKNOWN_HOST ? ip : host) || own}:${port}`
      if (hostname) hostnames.set(address, hostname)
      return address
    })
    return nodes.length > 0 ? { first: Number(first), last: Number(last), nodes, hostnames } : []
  })
}
