// The public API of AT mode (automatic rollback).

import { invalidOption } from '../common/errors.ts'
import { checkKeys } from '../common/options.ts'
import type { DatabasePool } from '../databases/database.ts'

export interface AtOptions {
  /**
   * Equal in all services that write to this database, and different for each database. A service with another
   * id than the one in use is refused. Default: the database's JDBC URL without parameters.
   */
  readonly resourceId?: string | undefined
  /** Writes outside global transactions also wait for undecided rows. Default: true. */
  readonly respectLocks?: boolean | undefined
  /**
   * Java services write to the same tables. Keys that they would lock under another text are then refused. Default:
   * false.
   */
  readonly sharedWithJava?: boolean | undefined
  /**
   * Columns that every writer sets. A rollback keeps a later value in them. Default: usual names such as `updated_at`.
   */
  readonly sharedColumns?: readonly string[] | undefined
  /**
   * Counters for optimistic locking, which a rollback raises, each as `column` or `table.column`. Required if a table
   * has a column `version`, which may also be data. Default: usual names such as `lock_version`.
   */
  readonly versionColumns?: readonly string[] | undefined
  /** Also lock the unique values and parent rows on which a rollback depends. Default: true. */
  readonly lockConstraints?: boolean | undefined
  /**
   * How long a single statement waits for a row, in ms. Default: 10,000, or 0 if `lockRetries` or `lockRetryInterval`
   * is set.
   */
  readonly lockTimeout?: number | undefined
  /**
   * How often a conflict is retried if `lockTimeout` is 0 or does not apply, as between BEGIN and COMMIT. Default: 30.
   */
  readonly lockRetries?: number | undefined
  /** The pause before each retry, in ms. Default: 10. */
  readonly lockRetryInterval?: number | undefined
  /** The most row changes of one local transaction. Default: 10,000. */
  readonly maxRows?: number | undefined
  /** The most bytes in the undo log of one local transaction. Default: 8 MiB. */
  readonly maxBytes?: number | undefined
  /**
   * The age at which undo logs of ended transactions are deleted if phase two has left them, in ms. Default: 7 days.
   */
  readonly retention?: number | undefined
}

type KeyValue = string | number | bigint
/** The value of a primary key as the database writes it, or its values by column. */
export type RowKey = KeyValue | Readonly<Record<string, KeyValue>>

export interface AtApi {
  /**
   * Returns the pool with automatic rollback: its changes in a global transaction are undone if that transaction rolls
   * back. The given pool does not take part.
   */
  at<Pool extends DatabasePool>(pool: Pool, options?: AtOptions): Pool
  /**
   * Resolves when no other global transaction holds one of these rows, so that their values are final. Select them FOR
   * UPDATE first. Rejects with SEATA_LOCK_CONFLICT after the retries.
   * @param pool a result of `at`
   */
  waitForRows(pool: DatabasePool, table: string, keys: readonly RowKey[]): Promise<void>
  /**
   * Outside global transactions: writes of the work on wrapped pools wait for global locks, like Java's `@GlobalLock`,
   * and fail with SEATA_LOCK_CONFLICT after the retries. They are never undone.
   */
  respectLocks<T>(work: () => T | PromiseLike<T>): Promise<T>
}

const MIB = 1024 * 1024
const DAY_MS = 86_400_000

const SHARED_COLUMNS = [
  'updated_at',
  'updatedAt',
  'modified_at',
  'modifiedAt',
  'last_update',
  'update_time',
  'gmt_modified'
]

const VERSION_COLUMNS = ['version', '_version', '__v', 'lock_version', 'lockVersion', 'row_version', 'rowVersion']

const NUMBERS = {
  lockTimeout: { initial: 10_000, min: 0, max: 3_600_000 },
  lockRetries: { initial: 30, min: 0, max: 10_000 },
  lockRetryInterval: { initial: 10, min: 1, max: 60_000 },
  maxRows: { initial: 10_000, min: 1, max: 1_000_000 },
  maxBytes: { initial: 8 * MIB, min: 1024, max: 128 * MIB },
  // The times in `undo_log` have no zone, and the zones of two sessions may be 26 hours apart.
  retention: { initial: 7 * DAY_MS, min: 2 * DAY_MS, max: 3_650 * DAY_MS }
}

export type AtSettings = Record<keyof typeof NUMBERS, number> &
  Pick<AtOptions, 'resourceId'> & {
    respectLocks: boolean
    versionColumns: readonly string[]
    hasStatedVersions: boolean
    sharedWithJava: boolean
    lockConstraints: boolean
    sharedColumns: readonly string[]
  }

export function readAtOptions(options: AtOptions = {}): AtSettings {
  checkKeys('the options of at', options, [
    'resourceId',
    'respectLocks',
    'versionColumns',
    'sharedWithJava',
    'sharedColumns',
    'lockConstraints',
    ...Object.keys(NUMBERS)
  ])
  const { resourceId, sharedWithJava = false, lockConstraints = true, sharedColumns = SHARED_COLUMNS } = options
  const { respectLocks = true, versionColumns = VERSION_COLUMNS } = options
  for (const [name, value] of Object.entries({ respectLocks, sharedWithJava, lockConstraints }))
    if (typeof value !== 'boolean') throw invalidOption(name, 'true or false')
  for (const [name, value] of Object.entries({ sharedColumns, versionColumns }))
    if (!Array.isArray(value) || value.some((column) => typeof column !== 'string'))
      throw invalidOption(name, 'an array of names')
  const hasRetries = (options.lockRetries ?? options.lockRetryInterval) !== undefined
  const numbers = Object.entries(NUMBERS).map(([name, { initial, min, max }]) => {
    const value = options[name as keyof typeof NUMBERS] ?? (name === 'lockTimeout' && hasRetries ? 0 : initial)
    if (!Number.isInteger(value) || value < min || value > max)
      throw invalidOption(name, `a whole number from ${min} to ${max}`)
    return [name, value]
  })
  return {
    ...Object.fromEntries(numbers),
    resourceId,
    respectLocks,
    versionColumns: [...versionColumns],
    hasStatedVersions: options.versionColumns !== undefined,
    sharedWithJava,
    lockConstraints,
    sharedColumns: [...sharedColumns]
  }
}
