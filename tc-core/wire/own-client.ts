// What our client and our gateway tell each other beyond Seata's protocol. Other servers and clients ignore it.

/**
 * A line in the `extraData` of a registration: the client understands a goodbye. That is a ping from a gateway that
 * stops. The client answers with a pong, and sends no more requests over that connection, so none is lost at its end.
 */
export const HEARS_GOODBYE = 'goodbye=ping\n'

/** In the refusal of a registration that says nothing about the client, and may succeed later. */
export const NO_CLIENTS = 'this server takes no clients now'

/**
 * The end of the version that a gateway tells this client if it has Java servers. It cannot tell their versions: they
 * may be out of reach at that moment, and may be replaced while the client stays connected.
 */
export const HAS_JAVA_SERVERS = '-java'
