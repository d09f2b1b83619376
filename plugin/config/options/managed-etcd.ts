// What the options of a node that starts its own etcd mean; see docs/reference/stores.md.

/** Without `etcdPort`, the ports follow that of the link, so several nodes on one machine get different ones. */
export const CLIENT_ABOVE_LINK = 1_000
export const PEER_ABOVE_LINK = 2_000
/** The same for a member of a further group. With `etcdPort`, it has the two ports after those of the first group. */
export const GROUP_CLIENT_ABOVE_LINK = 3_000
export const GROUP_PEER_ABOVE_LINK = 4_000

/** As `etcdCertName`: etcd accepts every certificate of the authorities. */
export const ANY_NAME = '*'
