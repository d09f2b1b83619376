// The storage port: the five operations that a fragment's log needs from a key-value store.
import type { StoreFailure, StoreFailureKind } from '../../base/store-failure.ts'
import { kindOfSystemCode } from '../../base/system-errors.ts'

/**
 * An ordered sequence of calls; each fragment has its own lane. Calls take effect in the order in which they were made,
 * except those whose outcome is unknown. Every call rejects only with {@link StorageError}.
 */
export interface Lane {
  /**
   * Writes the value if the key does not exist. Returns false if the key has a value. The write is durable when the
   * promise resolves.
   * @param after an earlier value that this one builds on. It is checked together with the write or after it, never
   * before: rejects with {@link ValueMissing} if the store does not have it.
   */
  setIfAbsent(key: string, value: Uint8Array, after?: Expected): Promise<boolean>
  get(key: string): Promise<Buffer | null>
  /** Returns the values in the order of the keys. The last key is read no earlier than the others. */
  getMany(keys: readonly string[]): Promise<(Buffer | null)[]>
  /** Overwrites the value. The write is durable when the promise resolves. */
  set(key: string, value: Uint8Array): Promise<void>
  /**
   * @param cover the key of the value that replaces the deleted ones. An SQL store deletes nothing if that key is
   * missing, as it may be just after a failover.
   */
  delete(keys: readonly string[], cover?: string): Promise<void>
}

/** A value that the store should have, identified by its first bytes: at most 255, and fewer than the value has. */
export interface Expected {
  readonly key: string
  readonly prefix: Buffer
}

/** A server of a store, as it answers now. A null field means that the server does not report that value. */
export interface StoreMember {
  readonly name: string
  readonly address: string
  readonly role: 'leader' | 'follower' | 'learner' | 'unknown'
  /** Why the store cannot rely on this member; null if it can. */
  readonly trouble: string | null
  /** How many entries of the Raft log the member is behind its leader. */
  readonly lag: number | null
  readonly usedBytes: number | null
  /** The size at which the member refuses writes. */
  readonly quotaBytes: number | null
  /** The part of `usedBytes` that the member evicts when it needs space, such as the entries of a cache. */
  readonly evictableBytes?: number
  /** The member needs no majority of its shard, unlike the member of a Raft group. */
  readonly servesAlone?: boolean
  /** When the member's certificate expires (Unix ms). It is set only if we verify the certificate. */
  readonly certificateEnd?: number
  readonly certificateStart?: number
  /** Why the member refuses new logins. Open connections may still work. */
  readonly refusedLogin?: string
  /**
   * The member's settings that can lose confirmed writes, each with its remedy: `it has no append-only file: set
   * appendonly yes`.
   */
  readonly unsafe?: readonly string[]
  /** Those of `unsafe` with which one crash rewinds the store. Missing for a replica, or if the settings are unknown. */
  readonly lazy?: readonly string[]
}

/** Whether a server that takes writes also applies the log of another server. `unknown`: the server does not tell. */
export type Replication = 'none' | 'running' | 'unknown'

/**
 * The calls that the repair of a store needs. A store that offers them never writes a value whose anchor is missing.
 */
export interface Primary {
  /**
   * Reads from the primary, so the answer is never stale.
   * @param bytes how many bytes of each value are read; default: all
   */
  read(keys: readonly string[], bytes?: number): Promise<(Buffer | null)[]>
  /** Writes all values or none. False: one of the keys exists, or `after` or `guard` is missing. */
  insert(
    values: readonly { readonly key: string; readonly value: Buffer }[],
    after?: Expected,
    guard?: Expected
  ): Promise<boolean>
  replication(): Promise<Replication>
}

/**
 * The lowest key from `first` to `last`, which differ only in their last 14 digits; null if there is none. The answer
 * may be stale, and is in no order with the calls of lanes.
 */
export type FirstKey = (first: string, last: string) => Promise<string | null>

/** What a store promises and offers. Every engine states each point, because a wrong default would skip a check. */
export interface StoreProfile {
  /** The engine runs in this process or its parent, so an append costs CPU time that requests need. */
  readonly embedded: boolean
  /** A read that starts after a write was confirmed sees that write, also from another process and after a failover. */
  readonly linearizableReads: boolean
  /** A majority of the servers is known to flush each write, so no crash or failover loses one. */
  readonly quorumWrites: boolean
  /** The store checks `after` in the same step as it writes, so a write never lands behind a missing value. */
  readonly atomicAnchors: boolean
  /** Null if the store's keys have no order. */
  readonly firstKey: FirstKey | null
  /** Null unless it is an SQL store. */
  readonly primary: Primary | null
}

/** The profile that promises and offers nothing, as for a store that is not open yet. */
export const NO_PROMISES: StoreProfile = {
  embedded: false,
  linearizableReads: false,
  quorumWrites: false,
  atomicAnchors: false,
  firstKey: null,
  primary: null
}

export function embeddedProfile(firstKey: FirstKey): StoreProfile {
  return { embedded: true, linearizableReads: true, quorumWrites: false, atomicAnchors: false, firstKey, primary: null }
}

/** Whether the writes that a failover has lost can be put back. */
export function isRepairable({ profile }: Pick<Storage, 'profile'>): boolean {
  return profile.primary !== null
}

