// How long gateways and commands wait for a change of the cluster, and what they say if its answer is lost.

/**
 * How long a caller waits for a node to change the cluster (ms). A read is quick, but before a change the node may wait
 * for a drain, or for several members of etcd that are silent.
 */
export const CHANGE_TIMEOUT_MS = 30_000

export const outcomeUnknown = (reason: string): string =>
  `${reason}. The change may still be made, so check with fastify-seata cluster before you try again`
