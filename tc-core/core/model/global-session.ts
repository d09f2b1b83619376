// A global session and its branches, with the notes that the leader keeps on them. The notes are not part of the
// replicated state.
import type { BranchCall } from '../../link/contract.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../wire/messages/codes.ts'
import type { CallQueue } from './call-queue.ts'
import type { LoggedNote } from './effects.ts'
import type { Request } from './inputs.ts'
import type { Share } from './lock-messages.ts'
import { Notes } from './notes.ts'
import type { Release } from './release.ts'
import type { StringPool } from './string-pool.ts'
import type { Due, Timed } from './timers.ts'

/** The direction of phase two. */
export type Direction = BranchCall['kind']

/** One pass of phase two. A transaction has at most one; between two passes it waits in the timers. */
export interface Pass {
  readonly kind: Direction
  /**
   * False for a first pass, whose failure changes the status and is reported to the TM. True for later passes, and for
   * those that run in the background from the start.
   */
  retrying: boolean
  /**
   * The commit or rollback that waits for the end of the pass, with its retries: any of their connections may be gone.
   */
  readonly waiting: Request[]
  /** All branches are called at once. */
  parallel: boolean
  /** The pass is in its first round, which calls only the XA branches. */
  xaOnly: boolean
  /** Index of the current branch. */
  cursor: number
  /** Calls without an answer. */
  outstanding: number
  /** Whether any branch was called. */
  called: boolean
  /** When the first of the branches that were skipped may be called (Unix ms); see Calls.restsUntil. */
  restsUntil: number
  /** The calls that have failed; null if none has. */
  failed: BranchCall[] | null
  /** An RM has only said "not yet". */
  isPostponed: boolean
  /**
   * A branch that a commit has called ahead of its turn, and that has failed for good. The pass still commits the
   * branches before it, and gives up only when that turn has come: see transactions/unseen-commits.ts.
   */
  refusing: Branch | null
}

/** A transaction waits longer than `retryPeriod` for its next pass: see step/backoff.ts. */
export interface Backoff {
  /** When that pass begins at the latest (Unix ms). */
  readonly nextAttempt: number
  /** Nothing wakes the transaction any more. Its timer stays as it is. */
  end(): void
}

/**
 * A phase-two call to the RM of one branch. A retry keeps the id, so that any answer ends the call, however late it
 * comes.
 */
export class Call implements Timed {
  readonly id: number
  readonly session: Session
  /** Null for a saga, which is called as a whole. */
  readonly branch: Branch | null
  request: BranchCall
  release: Release
  /** The pass that waits for the answer; null if none does. */
  pass: Pass | null
  /** The queue in which it waits or counts as in flight. */
  queue: CallQueue<Call> | null = null
  isWaiting = false
  /** The memory that is charged to the service while the call waits for its first attempt: see retried.ts. */
  queued: { readonly service: string; readonly bytes: number } | null = null
  /** How often the call was sent, and how many of these attempts may still be answered. */
  sent = 0
  open = 0
  /** While an answer is still possible, the call is not sent again before this time (Unix ms). */
  restsUntil = 0
  /** When the call last left for the RM; before its first attempt, when it was queued (Unix ms). */
  sentAt = 0
  at = 0
  heapIndex = -1

  constructor(session: Session, pass: Pass, branch: Branch | null, request: BranchCall, release: Release) {
    this.id = request.id
    this.session = session
    this.pass = pass
    this.branch = branch
    this.request = request
    this.release = release
  }
}

/** The registration of a branch that waits for the homes of its rows. */
export interface LockWait {
  /** Whether the branch stays if the transaction is decided now: it may have been acknowledged before. */
  readonly again: boolean
  /** Adds a retry of the registration. */
  join(request: Request): void
  /** The transaction was decided meanwhile. */
  decided(status: number): void
}

export interface Branch {
  readonly branchId: bigint
  readonly branchType: number
  status: number
  readonly resourceId: string
  /** `applicationId:ip:port` of the connection that registered it, with the provider if it is a remote action. */
  readonly clientId: string
  readonly lockKey: string
  applicationData: string
  /** Key of the request that registered it; 0n if none. */
  readonly idempotencyKey: bigint
  /**
   * The other fragments that guard the last rows of the lock key. Empty once the branch does not need these rows any
   * more.
   */
  homes: readonly Share[]
  /** Leader's note: the registration that waits for the homes. */
  round: LockWait | null
  /**
   * Leader's notes: when it was registered, and when phase two was complete, in ms after the begin; 0 if it is not
   * known.
   */
  since: number
  until: number
  /** Leader's note: how long the RM took for the call that completed it (ms). */
  took: number
  /** Leader's note: the phase-two call to its RM, which may still be at work on it. */
  call?: Call | null
  /**
   * Leader's note on the commit of an XA branch, see transactions/missing-xa.ts. `uncommitted`: no call can have
   * committed it so far. `lost`: it is called again only if an operator asks for that.
   */
  xa?: 'uncommitted' | 'lost' | undefined
}

