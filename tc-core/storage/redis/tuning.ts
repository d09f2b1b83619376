// Time limits and size limits of the Redis engine. Tests use shorter ones; they are not user options.

export interface RedisTuning {
  /** Time limit for a connection, including TLS and authentication. Each round trip gets the time of a command. */
  readonly connectMs: number
  /**
   * Time limit for the answer to a command. After that the connection is closed, because a late answer would be taken
   * for that of another command.
   */
  readonly commandMs: number
  /**
   * Time limit for a call, which then ends with a result or a StorageError. How long to retry is the caller's decision.
   */
  readonly operationMs: number
  /** How long opening the store waits until one node answers. */
  readonly openMs: number
  /** Pause after the second failure in a row. It doubles with each further failure. */
  readonly pauseMinMs: number
  readonly pauseMaxMs: number
  /**
   * Maximum number of commands in flight per connection. Engines that flush many commands together gain from a high
   * number. Engines that execute one at a time need a low one, or the last command would exceed `commandMs` on a slow
   * disk.
   */
  readonly inFlight: number
  /** Maximum number of unfinished calls per connection; further ones are refused. */
  readonly maxCalls: number
  /** Maximum bytes of these calls. A single call is always accepted. */
  readonly maxCallBytes: number
}

export const REDIS_TUNING: RedisTuning = {
  connectMs: 2000,
  commandMs: 1000,
  operationMs: 2000,
  openMs: 5000,
  pauseMinMs: 5,
  pauseMaxMs: 50,
  inFlight: 16,
  maxCalls: 1024,
  maxCallBytes: 64 * 1024 * 1024
}

/**
 * TLS gets more time to connect, because all connections of a process shake hands at once, which takes long on a small
 * share of a core.
 */
export const TLS_TUNING: RedisTuning = { ...REDIS_TUNING, connectMs: 4000 }