export interface Storage {
  /** The URL without secrets, for logs and messages. */
  readonly url: string
  /** Read this property at each use, because it changes when a store is opened. */
  readonly profile: StoreProfile
  /** The largest value that can be written (bytes). Larger ones are rejected with {@link ValueTooLarge}. */
  readonly maxValueBytes: number
  /** Number of flushes to disk since the store was opened, if the engine knows it. */
  readonly flushes?: number
  /** Set while the store has not passed the check of a server's start: see durability.ts. Read it at each use. */
  readonly whyNotDurable?: string | null
  /** Returns a lane for `name`, a fragment. */
  lane(name: string): Lane
  /** Names the shard that has a key now, if the store has shards. */
  shardOf?(key: string): string
  /** Asks all servers of a store on the network. Resolves with the members of each shard, and never rejects. */
  members?(): Promise<StoreMember[][]> | undefined
  close(): Promise<void>
}

export type StorageProperties = Omit<Storage, 'lane' | 'close' | 'flushes'> & { flushes?: number | undefined }

/** The base of stores that pass their calls on to another one, and have its properties. */
export abstract class StorageWrapper implements Storage {
  /** Read at each use, because the other store may be opened later, or be replaced. */
  protected abstract readonly inner: StorageProperties
  abstract lane(name: string): Lane
  abstract close(): Promise<void>

  get url(): string {
    return this.inner.url
  }

  get profile(): StoreProfile {
    return this.inner.profile
  }

  get maxValueBytes(): number {
    return this.inner.maxValueBytes
  }

  members(): Promise<StoreMember[][]> | undefined {
    return this.inner.members?.()
  }

  get whyNotDurable(): string | null {
    return this.inner.whyNotDurable ?? null
  }

  get flushes(): number {
    return this.inner.flushes as number
  }
}

export type StorageErrorOptions = ErrorOptions & { readonly kind?: StoreFailureKind | undefined }

/**
 * A call failed. Whether a rejected write took effect is unknown, whatever the cause; {@link ValueTooLarge} is the
 * exception.
 */
export class StorageError extends Error {
  override readonly name: string = 'StorageError'
  readonly kind: StoreFailureKind

  /** Without a `kind`, the error has that of its cause. */
  constructor(message?: string, options: StorageErrorOptions = {}) {
    super(message, options)
    this.kind = options.kind ?? kindOfError(options.cause) ?? 'unreachable'
  }
}

/** Looks through the causes of an error. Undefined: none of them is classified. */
export function kindOfError(error: unknown): StoreFailureKind | undefined {
  if (error instanceof StorageError) return error.kind
  if (!(error instanceof Error)) return undefined
  return kindOfSystemCode((error as NodeJS.ErrnoException).code) ?? kindOfError(error.cause)
}

export function failureOf(error: unknown): StoreFailure {
  return { kind: kindOfError(error) ?? 'unreachable', message: (error as Error).message }
}

/** Picks the most telling kind among the errors of several servers: a refusal says more than a server that is down. */
export function clearestKind(kinds: readonly (StoreFailureKind | undefined)[]): StoreFailureKind {
  return kinds.find((kind) => kind !== undefined && kind !== 'unreachable') ?? 'unreachable'
}

/**
 * The value is too large for the store. It was not written, and repeating the write is useless. All other failures may
 * be temporary.
 */
export class ValueTooLarge extends StorageError {
  override readonly name = 'ValueTooLarge'
}

/** The value that a write builds on is missing or different. As with other errors, the write may have taken effect. */
export class ValueMissing extends StorageError {
  override readonly name = 'ValueMissing'
}

/** The store lacks a command, or does not allow it. Only another product or other permissions can help. */
export class CommandMissing extends StorageError {
  override readonly name = 'CommandMissing'
  readonly command: string

  constructor(command: string, message: string, options?: StorageErrorOptions) {
    super(message, options)
    this.command = command
  }
}

/**
 * No server answers, or the store has no leader. As the cause of SEATA_STORE_OPEN_FAILED, it means that waiting may
 * help.
 */
export class StoreUnavailable extends StorageError {
  override readonly name = 'StoreUnavailable'
}

/**
 * {@link Storage.maxValueBytes} of engines that would accept larger values. It limits the memory and time that one
 * value costs.
 */
export const MAX_VALUE_BYTES = 64 * 1024 * 1024

export function isExpected({ prefix }: Expected, value: Uint8Array | null | undefined): boolean {
  return value != null && prefix.equals(value.subarray(0, prefix.length))
}

/** Throws {@link ValueMissing}. */
export function checkExpected(expected: Expected, value: Uint8Array | null): void {
  if (!isExpected(expected, value)) throw new ValueMissing(`${expected.key} is missing`)
}

/** Throws {@link ValueTooLarge}. */
export function checkSize(value: Uint8Array, max: number): void {
  if (value.length <= max) return
  throw new ValueTooLarge(`a value of ${value.length} bytes is too large: this store takes at most ${max}`)
}

/** Splits keys into groups of at most `size`, one for each request. */
export function chunked<T>(keys: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(keys.length / size) }, (_, i) => keys.slice(i * size, (i + 1) * size))
}