/**
 * Creates a branch from the log or a snapshot. Only this function does, because objects of one shape take the least
 * memory.
 */
export function branchOf(
  fields: Omit<Branch, 'status' | 'round' | 'since' | 'until' | 'took'>,
  status: number,
  texts: Pick<StringPool, 'intern'>
): Branch {
  return {
    branchId: fields.branchId,
    branchType: fields.branchType,
    status,
    resourceId: texts.intern(fields.resourceId),
    clientId: texts.intern(fields.clientId),
    lockKey: fields.lockKey,
    applicationData: fields.applicationData,
    idempotencyKey: fields.idempotencyKey,
    homes: fields.homes,
    round: null,
    since: 0,
    until: 0,
    took: 0
  }
}

/** A home that has not confirmed yet that the branch's rows are free there. */
export interface Debt {
  readonly branchId: bigint
  readonly home: number
  /** Leader's note: the home has been told. */
  told: boolean
}

/** Shared by all sessions without branches or debts. Never changed. */
const NONE: never[] = []

/**
 * Returns a test for the debts of this home for these branches. It uses a set, because there may be thousands of both.
 */
export function isOwed(home: number, branchIds: readonly bigint[]): (debt: Debt) => boolean {
  if (branchIds.length === 1) return (debt) => debt.home === home && debt.branchId === branchIds[0]
  const ids = new Set(branchIds)
  return (debt) => debt.home === home && ids.has(debt.branchId)
}

const LEAST_TIMEOUT_MS = 1000
/** Sessions with more branches get an index. */
const MANY_BRANCHES = 32

const ENDS: ReadonlySet<number> = new Set([
  GlobalStatus.Committed,
  GlobalStatus.Rollbacked,
  GlobalStatus.TimeoutRollbacked,
  GlobalStatus.Finished
])

/** Whether this is the final status of a transaction. */
export const isEnd = (status: number): boolean => ENDS.has(status)

const ROLLBACKS: ReadonlySet<number> = new Set([
  GlobalStatus.Rollbacking,
  GlobalStatus.RollbackRetrying,
  GlobalStatus.TimeoutRollbacking,
  GlobalStatus.TimeoutRollbackRetrying,
  GlobalStatus.RollbackFailed,
  GlobalStatus.TimeoutRollbackFailed,
  GlobalStatus.RollbackRetryTimeout,
  GlobalStatus.StopRollbackOrRollbackRetry
])

/**
 * With a timeout of 0 or less, a transaction gets as long as in Seata's server, which looks for timeouts once a second.
 */
export function deadlineOf({ beginTime, timeout }: Pick<Session, 'beginTime' | 'timeout'>): number {
  return beginTime + (timeout > 0 ? timeout : LEAST_TIMEOUT_MS)
}

/** For how long a leader hands out a spare XID after it has logged it (ms): see step/spare-xids.ts. */
export const SPARE_FRESH_MS = 1_000
/** Stands for the idempotency key of a begin whose record was lost, and which a later leader made up from its spare. */
export const ADOPTED = -1n

/**
 * Whether a later leader has made the transaction from a spare XID. Its real begin was then up to `SPARE_FRESH_MS`
 * later than `beginTime`, so its timeout is longer by that time.
 */
export const isAdopted = ({ idempotencyKey }: Pick<Session, 'idempotencyKey'>): boolean => idempotencyKey === ADOPTED

export class Session implements Timed {
  readonly xid: string
  readonly applicationId: string
  readonly transactionServiceGroup: string
  readonly transactionName: string
  /** In ms after `beginTime`. */
  readonly timeout: number
  /** Unix ms. */
  readonly beginTime: number
  /** Key of the request that began it; 0n if none. */
  readonly idempotencyKey: bigint
  status: number = GlobalStatus.Begin
  /** The client's traceparent and labels at the begin, see origin.ts; empty if it sent neither. */
  origin = ''
  /** In the order of registration, which is the order of their ids. */
  branches: Branch[] = NONE
  /** The releases that homes have not confirmed yet, oldest first. */
  debts: Debt[] = NONE
  /**
   * The notes for operators that are in the log. Most sessions have none. The array is never changed, only replaced.
   */
  logged: readonly LoggedNote[] = NONE

  /** Position in the order of begins, for the snapshot. */
  readonly sequence: number
  /** The session has not been used since the last round of packing; see packed/packed-map.ts. */
  isIdle = false

