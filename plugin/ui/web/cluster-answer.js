// The types of GET /api/v1/cluster. They repeat plugin/admin/api/cluster.ts, which would bring the types of the whole server here.

/** @import { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts' */

/**
 * @typedef {object} MemberView
 * @property {string} name
 * @property {string} address empty if it runs in the process of the gateway
 * @property {'member' | 'learner' | 'draining' | 'replaced'} role
 * @property {boolean} up
 * @property {string | null} version
 * @property {string | null} trouble
 * @property {readonly FragmentHealth[] | null} replicas null if it does not answer
 */

/**
 * @typedef {object} ClusterAnswer
 * @property {boolean} ok
 * @property {readonly string[]} troubles
 * @property {string} store
 * @property {readonly MemberView[]} members
 * @property {readonly { fragment: number, leader: string | null }[]} fragments
 * @property {readonly { name: string, transaction: string, control: string }[]} gateways
 */

export {}
