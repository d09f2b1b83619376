// The limits of the product. Everything that can grow has one, and tests check what happens there.
// Users can set the limits in `Limits`, see plugin/config/options/options.ts.

export interface Limits {
  /** Active global transactions of a fragment. Further begins are refused. */
  maxTransactions: number
  /** Branches of a transaction. */
  maxBranches: number
  /** Rows in the lock key of a branch. */
  maxLockKeys: number
  /** Bytes of a transaction name, an application id or a transaction service group. */
  maxNameBytes: number
  /** Bytes of a branch's application data (Java's `server.applicationDataLimit`). */
  maxApplicationDataBytes: number
  /** Ended transactions per fragment whose outcome is remembered. */
  maxOutcomes: number
  /** Client connections of a gateway. Further connections are closed. */
  maxClients: number
  /** Unanswered requests of a connection. At the limit, the gateway stops reading from it. */
  maxInFlight: number
  /**
   * Unanswered requests of all connections of a gateway. At the limit, begins are refused, so that existing
   * transactions can end.
   */
  maxWaiting: number
  /** Requests that a gateway parks while their fragment has no leader. Further requests are refused. */
  maxParked: number
}

/** How close a process is to one of its limits. */
export interface Usage {
  readonly used: number
  readonly limit: number
  /** How often the limit has refused something since the start. */
  readonly refused: number
}

export const DEFAULT_LIMITS: Readonly<Limits> = {
  maxTransactions: 500_000,
  maxBranches: 5_000,
  maxLockKeys: 50_000,
  maxNameBytes: 512,
  maxApplicationDataBytes: 64_000,
  maxOutcomes: 1_000_000,
  maxClients: 10_000,
  maxInFlight: 20_000,
  maxWaiting: 5_000,
  maxParked: 50_000
}

/** Bytes of effects that wait for the log. Above this, the fragment accepts no more requests. */
export const MAX_UNCONFIRMED_BYTES = 32 * 1024 * 1024
/** Parts of a table for row locks. With this many, rows spread evenly over the largest possible number of fragments. */
export const MAX_LOCK_PARTS = 1024
/** Branch ids that a leader may assign ahead of its confirmed log. A new leader skips this many ids. */
export const BRANCH_ID_GAP = 2 ** 24
/**
 * Phase-two calls in flight to one resource of one application, or more if it answers many (core/model/call-queue.ts).
 * Further calls are queued.
 */
export const MAX_CALLS_PER_RESOURCE = 512
/** With this many calls in such a queue, that application gets no new branches for that resource. */
export const MAX_CALLS_IN_LINE = 10_000
/**
 * An application also gets no new branches while this many callers wait long in the queue, because these take
 * `maxWaiting` from others.
 */
export function maxCallersInLine({ maxWaiting }: Pick<Limits, 'maxWaiting'>): number {
  return Math.max(MAX_CALLS_PER_RESOURCE, 0.8 * maxWaiting)
}
/** Retries of one service that may fail in each second at one node. See core/step/retry-budget.ts. */
export const FAILING_RETRIES_PER_SECOND = 1_000
/** With this many failing branches of one service in a fragment, operators are alerted. */
export const ALERTED_BACKLOG = 10_000
/** Requests of a fragment that wait for the homes of their rows. Further requests are refused. */
export const MAX_WAITING_FOR_HOMES = 20_000
/** Bytes of answers in a client's socket above which the gateway stops reading from that client. */
export const MAX_UNSENT_BYTES = 1024 * 1024
/** Bytes of answers in a client's socket above which the connection is closed, because the client does not read. */
export const MAX_UNSENT_BYTES_HARD = 64 * 1024 * 1024
/**
 * Bytes of incomplete frames of all connections of a gateway. Above this, the connections that hold most are closed.
 */
export const MAX_HELD_BYTES = 256 * 1024 * 1024
/**
 * Bytes that wait to be read by all clients of a gateway. Above this, the connections with the most unread bytes are
 * closed.
 */
export const MAX_UNREAD_BYTES = 512 * 1024 * 1024
/** Approximate memory for the resource ids of one connection (bytes). Further registrations are refused. */
export const MAX_RESOURCES_BYTES = 4 * 1024 * 1024
/** The same for all connections of a gateway. */
export const MAX_ALL_RESOURCES_BYTES = 128 * 1024 * 1024
/** Largest size of an unpacked body for bzip2 and 7z. bzip2 takes about a second for 10 MB. */
export const MAX_SLOW_UNPACKED_BYTES = 1024 * 1024
/**
 * Zip entries or 7z chunks in a packed body, because each one takes time. Java clients send one zip entry, and about 16
 * chunks per MiB.
 */
export const MAX_PACKED_PIECES = 64

const KiB = 1024
const MiB = 1024 * KiB

