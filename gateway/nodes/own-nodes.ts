// Divides the nodes among the gateways, without messages: all gateways know the same names. While they do not, load is
// uneven, and nothing worse.

/**
 * The nodes at which `me` begins its transactions. Imagine the nodes as equal pieces of a line, and the gateways too: a
 * gateway gets the nodes beside its piece, each as often as they overlap. So every node has the same share, whatever
 * the two numbers are.
 * @param gateways empty or without `me` until it has announced itself
 */
export function ownNodes(me: string, gateways: readonly string[], nodes: readonly string[]): string[] {
  const place = gateways.toSorted().indexOf(me)
  if (place < 0) return []
  const sorted = nodes.toSorted()
  return sorted.map((_, n) => sorted[Math.floor((place * sorted.length + n) / gateways.length)]!)
}
