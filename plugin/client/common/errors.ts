// The errors that the client throws. docs/reference/client.md explains each code.

export type SeataErrorCode =
  /** The transaction was rolled back. The work may be repeated. */
  | 'SEATA_ROLLED_BACK'
  /** The transaction may have been committed or rolled back. The work must not be repeated blindly. */
  | 'SEATA_OUTCOME_UNKNOWN'
  /** The transaction is decided (see `outcome`), but a branch cannot carry out the decision. */
  | 'SEATA_NEEDS_OPERATOR'
  /** A rollback came too late: somebody else had committed the transaction. */
  | 'SEATA_ALREADY_COMMITTED'
  /** The work of a participant has failed. The launcher has to learn that, and roll back. */
  | 'SEATA_ROLLBACK_ONLY'
  | 'SEATA_TIMEOUT'
  | 'SEATA_LOCK_CONFLICT'
  /** A pool in XA mode has had no free connection for too long, or actions that call services hold the pool. */
  | 'SEATA_POOL_FULL'
  | 'SEATA_TRANSACTION_ENDED'
  | 'SEATA_NO_TRANSACTION'
  /** The propagation `never`, or the `send` of a message, found a transaction. */
  | 'SEATA_IN_TRANSACTION'
  | 'SEATA_NOT_LAUNCHER'
  /** A request comes from inside a transaction that it cannot join, so its work would outlast a rollback. */
  | 'SEATA_NOT_JOINED'
  /** The request was not sent, or the coordinator could not serve it. */
  | 'SEATA_UNAVAILABLE'
  /** The request was sent, and may have been executed. */
  | 'SEATA_NO_ANSWER'
  /** The coordinator answered with an error. */
  | 'SEATA_REFUSED'
  /** The input of an action, or a result for `keepResult`, cannot be written as JSON, or is too large. */
  | 'SEATA_INPUT_INVALID'
  /** The table of the fence is missing, or its database cannot be reached. */
  | 'SEATA_FENCE_UNAVAILABLE'
  /** The local transaction of a handler had ended when the handler returned. */
  | 'SEATA_LOCAL_TRANSACTION_LOST'
  /** A call of HTTP or gRPC that carried the XID, or should have, ended in 5xx or without a whole answer. */
  | 'SEATA_CALL_FAILED'
  /** A route tried to bypass Fastify's hooks before its transaction was committed. */
  | 'SEATA_NOT_COMMITTED'
  /** A change is refused, because automatic rollback could not undo it. */
  | 'SEATA_CANNOT_UNDO'
  /** The migration for automatic rollback is missing, or its database cannot be reached. */
  | 'SEATA_AT_UNAVAILABLE'
  /** The database is not set up for XA, or cannot be reached. */
  | 'SEATA_XA_UNAVAILABLE'
  /** The client cannot give a statement its usual meaning in a global transaction. */
  | 'SEATA_STATEMENT_UNSUPPORTED'
  /** The client has closed a connection that was not released when its transaction had failed. */
  | 'SEATA_CONNECTION_TAKEN_BACK'
  /** The Idempotency-Key is missing or malformed. */
  | 'SEATA_KEY_INVALID'
  /** An earlier request with this Idempotency-Key is not finished. */
  | 'SEATA_KEY_IN_USE'
  /** The Idempotency-Key belongs to another request, or to a failed one whose caller has committed. */
  | 'SEATA_KEY_REUSED'
  | 'SEATA_CLIENT_CLOSED'
  | 'SEATA_XID_INVALID'
  | 'SEATA_OPTION_INVALID'
  /** A driver, a plugin or the runtime lacks something on which a protection relies. */
  | 'SEATA_DEPENDENCY_UNSUPPORTED'

export type Outcome = 'committed' | 'rolledBack' | 'unknown'

export interface SeataErrorDetails {
  readonly xid?: string | undefined
  readonly cause?: unknown
  readonly outcome?: Outcome | undefined
  readonly isPending?: boolean | undefined
}

export class SeataError extends Error {
  override readonly name = 'SeataError'
  readonly code: SeataErrorCode
  /** Undefined if the error concerns no transaction. */
  readonly xid: string | undefined
  /** Set by the errors that report how a transaction ended. */
  readonly outcome: Outcome | undefined
  /** With SEATA_ROLLED_BACK: the transaction will never commit, but not all branches are known to be undone yet. */
  readonly isPending: boolean | undefined

  constructor(code: SeataErrorCode, message: string, { xid, cause, outcome, isPending }: SeataErrorDetails = {}) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
    this.xid = xid
    this.outcome = outcome
    this.isPending = isPending
  }
}

export function hasCode(error: unknown, code: SeataErrorCode): error is SeataError {
  return error instanceof SeataError && error.code === code
}

/** @param expected completes the sentence "`name` must be …" */
export function invalidOption(name: string, expected: string): SeataError {
  return new SeataError('SEATA_OPTION_INVALID', `${name} must be ${expected}`)
}

export function unsupportedVersion(text: string): SeataError {
  return new SeataError('SEATA_DEPENDENCY_UNSUPPORTED', text)
}

export function clientClosed(xid?: string): SeataError {
  return new SeataError('SEATA_CLIENT_CLOSED', 'the client is closed', { xid })
}

/**
 * Thrown by a handler of phase two that can never succeed. The coordinator stops calling it, and the transaction waits
 * for a person.
 */
export class NeedsOperator extends Error {
  override readonly name = 'NeedsOperator'
}

/**
 * Makes `instanceof` also accept the errors of another copy of the client. One app can load two, because both of our
 * packages contain it. Subclasses keep the ordinary test.
 */
function brand(type: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`fastify-seata.${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: object, error: unknown): boolean {
      return this === type ? mark in Object(error) : Function.prototype[Symbol.hasInstance].call(this, error)
    }
  })
}

brand(SeataError, 'SeataError')
brand(NeedsOperator, 'NeedsOperator')
