// The time limit that gateways and commands share for a change of the cluster.

/**
 * How long a caller waits for a node to change the cluster (ms). A read is quick, but before a change the node may wait
 * for a drain, or for several members of etcd that are silent.
 */
export const CHANGE_TIMEOUT_MS = 30_000
