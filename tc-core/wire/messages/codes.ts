// Seata's numeric codes: message types, statuses, results and exceptions, and the client versions that know them.
// Source: the enums of Apache Seata 0.6 to 2.7. The numbers of exception codes differ between releases (see
// exceptionOrdinal).
import { EXCEPTIONS, type ExceptionName } from '../../base/errors.ts'
import { V1_5_0, V2_0_0, V2_4_0, V2_7_0 } from './version.ts'

export const GlobalStatus = {
  UnKnown: 0,
  Begin: 1,
  Committing: 2,
  CommitRetrying: 3,
  Rollbacking: 4,
  RollbackRetrying: 5,
  TimeoutRollbacking: 6,
  TimeoutRollbackRetrying: 7,
  AsyncCommitting: 8,
  Committed: 9,
  CommitFailed: 10,
  Rollbacked: 11,
  RollbackFailed: 12,
  TimeoutRollbacked: 13,
  TimeoutRollbackFailed: 14,
  Finished: 15,
  CommitRetryTimeout: 16,
  RollbackRetryTimeout: 17,
  Deleting: 18,
  StopCommitOrCommitRetry: 19,
  StopRollbackOrRollbackRetry: 20
} as const

/** The `extraData` of a status request that wants Committed instead of Finished. Java servers ignore it. */
export const TELL_COMMITTED = 'tell-committed'
/** Like TELL_COMMITTED, for any remembered outcome. Java servers ignore it. */
export const TELL_OUTCOME = 'tell-outcome'
/**
 * The `extraData` of a rollback of seata-go, which may stand for a late commit. Near the deadline, the leader records a
 * timeout, so that all gateways can tell. Java servers ignore it.
 */
export const MAY_BE_LATE = 'may-be-late'
/** How long a begin may have been on its way, while the client's clock was already running (ms). */
export const BEGIN_TRANSIT_MS = 500
/** How much earlier than the coordinator seata-go may see a timeout (ms). It rounds its start down to a second. */
export const GO_MARGIN_MS = BEGIN_TRANSIT_MS + 1_000

export const BranchStatus = {
  Unknown: 0,
  Registered: 1,
  PhaseOne_Done: 2,
  PhaseOne_Failed: 3,
  PhaseOne_Timeout: 4,
  PhaseTwo_Committed: 5,
  PhaseTwo_CommitFailed_Retryable: 6,
  PhaseTwo_CommitFailed_Unretryable: 7,
  PhaseTwo_Rollbacked: 8,
  PhaseTwo_RollbackFailed_Retryable: 9,
  PhaseTwo_RollbackFailed_Unretryable: 10,
  PhaseTwo_CommitFailed_XAER_NOTA_Retryable: 11,
  PhaseTwo_RollbackFailed_XAER_NOTA_Retryable: 12,
  PhaseOne_RDONLY: 13,
  STOP_RETRY: 14,
  /** Since Seata 2.7: the database refused to prepare an XA branch, and the branch was rolled back. */
  PhaseOne_PrepareFailed: 15
} as const

export const BranchType = { AT: 0, TCC: 1, SAGA: 2, XA: 3, SAGA_ANNOTATION: 4 } as const

/** Identifies sagas that have no branch yet. */
export const SAGA_NAME_PREFIX = '$Saga_'

export const ResultCode = { Failed: 0, Success: 1 } as const

/**
 * The message type byte of a frame. Do not rely on Request or OneWay to decide whether an answer is expected: merged RM
 * requests arrive as OneWay and need one.
 */
export const MessageType = { Request: 0, Response: 1, OneWay: 2, Ping: 3, Pong: 4 } as const

/** The serializer byte of a frame. Grpc is protobuf in an `Any`, and is served only over gRPC. */
export const Codec = { Seata: 1, Protobuf: 2, Grpc: 40 } as const

/** Serializers that only work in Java, because they write Java objects. They are listed only to name them in errors. */
const JAVA_SERIALIZERS: Readonly<Record<number, string>> = {
  4: 'kryo',
  8: 'fst',
  22: 'hessian',
  40: 'grpc',
  50: 'jackson',
  86: 'fury',
  87: 'fory',
  100: 'fastjson2'
}

/** The name of an unsupported serializer, for messages. */
export function serializerName(codec: number): string {
  return JAVA_SERIALIZERS[codec] ?? String(codec)
}

const NOT_RAFT_LEADER = EXCEPTIONS.indexOf('NotRaftLeader')

