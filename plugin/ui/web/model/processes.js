// Merges the two reports of a peer, as a node and as a gateway, into one process.

/** @import { ProcessStatus } from '../../../admin/api/status-view.ts' */

/**
 * The name that the node in the process of this gateway has, if that is a peer.
 * @param {string} gateway
 */
export const peerNameOf = (gateway) => `peer:${gateway}`

/** @param {{ name: string }} node */
export const isPeer = ({ name }) => name.startsWith(peerNameOf(''))

/**
 * @param {readonly ProcessStatus[]} items
 * @returns {(Omit<ProcessStatus, 'role'> & { role: string })[]}
 */
export function processesOf(items) {
  return items.flatMap((item) => {
    if (item.role === 'gateway' && items.some(({ name }) => name === peerNameOf(item.name))) return []
    return { ...item, role: isPeer(item) ? 'peer' : item.role }
  })
}
