// What the SQL store needs of a kind of database. Each call is one statement, and commits by itself.

import type { Socket } from 'node:net'
import type { Validity } from '../../base/certificate.ts'
import type { StoreFailureKind } from '../../base/store-failure.ts'
import type { Expected, Replication } from '../common/port.ts'
import type { Server, SqlAddress } from './url.ts'

export const TABLE = 'fastify_seata_log'

export interface Write {
  readonly key: string
  readonly value: Buffer
  readonly after?: Expected | undefined
}

export interface Row {
  readonly k: string | Buffer
  readonly v: Buffer
}

export interface Settings {
  /** The settings with which one crash of the server loses commits, each with its remedy. */
  readonly lazy: string[]
  /** Likewise, those with which a failover does. */
  readonly unreplicated: string[]
  /** Commits wait for another server. */
  readonly hasStandby: boolean
}

export interface Connection {
  /** The validity of the server's certificate. */
  readonly validity?: Validity | undefined
  /** Finds or creates the table, and checks it. To be called once, before all calls that use it. */
  prepare(): Promise<void>
  isReadOnly(): Promise<boolean>
  /**
   * Rejects if another session has locked the table. Only dialects whose statements would wait for that without an
   * error have this method.
   */
  refuseLocked?(): Promise<void>
  /**
   * Resolves with the keys that were written. A write is left out if its key exists or its `after` is missing, and then
   * others may be left out too.
   * @param isAtomic if one key exists, nothing is written
   * @param guard a further anchor of all writes
   */
  insert(writes: readonly Write[], isAtomic?: boolean, guard?: Expected): Promise<readonly string[]>
  /**
   * @param locks the rows are locked for a moment, so that no proxy sends the read to a replica
   * @param bytes how many bytes of each value are read; default: all
   */
  read(keys: readonly string[], locks?: boolean, bytes?: number): Promise<readonly Row[]>
  /** See `FirstKey` in the port. At most one row. */
  firstKey(first: string, last: string): Promise<readonly Pick<Row, 'k'>[]>
  set(key: string, value: Buffer): Promise<unknown>
  delete(keys: readonly string[], cover?: string): Promise<unknown>
  /** Of the primary, also behind a proxy that sends reads to replicas. */
  settings(): Promise<Settings>
  replication(): Promise<Replication>
  /** Names the server, or its synchronous cluster. A copy of either may have the same name. */
  identity(): Promise<string>
  /** Runs any statement. This is for data outside the store's table. */
  query(sql: string): Promise<readonly Record<string, unknown>[]>
  /** Ends the connection in an orderly way, so that the server logs no aborted connection. */
  end(): Promise<void>
}

export interface Dialect {
  readonly port: number
  /** @param socket a socket that is not connected yet. Destroying it ends the connection. */
  connect(socket: Socket, server: Server, address: SqlAddress, isEncrypted: boolean): Promise<Connection>
  /** `no-tls`: the server cannot encrypt. `privilege` and `mistake`: a person has to act. Null: waiting may help. */
  kindOf(error: Error): 'no-tls' | 'privilege' | 'mistake' | null
  /** The kind of failure that operators are shown. Undefined: the error is not one of the server or the driver. */
  classify(error: Error): StoreFailureKind | undefined
}

/** The database cannot be used as it is set up. */
export class SetupError extends Error {}

export function missingDriver(name: string): (error: NodeJS.ErrnoException) => never {
  return (error) => {
    throw error.code === 'ERR_MODULE_NOT_FOUND' ? new SetupError(`the driver is missing: npm install ${name}`) : error
  }
}
