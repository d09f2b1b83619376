// A store in one table of MySQL, MariaDB or PostgreSQL. Appends, other writes and reads each have a connection, so that
// none waits for the others.

import { SeataError } from '../../base/errors.ts'
import { systemRuntime } from '../../base/runtime.ts'
import { withoutLogin } from '../../base/secrets.ts'
import { NO_WRITES } from '../../base/store-failure.ts'
import { type Kind, LaneQueue } from '../common/lane-queue.ts'
import type { StoreProfile } from '../common/port.ts'
import {
  checkSize,
  chunked,
  type Lane,
  type Primary,
  type Storage,
  StorageError,
  type StoreMember,
  StoreUnavailable
} from '../common/port.ts'
import { Appends, MAX_BYTES } from './appends.ts'
import { Channel } from './channel.ts'
import { ConfirmedKeys, confirmVisible } from './confirmed.ts'
import { type Connection, type Dialect, type Settings, SetupError, type Write } from './dialect.ts'
import { Logins } from './logins.ts'
import { mysql } from './mysql.ts'
import { postgres } from './postgres.ts'
import { nameOf, ServerChoice } from './server-choice.ts'
import { refuseReadOnly } from './session.ts'
import { parseSqlUrl, type SqlAddress } from './url.ts'

const PREPARE_MS = 30_000
/** Keys in one statement. */
const MAX_READS = 64
const MAX_DELETES = 512

/** Creates the table if there is none. Rejects with SEATA_STORE_OPEN_FAILED. */
export async function openSql(kind: 'mysql' | 'postgres', url: string, signal?: AbortSignal): Promise<Storage> {
  const failure = (why: string, cause?: Error) =>
    new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), why], cause)
  let dialect: Dialect
  let storage: SqlStorage
  try {
    dialect = await { mysql, postgres }[kind]()
    storage = new SqlStorage(dialect, parseSqlUrl(url, dialect.port))
  } catch (error) {
    throw failure((error as Error).message)
  }
  const close = () => storage.close()
  signal?.addEventListener('abort', close)
  try {
    await storage.prepare()
    return storage
  } catch (error) {
    await close()
    const { message, cause, kind: failed } = error as StorageError & { cause: Error }
    if (dialect.kindOf(cause) === 'privilege')
      throw failure(
        `${message}. "fastify-seata store-sql ${kind}" prints the table and the privileges that are needed`,
        error as Error
      )
    throw failure(
      message,
      needsPerson(dialect, cause) ? (error as Error) : new StoreUnavailable(message, { kind: failed })
    )
  } finally {
    signal?.removeEventListener('abort', close)
  }
}

/** Uses the database without the store's table, over a connection of its own. Rejects as {@link openSql} does. */
export async function withConnection<T>(
  kind: 'mysql' | 'postgres',
  url: string,
  work: (connection: Connection) => Promise<T>
): Promise<T> {
  let dialect: Dialect | undefined
  let storage: SqlStorage | undefined
  try {
    dialect = await { mysql, postgres }[kind]()
    storage = new SqlStorage(dialect, parseSqlUrl(url, dialect.port))
    return await storage.run(work)
  } catch (error) {
    const { message, cause } = error as Error & { cause: Error }
    const outage = storage && !needsPerson(dialect!, cause) ? new StoreUnavailable(message) : undefined
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [withoutLogin(url), message], outage)
  } finally {
    await storage?.close()
  }
}

function needsPerson(dialect: Dialect, error: Error): boolean {
  return dialect.kindOf(error) !== null || error instanceof SetupError || error.message.includes('certificate')
}

