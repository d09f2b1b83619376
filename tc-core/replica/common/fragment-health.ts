// What a replica reports about itself, for health checks, metrics and operators.

export type Role = 'starting' | 'follower' | 'candidate' | 'leader' | 'stopped'

export interface FragmentHealth {
  readonly fragment: number
  readonly role: Role
  readonly term: number
  readonly index: number
  /** Why the replica does not work; null when it does. */
  readonly trouble: string | null
  /** Progress of reading the log; null unless it takes noticeable time. */
  readonly progress: string | null
  readonly transactions: number
  /** The most live transactions that it may have. */
  readonly maxTransactions: number
  readonly locks: number
  readonly requests: number
  readonly appends: number
  /** Unconfirmed appends. */
  readonly inflight: number
  readonly snapshotIndex: number
}
