// The keys of one fragment in the store. The braces keep a fragment in one hash slot of a Redis-compatible cluster.
//   {cluster:fragment}:e:<index>       a record of the log
//   {cluster:fragment}:s:<k>           the k-th snapshot manifest, a chain that is never trimmed
//   {cluster:fragment}:c:<g>:<chunk>   a chunk of the snapshot of the state after record g
//   {cluster:fragment}:hint            where the search for the newest snapshot begins; may be outdated
//   {cluster:fragment}:swept           the snapshot up to which no older chunks are left, and the bases that are
//   {cluster:fragment}:terms           the indexes of the newest lead records; may be outdated
//   {cluster:fragment}:alive           a liveness probe for the leader, or its answer
//   {cluster:fragment}:h:<n>           a segment of the history of ended transactions
//   {cluster:fragment}:n:<n>           a segment of their counts
// The store also has these keys of the whole cluster:
//   {cluster:meta}:e:<index>           the cluster log, which is never trimmed
//   {cluster:meta}:link-key            the key with which peers authenticate each other if they have no cluster key
//   {cluster:meta}:logouts             the logins to the console that a logout has ended
//   {cluster:meta}:…                   the ids, marks and roll calls that the methods below describe
//   {cluster:groups}:e:<index>         the log of groups that have moved from or to Java servers; never trimmed
//   {cluster:live}:<node>              the heartbeat of a node
//   {cluster:contact}:<node>           the addresses at which a peer may be reachable
//   {cluster:folder}:alive             the heartbeat of a server that should use this database, but uses a folder
// Numbers are padded, so that an ordered store keeps neighbours together.

export class Keys {
  readonly prefix: string
  readonly isFragment: boolean
  readonly cluster: string

  constructor(cluster: string, fragment: number | string) {
    this.cluster = cluster
    this.prefix = `{${cluster}:${fragment}}`
    this.isFragment = typeof fragment === 'number'
  }

  get hint(): string {
    return `${this.prefix}:hint`
  }

  get swept(): string {
    return `${this.prefix}:swept`
  }

  get terms(): string {
    return `${this.prefix}:terms`
  }

  get alive(): string {
    return `${this.prefix}:alive`
  }

  /** A value by which a node recognizes a read that is up to date. */
  probe(node: string): string {
    return `${this.prefix}:probe:${node}`
  }

  /**
   * Exists only beside the cluster log, and takes that log's place in further stores: see cluster/stores/identity.ts.
   */
  get storeId(): string {
    return `${this.prefix}:store-id`
  }

  get storeOwner(): string {
    return `${this.prefix}:store-owner`
  }

  /** Exists only beside the cluster log: see cluster/metadata/checkpoint.ts. */
  checkpoint(format: string): string {
    return `${this.prefix}:checkpoint:${format}`
  }

  /** Why no process may use this store: see cluster/metadata/halt.ts. */
  get halt(): string {
    return `${this.prefix}:halt`
  }

  /** Exists only beside the cluster log: see node/store-repair/roll-call.ts. */
  get rollCall(): string {
    return `${this.prefix}:roll-call`
  }

  answer(node: string): string {
    return `${this.prefix}:answer:${node}`
  }

  get repaired(): string {
    return `${this.prefix}:repaired`
  }

  /**
   * How far the logs in other stores have got, and a copy of a record of the cluster log: see
   * cluster/stores/witness.ts.
   */
  get seen(): string {
    return `${this.prefix}:seen`
  }

  copy(index: number): string {
    return `${this.prefix}:copy:${pad(index)}`
  }

  /** Exists only in further stores, while a backup is written to them: see backup/restore.ts. */
  get restoring(): string {
    return `${this.prefix}:restoring`
  }

  entry(index: number): string {
    return `${this.prefix}:e:${pad(index)}`
  }

  manifest(k: number): string {
    return `${this.prefix}:s:${pad(k)}`
  }

  chunk(index: number, chunk: number): string {
    return `${this.prefix}:c:${pad(index)}:${pad(chunk)}`
  }

  counts(n: number): string {
    return `${this.prefix}:n:${pad(n)}`
  }

  history(n: number): string {
    return `${this.prefix}:h:${pad(n)}`
  }
}

export const isSegmentKey = (key: string): boolean => /\}:[hn]:\d+$/.test(key)

/** Once such a key is deleted, it is never needed again. */
export const isTrimmableKey = (key: string): boolean => /\}:[echn]:[\d:]+$/.test(key)

const DIGITS = 14
export const MAX_NUMBER = 10 ** DIGITS - 1

export const isNumbered = (key: string): boolean => /:\d{14}$/.test(key)

/** The number at the end of a key. */
export const numberIn = (key: string): number => Number(key.slice(-DIGITS))

function pad(n: number): string {
  return String(n).padStart(DIGITS, '0')
}
