// The times that decide how fast a failure is noticed and a new leader serves, all in ms. A wrong guess costs time,
// never safety. test/tc-core/link/failover-times.test.ts asserts the order that they need.

/**
 * Each side of a link sends a frame this often. For a slower network, raise this: the times that depend on the network
 * follow from it.
 */
export const HEARTBEAT_MS = 150
/** How often a node checks these times, because no event announces them. */
export const TICK_MS = 50

// A node falls silent.

/** The silent node's counter in the store is watched from now on, because that takes a while to give a result. */
export const PEER_QUIET_MS = HEARTBEAT_MS + 50
/** The node may be frozen or disconnected. */
export const PEER_SILENT_MS = 3 * HEARTBEAT_MS
/** The node's links are closed. A node that has stepped aside for it takes over, if a gateway reaches that node. */
export const LINK_SILENT_MS = 20 * HEARTBEAT_MS

// The counter in the store.

/** How often a node increments its counter. */
export const COUNTER_BEAT_MS = 100
/** How often other nodes read the counter. */
export const COUNTER_LOOK_MS = 60
/** After this time without a change, the node counts as silent. */
export const COUNTER_STILL_MS = 3 * COUNTER_BEAT_MS

// The store confirms nothing.

/** From this time of a write on, it matters whether the other nodes write more quickly. */
export const SLOW_WRITE_MS = 50
/** A leader accepts no requests while one has waited this long for the store. */
export const STALL_MS = 400
/**
 * After this further time, the node no longer counts as a leader, so that one with a better way to the store takes
 * over.
 */
export const TROUBLE_MS = 200
/** A store that has not answered for this long is down. Shorter hiccups are not reported as an outage. */
export const OUTAGE_MS = 2_000
/** Up to here the store may be only slow, because a request waits for the append before its own. */
export const LONG_STALL_MS = 2 * OUTAGE_MS

// The election.

/** How much longer each place in the order waits than the place before. */
export const ELECTION_STEP_MS = HEARTBEAT_MS
/** How long to wait for nodes that were not heard yet: they may be starting too. */
export const UNHEARD_MS = 2 * HEARTBEAT_MS
/** How long a fragment is reserved for the node that it was transferred to, or that has just claimed it. */
export const RESERVATION_MS = PEER_SILENT_MS + 50
/** A claim that takes longer is considered stuck. */
export const CLAIM_MS = 2 * RESERVATION_MS

// A new link.

/** The longest pause between two attempts. */
export const REDIAL_MAX_MS = 500
/**
 * Time limit until the link is up. The kernel accepts connections even for a frozen process, so CONNECT_MS alone is not
 * enough.
 */
export const LINK_UP_MS = 10 * HEARTBEAT_MS
/** Time limit for the TCP connection. */
export const CONNECT_MS = LINK_UP_MS - 500
/** A connection without a complete handshake is closed after this time. */
export const HELLO_MS = LINK_SILENT_MS
/** How long a node that has started waits to hear how far the others have read, before it claims a lead. */
export const MEET_MS = CONNECT_MS
/** Time for two living nodes to link to each other. They read the cluster log every second. */
export const DIAL_MS = REDIAL_MAX_MS + LINK_UP_MS

// Meanwhile, clients wait.

/**
 * How long a change of leader may take. A leader also keeps a request for this long while its store does not answer.
 */
export const PARK_MS = LINK_SILENT_MS + DIAL_MS
/**
 * The default of `outageWait`: how long a request may wait, at the gateway and at leaders together. From 1.6 on, Java's
 * RM waits 15 s. seata-go waits 20 s, and all others 30 s.
 */
export const OUTAGE_WAIT_MS = 13_000
/** Like OUTAGE_WAIT_MS, for a commit or a rollback. Java waits 30 s for their answers, and so does our client. */
export const DECISION_MS = 25_000
