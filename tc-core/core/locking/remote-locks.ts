// Locks rows whose homes are other fragments. This is the side of the *owner*, the transaction's fragment. row-home.ts
// is the side of the homes.
//
// Messages may be lost, late or repeated, and either side may get a new leader at any time. What must stay true:
// - An RM hears that its branch is registered only when the owner's log has the branch, and every home's log its rows.
// - A branch that may have been acknowledged keeps its rows until the commit is decided, or until the branch is rolled
//   back. Only an operator or `rollbackFailedUnlockEnable` frees them earlier.
// - Every other lock is freed in the end.
//
// The owner adds the branch and asks the homes at the same time, without waiting for its log. Each home locks all of
// its rows or none. A *round* (round.ts) repeats the questions until one of these happens:
//
//   outcome                        a new branch   the branch of a retry   the client gets
//   all homes agree                stays          stays                   the branch id
//   a home refuses                 is removed     is removed              a lock conflict
//   a home has a newer layout      is removed     is removed              nothing: the gateway sends the request again
//   a home stays silent            is removed     stays                   an error
//   the transaction is decided     is removed     stays                   an error
//
// The branch of a retry may have been acknowledged by an earlier attempt. A refusal proves that it was not, because a
// home confirms again whatever it has granted. Silence proves nothing.
//
// When a branch no longer needs its rows, each of its homes becomes a debt in the owner's log, and is told to free them
// until it confirms (unlock.ts). A late request can still lock rows after that, or for a branch that never reached the
// log. The home finds such locks by asking the owner (lock-sweep.ts). step/rules.ts names the single rules.

import { MAX_WAITING_FOR_HOMES } from '../../base/limits.ts'
import type { MessageOf } from '../../base/schema.ts'
import { GlobalStatus, statusName } from '../../wire/messages/codes.ts'
import type { BranchRegister } from '../../wire/messages/index.ts'
import type { Branch, Session } from '../model/global-session.ts'
import type { Request } from '../model/inputs.ts'
import { rowsAtHomes, writeLockKey } from '../model/lock-key.ts'
import { type LockResult, LockRows } from '../model/lock-messages.ts'
import { note } from '../model/notes.ts'
import { conflictCode, failure, success } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'
import { type Division, toAsk } from './by-home.ts'
import { Round } from './round.ts'
import { dropBranch } from './unlock.ts'

/** What homes are asked for: their lock keys, and the version of the layout by which they were chosen. */
interface Questions {
  readonly lockKeys: readonly (readonly [home: number, lockKey: string])[]
  readonly layout: number
  readonly mayWait: boolean
}

/**
 * The questions for a branch that was just added. It may wait for a locked row only if all its rows have one home,
 * because otherwise it would block its other rows meanwhile.
 */
export function firstQuestions(f: Context, { lockKey }: Branch, division: Division, mayWait: boolean): Questions {
  const asked = toAsk(division)
  const hasOneHome = division.here.length === 0 && asked.size === 1
  const lockKeys = [...asked].map(([home, rows]) => [home, hasOneHome ? lockKey : writeLockKey(rows)] as const)
  return { lockKeys, layout: f.settings.layout.version, mayWait: mayWait && hasOneHome }
}

/**
 * The questions for a retry, whose branch is in the log. The log does not say by which layout the homes were chosen,
 * nor which rows had two homes. So the questions name the first layout, and no rows if a move was involved. A home that
 * cannot lock by such a question only confirms what it has granted before. If that is nothing, the branch was never
 * acknowledged, and is registered anew.
 */
function repeatedQuestions(f: Context, { homes, lockKey }: Branch): Questions {
  const layout = keeps(f, 'old-choice') ? 0 : f.settings.layout.version
  if (homes.some(({ rows }) => rows === 0))
    return { lockKeys: [...new Set(homes.map(({ home }) => home))].map((home) => [home, '']), layout, mayWait: false }
  const lockKeys = rowsAtHomes(lockKey, homes).map(([home, rows]) => [home, writeLockKey(rows)] as const)
  return { lockKeys, layout, mayWait: false }
}

/** A registration that waits for the homes of its rows. */
export class LockRound extends Round<MessageOf<typeof LockResult>> {
  readonly #session: Session
  readonly #branch: Branch
  /** The request is a retry: the branch may have been acknowledged before. */
  readonly again: boolean