  // From here on: the leader's notes, not state.
  /** When the leader looks at the session again (Unix ms); see timers.ts. */
  at = 0
  heapIndex = -1
  /** The current pass of phase two. */
  pass: Pass | null = null
  /** Only between two passes, while the timer is set. */
  backoff: Backoff | null = null
  /** This leader has called an RM for phase two. It is reset when an operator lets phase two go on. */
  isTried = false
  /** The phase-two call of a saga, which is called as a whole. */
  call: Call | null = null
  /** Resources for which the last pass found no RM. */
  blockedBy: Set<string> | null = null
  /**
   * The status before the final one, while the session is kept only for its debts; otherwise 0, as it is if an earlier
   * leader ended the transaction.
   */
  previousStatus = 0
  /** The notes for operators; null if nothing was noted. */
  notes: Notes<Branch> | null = null
  /** Tells the homes to free rows until there are no debts. */
  unlock: (Due & { begin(): void; confirmed(home: number): void }) | null = null

  /** Branches by idempotency key, if there are too many to search. */
  #byRequest: Map<bigint, Branch> | null = null

  constructor(begun: BeginFields, sequence: number, texts: Pick<StringPool, 'intern'>) {
    this.xid = begun.xid
    this.applicationId = texts.intern(begun.applicationId)
    this.transactionServiceGroup = texts.intern(begun.transactionServiceGroup)
    this.transactionName = texts.intern(begun.transactionName)
    this.timeout = begun.timeout
    this.beginTime = begun.beginTime
    this.idempotencyKey = begun.idempotencyKey
    this.sequence = sequence
  }

  get deadline(): number {
    return deadlineOf(this)
  }

  /** The transaction has ended. The session is kept until all homes of its rows have confirmed. */
  get isOver(): boolean {
    return ENDS.has(this.status)
  }

  /** The transaction may need its rows for its rollback. Requests that must not wait for them fail at once. */
  get isRollback(): boolean {
    return ROLLBACKS.has(this.status)
  }

  /**
   * The first branch gets an array of its own size: most sessions have only one, and a push to an empty array reserves
   * space for 16.
   */
  add(branch: Branch): void {
    if (this.branches.length === 0) this.branches = [branch]
    else this.branches.push(branch)
    this.#byRequest?.set(branch.idempotencyKey, branch)
  }

  addDebt(branchId: bigint, home: number): void {
    const debt = { branchId, home, told: false }
    if (this.debts.length === 0) this.debts = [debt]
    else this.debts.push(debt)
  }

  /** The branch that was registered with this idempotency key. */
  registeredBy(idempotencyKey: bigint): Branch | undefined {
    const { branches } = this
    if (branches.length <= MANY_BRANCHES) return branches.findLast((branch) => branch.idempotencyKey === idempotencyKey)
    this.#byRequest ??= new Map(branches.map((branch) => [branch.idempotencyKey, branch]))
    return this.#byRequest.get(idempotencyKey)
  }

  branch(branchId: bigint): Branch | undefined {
    return this.branches[this.#place(branchId)]
  }

  /**
   * @param isRecorded keeps a finished branch in `notes.done` even if the session has no notes yet, because the history
   * or the counts need it at the end
   */
  remove(branchId: bigint, isRecorded = false): Branch | undefined {
    const place = this.#place(branchId)
    if (place < 0) return undefined
    const [branch] = this.branches.splice(place, 1)
    this.#byRequest?.delete(branch!.idempotencyKey)
    // A branch that is removed before the decision is not kept: it is a failed registration, and a client may try for
    // hours.
    if (this.status === GlobalStatus.Begin || !(this.notes || isRecorded)) return branch
    this.notes ??= new Notes()
    if (this.notes.done) this.notes.done.push(branch!)
    else this.notes.done = [branch!]
    return branch
  }

  /** The branch does not need its rows at other homes any more: each of them becomes a debt. */
  owe(branch: Branch): void {
    if (branch.homes.length === 0) return
    for (const { home } of branch.homes) this.addDebt(branch.branchId, home)
    branch.homes = []
  }

  /** Clears the leader's notes. */
  forget(): void {
    this.at = 0
    this.heapIndex = -1
    this.pass = null
    this.backoff = null
    this.isTried = false
    this.unlock = null
    this.call = null
    this.blockedBy = null
    this.previousStatus = 0
    this.notes = null
    for (const branch of this.branches) {
      branch.round = null
      if (branch.call) branch.call = null
      if (branch.xa) branch.xa = undefined
    }
    for (const debt of this.debts) debt.told = false
  }

  #place(branchId: bigint): number {
    const { branches } = this
    let low = 0
    let high = branches.length - 1
    while (low <= high) {
      const middle = (low + high) >> 1
      const id = branches[middle]!.branchId
      if (id === branchId) return middle
      if (id < branchId) low = middle + 1
      else high = middle - 1
    }
    return -1
  }
}

/** Whether the branch may be committed later: its rows are final already, or its phase one failed. */
export function canCommitAsync(branch: Branch): boolean {
  return branch.branchType === BranchType.AT || branch.status === BranchStatus.PhaseOne_Failed
}

/** What is fixed when a transaction begins. */
export type BeginFields = Pick<
  Session,
  'xid' | 'applicationId' | 'transactionServiceGroup' | 'transactionName' | 'timeout' | 'beginTime' | 'idempotencyKey'
>
