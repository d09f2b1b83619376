// Locks rows whose homes are other fragments. This is the side of the owner, the transaction's fragment. An RM is told that its branch is registered
// when the branch is in the owner's log and every home has confirmed its rows.

import { MAX_WAITING_FOR_HOMES } from '../../base/limits.ts'
import type { MessageOf } from '../../base/schema.ts'
import { ALL_HERE, HERE } from '../../link/lock-homes.ts'
import { GlobalStatus, statusName } from '../../wire/messages/codes.ts'
import type { BranchRegister } from '../../wire/messages/index.ts'
import type { Branch, Session } from '../model/global-session.ts'
import type { Request } from '../model/inputs.ts'
import { parseLockKey, type Row, writeLockKey } from '../model/lock-key.ts'
import { type LockResult, LockRows, type Share } from '../model/lock-messages.ts'
import { note } from '../model/notes.ts'
import { conflictCode, failure, success } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'
import { Round } from './round.ts'
import { dropBranch } from './unlock.ts'

const NONE: ReadonlyMap<number, Row[]> = new Map()

/** Splits rows into those that this fragment guards and those of other homes. */
export function byHome(
  f: Context,
  resourceId: string,
  rows: readonly Row[]
): { here: readonly Row[]; away: ReadonlyMap<number, readonly Row[]> } {
  const { homes } = f.settings
  if (homes === ALL_HERE) return { here: rows, away: NONE }
  const here: Row[] = []
  let away: Map<number, Row[]> | undefined
  for (const row of rows) {
    const home = homes.of(resourceId, row.table, row.pk)
    if (home === HERE || home === f.state.fragment) here.push(row)
    else if (away?.has(home)) away.get(home)!.push(row)
    else (away ??= new Map()).set(home, [row])
  }
  return { here, away: away ?? NONE }
}

/** The lock keys of a branch's rows in other fragments, by home. These rows are the last ones of its lock key. */
function lockKeys({ homes, lockKey }: Branch): [number, string][] {
  const rows = parseLockKey(lockKey)
  if (homes[0]?.rows === rows.length) return [[homes[0].home, lockKey]]
  let end = rows.length - homes.reduce((sum: number, share: Share) => sum + share.rows, 0)
  return homes.map((share) => [share.home, writeLockKey(rows.slice(end, (end += share.rows)))])
}

/** A registration that waits for the homes of its rows. */
export class LockRound extends Round<MessageOf<typeof LockResult>> {
  readonly #session: Session
  readonly #branch: Branch
  /** The request is a retry: the branch may have been acknowledged before. */
  readonly again: boolean

  constructor(f: Context, request: Request, session: Session, branch: Branch, again: boolean) {
    super(f, request)
    this.#session = session
    this.#branch = branch
    this.again = again
    branch.round = this
    const { xid } = session
    const { branchId, resourceId } = branch
    for (const [home, lockKey] of lockKeys(branch)) {
      this.ask(home, (term, round) => ({ type: LockRows.code, term, round, xid, branchId, resourceId, lockKey }))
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
   * A refusal means that this home never granted the locks, to us or to an earlier leader. So no client was told that the branch is registered, and
   * removing it is safe.
   */
  protected refused({ row, holder, holderBranchId, rollbacking }: MessageOf<typeof LockResult>): void {
    const { xid } = this.#session
    const { branchId, applicationData } = this.#branch
    note(this.f, this.#session, 'refused', { text: holder, row })
    dropBranch(this.f, this.#session, this.#branch)
    this.fail(conflictCode(rollbacking, applicationData), xid, branchId, row, holder, holderBranchId)
  }

  protected completed(): void {
    const { status } = this.#session
    if (status !== GlobalStatus.Begin) return this.#tooLate(status)
    const { branchId } = this.#branch
    // A later leader has the branch as well and treats it as acknowledged, so we need no proof that we still lead.
    const release = keeps(this.f, 'both-confirmed') ? 'logged' : 'now'
    for (const request of this.requests) this.f.reply(request, success(request.message, { branchId }), release)
  }

  /** A home did not answer. If an earlier attempt may have been acknowledged, the branch stays until the transaction ends. */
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
  else new LockRound(f, request, session, branch, true)
}

/** The first of these homes that is not worth asking. A client that waited for it would hold its database's locks and a thread meanwhile. */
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