  /** @param first the questions for a new branch; none for a retry */
  constructor(f: Context, request: Request, session: Session, branch: Branch, first?: Questions) {
    super(f, request)
    this.#session = session
    this.#branch = branch
    this.again = !first
    branch.round = this
    const { xid } = session
    const { branchId, resourceId } = branch
    const { lockKeys, layout, mayWait } = first ?? repeatedQuestions(f, branch)
    for (const [home, lockKey] of lockKeys) {
      this.ask(home, (term, round) => ({
        type: LockRows.code,
        term,
        round,
        xid,
        branchId,
        resourceId,
        lockKey,
        layout,
        mayWait
      }))
    }
  }

  protected override close(): void {
    super.close()
    this.#branch.round = null
  }

  protected agrees(result: MessageOf<typeof LockResult>): boolean {
    return result.locked
  }

  /**
   * A refusal means that this home never granted the locks, to us or to an earlier leader. So no client was told that
   * the branch is registered, and removing it is safe.
   */
  protected refused({ row, holder, holderBranchId, rollbacking }: MessageOf<typeof LockResult>): void {
    const { xid } = this.#session
    const { branchId, applicationData } = this.#branch
    note(this.f, this.#session, 'refused', { text: holder, row })
    dropBranch(this.f, this.#session, this.#branch)
    this.fail(conflictCode(rollbacking, applicationData), xid, branchId, row, holder, holderBranchId)
  }

  /** As with a refusal, no client was told of the branch. */
  protected override outdated(): void {
    dropBranch(this.f, this.#session, this.#branch)
    super.outdated()
  }

  protected completed(): void {
    const { status } = this.#session
    if (status !== GlobalStatus.Begin) return this.#tooLate(status)
    const { branchId } = this.#branch
    // A later leader has the branch as well and treats it as acknowledged, so we need no proof that we still lead.
    const release = keeps(this.f, 'both-confirmed') ? 'logged' : 'now'
    for (const request of this.requests) this.f.reply(request, success(request.message, { branchId }), release)
  }

  /**
   * A home did not answer. If an earlier attempt may have been acknowledged, the branch stays until the transaction
   * ends.
   */
  protected silent(home: number): void {
    if (!this.again || !keeps(this.f, 'never-guess')) dropBranch(this.f, this.#session, this.#branch)
    this.fail('SEATA_LOCK_HOME_SILENT', this.#session.xid, home)
  }

  decided(status: number): void {
    this.close()
    this.#tooLate(status)
  }

  #tooLate(status: number): void {
    if (!this.again) dropBranch(this.f, this.#session, this.#branch)
    this.fail('SEATA_GLOBAL_NOT_ACTIVE', this.#session.xid, statusName(status))
  }
}

/** Answers a retry with the same branch. Its homes confirm again what they confirmed before. */
export function registerAgain(
  f: Context,
  request: Request,
  message: MessageOf<typeof BranchRegister>,
  session: Session,
  branch: Branch
): void {
  if (branch.homes.length === 0) return f.reply(request, success(message, { branchId: branch.branchId }), 'confirmed')
  if (f.rounds.full) return tooMany(f, request)
  if (branch.round) branch.round.join(request)
  else new LockRound(f, request, session, branch)
}

/**
 * The first of these homes whose store is down. It is not asked, because a client that waited for it would hold its
 * database's locks and a thread meanwhile.
 */
export function downHome(
  { settings: { isStoreDown } }: Context,
  homes: ReadonlyMap<number, unknown>
): number | undefined {
  if (isStoreDown) for (const home of homes.keys()) if (isStoreDown(home)) return home
  return undefined
}

/** Refuses a request because too many are waiting for homes. */
export function tooMany(f: Context, request: Request): void {
  const { message, client } = request
  f.reply(request, failure(message, client, 'SEATA_OVERLOADED', [MAX_WAITING_FOR_HOMES]), 'confirmed')
}

/** Ends all waiting registrations of a decided transaction. Branches that no client was told of are removed. */
export function failWaiting(f: Context, session: Session, status: number): void {
  if (f.rounds.waiting === 0) return
  // From the end, because removing the first item of a long list moves all others.
  for (const branch of session.branches.toReversed()) branch.round?.decided(status)
}
