// The public API of XA mode, and the validation of its options.
import { checkKeys, checkPositive } from '../common/options.ts'
import type { DatabasePool } from '../databases/database.ts'

export interface XaOptions {
  /** Equal in all replicas of the app, and different for each database. Default: its JDBC URL, followed by `#xa`. */
  readonly resourceId?: string | undefined
  /** How long a statement in a global transaction waits for a lock, in ms. Default: 10,000. */
  readonly lockTimeout?: number | undefined
}

export interface XaApi {
  /**
   * Returns the pool in XA mode: its changes in a global transaction stay locked and invisible until that is decided.
   * The given pool does not take part.
   */
  xa<Pool extends DatabasePool>(pool: Pool, options?: XaOptions): Pool
  /** The number and age of the prepared branches in each database, in the text format of Prometheus. */
  xaMetrics(): string
}

const DEFAULT_LOCK_TIMEOUT_MS = 10_000

export function readXaOptions(options: XaOptions = {}): XaOptions & { readonly lockTimeout: number } {
  checkKeys('the options of xa', options, ['resourceId', 'lockTimeout'])
  const { resourceId, lockTimeout = DEFAULT_LOCK_TIMEOUT_MS } = options
  checkPositive('lockTimeout', lockTimeout)
  return { resourceId, lockTimeout }
}
