// What the options of a node that starts its own etcd mean; see docs/reference/stores.md.

/**
 * Without `etcdPort`, etcd's ports are this far above the link's, so several nodes on one machine get different ones.
 */
export const CLIENT_ABOVE_LINK = 1_000
export const PEER_ABOVE_LINK = 2_000
/**
 * The offsets for a member of a further etcd group. With `etcdPort`, that member uses the two ports after the first
 * group's.
 */
export const GROUP_CLIENT_ABOVE_LINK = 3_000
export const GROUP_PEER_ABOVE_LINK = 4_000

/** With this value of `etcdCertName`, etcd accepts every certificate that the authorities have signed. */
export const ANY_NAME = '*'