class SqlStorage implements Storage {
  readonly url: string
  readonly profile: StoreProfile
  readonly maxValueBytes = MAX_BYTES
  readonly #primary: Primary = {
    read: (keys, bytes) =>
      this.#read(keys, true, bytes).catch(async ({ message, cause, kind }: StorageError) => {
        // If a plain read works, the store only refuses writes: a dump's lock on the table also stops a locking read.
        await this.#read([''])
        throw new StorageError(`${NO_WRITES}: ${message}`, { cause, kind: kind === 'unreachable' ? 'no-writes' : kind })
      }),
    insert: async (values, after, guard) => {
      const writes = values.map((one) => ({ ...one, after }))
      // A single row is inserted non-atomically, so that an existing key causes no error in the server's log.
      return (await this.#channels.writes.run((it) => it.insert(writes, writes.length > 1, guard))).length > 0
    },
    replication: () => this.#channels.reads.run((it) => it.replication())
  }
  readonly #choice: ServerChoice
  readonly #logins: Logins
  readonly #channels: Readonly<Record<'appends' | 'writes' | 'reads', Channel>>
  readonly #appends: Appends
  readonly #queues = new Map<string, LaneQueue>()
  readonly #confirmed = new ConfirmedKeys()
  #settings: Settings = { lazy: [], unreplicated: [], hasStandby: true }

  constructor(dialect: Dialect, address: SqlAddress) {
    this.#logins = new Logins(systemRuntime, (error) => needsPerson(dialect, error))
    this.#choice = new ServerChoice(dialect, address)
    const channel = () => new Channel(dialect, this.#choice, this.#logins)
    this.url = address.shown
    this.profile = {
      embedded: false,
      // Only the URL can promise this: a proxy may read from a replica, and a primary may have been replaced.
      linearizableReads: address.linearizableReads,
      quorumWrites: false,
      atomicAnchors: true,
      firstKey: (first, last) => this.#firstKey(first, last),
      primary: this.#primary
    }
    this.#channels = { appends: channel(), writes: channel(), reads: channel() }
    this.#appends = new Appends(this.#channels.appends)
  }

  run<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#channels.writes.run(work, PREPARE_MS)
  }

  /** Uses each privilege once. Otherwise a missing one for DELETE would show only at the first snapshot. */
  prepare(): Promise<void> {
    return this.#channels.writes.run(async (connection) => {
      await connection.prepare()
      await connection.refuseLocked?.()
      await confirmVisible(connection)
      await connection.delete([''])
      this.#settings = await connection.settings()
    }, PREPARE_MS)
  }

  lane(name: string): Lane {
    const queue = this.#queues.getOrInsertComputed(name, () => new LaneQueue())
    const { writes } = this.#channels
    const inOrder = async <T>(kind: Kind, work: () => Promise<T>) => {
      await queue.enter(kind)
      return work().finally(() => queue.leave(kind))
    }
    const write = async <T>(bytes: Uint8Array, work: (value: Buffer) => Promise<T>) => {
      checkSize(bytes, MAX_BYTES)
      const value = Buffer.from(bytes)
      return inOrder('write', () => work(value))
    }
    return {
      setIfAbsent: (key, bytes, after) => write(bytes, (value) => this.#append({ key, value, after })),
      set: async (key, bytes) => void (await write(bytes, (value) => writes.run((it) => it.set(key, value)))),
      get: (key) => inOrder('read', async () => (await this.#read([key]))[0]!),
      getMany: (keys) => inOrder('read', () => this.#read(keys)),
      delete: (keys, cover) =>
        inOrder('write', async () => {
          for (const some of chunked(keys, MAX_DELETES)) await writes.run((it) => it.delete(some, cover))
        })
    }
  }

  async #firstKey(first: string, last: string): Promise<string | null> {
    const [row] = await this.#channels.reads.run((it) => it.firstKey(first, last))
    return row ? String(row.k) : null
  }

  async #append(write: Write): Promise<boolean> {
    const isWritten = await this.#appends.write(write)
    this.#confirmed.add(write.key)
    return isWritten
  }

  async #read(keys: readonly string[], locks = false, bytes?: number): Promise<(Buffer | null)[]> {
    const values: (Buffer | null)[] = []
    for (const some of chunked(keys, MAX_READS)) {
      const found = await this.#channels.reads.run(async (connection) => {
        const rows = new Map((await connection.read(some, locks, bytes)).map(({ k, v }) => [String(k), v]))
        if (this.#settings.hasStandby) await this.#confirmed.confirm(connection, [...rows.keys()])
        return rows
      })
      values.push(...some.map((key) => found.get(key) ?? null))
    }
    return values
  }

  /**
   * Asks the server for its state. If it has become a replica, the check fails, which also moves the reads away from
   * it.
   */
  async members(): Promise<StoreMember[][]> {
    const { reads } = this.#channels
    const asked = reads.run(async (connection) => {
      await refuseReadOnly(connection)
      this.#settings = await connection.settings()
      return null
    })
    const trouble = await asked.catch(({ message }: Error) => message)
    this.#choice.watch()
    this.#logins.watch(() => this.#choice.tryLogin())
    const refusedLogin = this.#logins.refusal
    const { server, conflict, validity } = this.#choice
    const { lazy, unreplicated } = this.#settings
    const address = nameOf(server)
    const unknown = { lag: null, usedBytes: null, quotaBytes: null }
    return [
      [
        {
          name: address,
          address,
          role: trouble === null ? 'leader' : 'unknown',
          trouble,
          ...unknown,
          ...validity,
          ...(refusedLogin && { refusedLogin }),
          unsafe: lazy.concat(unreplicated, conflict ?? []),
          lazy
        }
      ]
    ]
  }

  close(): Promise<void> {
    return this.#choice.close()
  }
}