/**
 * The number of an exception code for a client version (see version.ts; 0 is unknown). 0 to 18 are the same in all
 * versions. Seata 2.0 inserted NotRaftLeader at 19, which moved LockKeyConflictFailFast from 19 to 20. Clients before
 * 1.5 know neither, and a number outside their range makes the whole answer unreadable for them.
 */
export function exceptionOrdinal(name: ExceptionName, version: number): number {
  const ordinal = EXCEPTIONS.indexOf(name)
  if (ordinal < NOT_RAFT_LEADER || version >= V2_0_0) return ordinal
  if (name === 'LockKeyConflictFailFast') return version >= V1_5_0 ? 19 : EXCEPTIONS.indexOf('LockKeyConflict')
  return EXCEPTIONS.indexOf(name === 'NotRaftLeader' ? 'FailedStore' : 'Unknown')
}

/** The reverse of exceptionOrdinal. */
export function exceptionName(ordinal: number, version: number): ExceptionName {
  const shifted = version < V2_0_0 && ordinal === NOT_RAFT_LEADER ? ordinal + 1 : ordinal
  return EXCEPTIONS[shifted] ?? 'Unknown'
}

/**
 * A global status that a client of this version can decode. Statuses that it does not know become the nearest older
 * one.
 */
export function statusFor(status: number, version: number): number {
  if (status <= GlobalStatus.Finished || version >= knownSince(status)) return status
  switch (status) {
    case GlobalStatus.CommitRetryTimeout:
    case GlobalStatus.StopCommitOrCommitRetry:
      return GlobalStatus.CommitRetrying
    case GlobalStatus.RollbackRetryTimeout:
    case GlobalStatus.StopRollbackOrRollbackRetry:
      return GlobalStatus.RollbackRetrying
    default:
      return GlobalStatus.Finished
  }
}

/**
 * The status that answers a commit. Java's TM takes every status of a rollback for a successful commit, except for
 * those after a timeout; that of 1.6 only knows two of them.
 */
export function answerToCommit(status: number): number {
  switch (status) {
    case GlobalStatus.Rollbacked:
      return GlobalStatus.TimeoutRollbacked
    case GlobalStatus.Rollbacking:
    case GlobalStatus.RollbackRetrying:
    case GlobalStatus.RollbackFailed:
    case GlobalStatus.RollbackRetryTimeout:
    case GlobalStatus.StopRollbackOrRollbackRetry:
    case GlobalStatus.TimeoutRollbackRetrying:
    case GlobalStatus.TimeoutRollbackFailed:
      return GlobalStatus.TimeoutRollbacking
    default:
      return status
  }
}

/**
 * The status that answers a commit which a branch has prevented. From 2.7 on, Java's TM reports RollbackRetrying as a
 * failed prepare. Earlier ones would take it for a success, so they can only be told of a timeout.
 */
export function answerToRefusedCommit(version: number): number {
  return version >= V2_7_0 ? GlobalStatus.RollbackRetrying : GlobalStatus.TimeoutRollbacking
}

/**
 * As the exception code of a successful result, which clients ignore, this tells a gateway that the sender of a commit
 * has itself asked for the rollback.
 */
export const OWN_ROLLBACK = EXCEPTIONS.indexOf('GlobalTransactionNotActive')

/** Whether the transaction is committed, even if phase two has not ended. */
export function isCommitDecided(status: number): boolean {
  return COMMIT_DECIDED.has(status)
}

const COMMIT_DECIDED: ReadonlySet<number> = new Set([
  GlobalStatus.Committing,
  GlobalStatus.CommitRetrying,
  GlobalStatus.AsyncCommitting,
  GlobalStatus.Committed,
  GlobalStatus.CommitFailed,
  GlobalStatus.CommitRetryTimeout,
  GlobalStatus.StopCommitOrCommitRetry
])

/** The first version that knows a status above Finished. */
function knownSince(status: number): number {
  return status <= GlobalStatus.RollbackRetryTimeout ? V1_5_0 : V2_4_0
}

/** Returns a function that gives Seata's name of a code, for messages and logs. */
function namesOf(codes: Readonly<Record<string, number>>): (code: number) => string {
  const names = new Map(Object.entries(codes).map(([name, code]) => [code, name]))
  return (code) => names.get(code) ?? `Unknown(${code})`
}

export const statusName = namesOf(GlobalStatus)
export const branchStatusName = namesOf(BranchStatus)
export const modeName = namesOf(BranchType)

/**
 * The package names of protobuf messages, the newest first. That one is used for peers that have not sent a message
 * yet.
 */
export const PACKAGES = ['org.apache.seata.protocol.protobuf.', 'io.seata.protocol.protobuf.'] as const
