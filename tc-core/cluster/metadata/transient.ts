// The nodes of peers are transient: each has a new name at every start. So it leaves the cluster when it stops, and is removed when it is gone.

/** Names of nodes that people choose have no colon. */
const PREFIX = 'peer:'

export const transientName = (unique: string) => PREFIX + unique

export const isTransient = (name: string) => name.startsWith(PREFIX)

/** The name of the gateway in the process of a transient node. */
export const gatewayOf = (name: string) => name.slice(PREFIX.length)