/** Sizes in bytes that depend on each other. {@link findSizeConflicts} checks that they fit. */
export interface Sizes {
  /** A text with a two-byte length, as in Seata's own serializer: names, XIDs, resource ids. */
  readonly text: number
  /** The lock key and the application data of a branch together. */
  readonly branch: number
  /** Number of branch ids in one effect, or in one message between fragments. */
  readonly branchIds: number
  /** The largest effect: a branch with all its names. */
  readonly effect: number
  /** The effects of one log record. A step with more effects fills several records. */
  readonly record: number
  /** A chunk of a snapshot. */
  readonly chunk: number
  /** A value that every store accepts. */
  readonly value: number
  /** A request to etcd. Its `--max-request-bytes` is 1.5 MiB by default, and includes etcd's own overhead. */
  readonly storeRequest: number
  /** A client's frame, and its body after unpacking. */
  readonly frame: number
  /** A frame between the processes of a cluster. */
  readonly linkFrame: number
}

/** Maximum number of texts with a 16-bit length in one effect: a begin has four. */
const TEXTS_IN_EFFECT = 4
/**
 * Numbers and lengths in an effect, and the homes of a branch's rows: up to 1,024 homes of 6 bytes, twice while tables
 * move.
 */
const EFFECT_NUMBERS = 14 * KiB
/** Size of a record without its effects: index, term, writer, checksum. */
const RECORD_HEAD = 512
/** Size of a store request without the value: the key, twice, and the condition that it is absent. */
const STORE_REQUEST_HEAD = 3 * KiB
/** Size of a link frame without its payload: names and trace. */
const LINK_FRAME_HEAD = 128 * KiB

const TEXT = 2 ** 15 - 1
const BRANCH = 512 * KiB
const STORE_REQUEST = 1536 * KiB - 512

export const SIZES: Sizes = {
  text: TEXT,
  branch: BRANCH,
  branchIds: 4096,
  effect: BRANCH + TEXTS_IN_EFFECT * TEXT + EFFECT_NUMBERS,
  record: 768 * KiB,
  chunk: 256 * KiB,
  value: STORE_REQUEST - STORE_REQUEST_HEAD,
  storeRequest: STORE_REQUEST,
  frame: 8 * MiB,
  linkFrame: 9 * MiB
}

/** Returns one sentence for each pair of sizes that do not fit together. */
export function findSizeConflicts(sizes: Sizes): string[] {
  const { text, branch, branchIds, effect, record, chunk, value, storeRequest, frame, linkFrame } = sizes
  const rules: readonly (readonly [boolean, string])[] = [
    [text < 2 ** 15, 'the length of a text has 15 bits'],
    [branch + TEXTS_IN_EFFECT * text + EFFECT_NUMBERS <= effect, 'a branch with all its names is one effect'],
    [branchIds * 8 + text + EFFECT_NUMBERS <= effect, 'a list of branch ids is in one effect'],
    [effect + KiB <= record, 'an effect, and the small ones that belong to it, are in one record'],
    [record + RECORD_HEAD <= value, 'a record is one value of the store'],
    [chunk <= value, 'a chunk is one value of the store'],
    [value + STORE_REQUEST_HEAD <= storeRequest, 'a value is written with one request'],
    [branch <= frame, 'a client sends a branch in one frame'],
    [frame + LINK_FRAME_HEAD <= linkFrame, 'a gateway sends what a client sent in one frame'],
    [record + RECORD_HEAD + LINK_FRAME_HEAD <= linkFrame, 'followers get a record in one frame']
  ]
  return rules.filter(([holds]) => !holds).map(([, why]) => why)
}

const wrong = findSizeConflicts(SIZES)
if (wrong.length > 0) throw new Error(`limits that do not fit together: ${wrong.join('; ')}`)

export const MAX_TEXT_BYTES = SIZES.text
export const MAX_BRANCH_BYTES = SIZES.branch
export const MAX_BRANCH_IDS = SIZES.branchIds
export const MAX_RECORD_BYTES = SIZES.record
export const CHUNK_BYTES = SIZES.chunk
/** The largest signed 32-bit integer. Larger option values are reduced to it when they are sent in such a field. */
export const MAX_I32 = 2 ** 31 - 1

/** The stores of a cluster, with the first one. Every node has connections to each. */
export const MAX_STORES = 32

const RENEWAL_MS = 14 * 24 * 60 * 60 * 1000
/**
 * Operators are warned when this share of a certificate's lifetime is left, but at most RENEWAL_MS. Tools renew
 * earlier, when a half or a third is left.
 */
const RENEWAL_SHARE = 0.2

/** From when on operators are warned of a certificate's end. All are Unix ms. */
export function renewalTime(start: number, end: number): number {
  return end - Math.min(RENEWAL_MS, (end - start) * RENEWAL_SHARE)
}
