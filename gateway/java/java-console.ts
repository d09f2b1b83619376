// Asks the console of Java servers for their transactions. It is the only complete source: transactions may have begun
// before this gateway was started, or without it.
import { expectedWait } from '../../tc-core/link/group-state.ts'
import { findTransaction, NO_XID } from '../../tc-core/link/own-requests.ts'
import { stageOf } from '../../tc-core/operator/operator.ts'
import { GlobalStatus, statusName } from '../../tc-core/wire/messages/codes.ts'
import { V2_4_0 } from '../../tc-core/wire/messages/version.ts'
import { ConsoleClient, ConsoleFailure, type JavaSession, type Page } from './console-client.ts'
import type { JavaUpstream } from './java-upstream.ts'
import { keepsInMemory } from './java-url.ts'
import type { OpenTransactions, Purpose } from './open-transactions.ts'
import { isWhole, PAGE_SIZE, readList } from './session-list.ts'

const MAX_NAMED = 5
/** Sessions that are read for the web console. */
const MAX_SHOWN = 1_000
/** The length of a group's name in Seata's table. */
const GROUP_COLUMN = 32
/**
 * Statuses in which branches that are not rolled back yet hold their rows. A transaction only goes on to a later one of
 * this list, so it is not missed if they are asked for in this order, one by one. An operator can stop and restart the
 * retries, so that status comes twice.
 */
const ROLLBACKS: readonly number[] = [
  GlobalStatus.Rollbacking,
  GlobalStatus.TimeoutRollbacking,
  GlobalStatus.StopRollbackOrRollbackRetry,
  GlobalStatus.TimeoutRollbackRetrying,
  GlobalStatus.RollbackRetrying,
  GlobalStatus.StopRollbackOrRollbackRetry,
  GlobalStatus.RollbackFailed,
  GlobalStatus.TimeoutRollbackFailed,
  GlobalStatus.RollbackRetryTimeout,
  GlobalStatus.Deleting
]
/**
 * Statuses in which the server still has to call RMs, although no row is held any more. They are ordered like
 * ROLLBACKS.
 */
const COMMITS: readonly number[] = [
  GlobalStatus.Committing,
  GlobalStatus.CommitRetrying,
  GlobalStatus.StopCommitOrCommitRetry,
  GlobalStatus.AsyncCommitting
]
/**
 * In db and redis mode, a transaction that has ended keeps one of these statuses, without branches, until 130 s after
 * its begin.
 */
const LINGERING: readonly number[] = [GlobalStatus.Rollbacking, GlobalStatus.Committing]
const FAILED_COMMITS = [GlobalStatus.CommitFailed, GlobalStatus.CommitRetryTimeout]
/** The statuses that the web console lists. The lingering ones are last, so that they do not crowd out the others. */
const SHOWN = [...new Set([...FAILED_COMMITS, ...ROLLBACKS, GlobalStatus.Begin, ...COMMITS])]
  .filter((status) => !LINGERING.includes(status))
  .concat(LINGERING)

export interface JavaSessions {
  /** The sessions that were read, in any order. A long list is cut off. */
  readonly sessions: readonly JavaSession[]
  /** How many sessions there may be in all. */
  readonly total: number
}

interface OpenSession extends JavaSession {
  /** The session's age when it was seen (ms). */
  readonly age: number
}

/** What a move waits for. */
interface Search {
  readonly purpose: Purpose
  /** Whether only those transactions count that hold rows or may still lock some. */
  readonly onlyRows: boolean
  readonly isOfGroups: (session: JavaSession) => boolean
}

export class JavaConsole {
  readonly #upstream: JavaUpstream
  readonly #client: ConsoleClient

  constructor(upstream: JavaUpstream) {
    this.#upstream = upstream
    this.#client = new ConsoleClient(upstream)
  }

  /**
   * The transactions of these groups that hold rows, or may lock some. With the name of the upstream among the groups:
   * all transactions for which the servers are still needed. Rejects if the servers do not tell.
   */
  async open(groups: readonly string[], purpose: Purpose = 'proof'): Promise<OpenTransactions> {
    const onlyRows = !groups.includes(this.#upstream.name)
    const names = new Set(groups.flatMap(storedNames))
    const isOfGroups = (session: JavaSession) => !onlyRows || names.has(session.transactionServiceGroup ?? '')
    await this.#confirmLeader()
    const statuses = [GlobalStatus.Begin, ...ROLLBACKS, ...(onlyRows ? [] : COMMITS)]
    // The long lists need not be read as long as the short ones have something to wait for.
    const mayBeLong = purpose === 'proof' && !keepsInMemory(this.#upstream.url.mode)
    const short = mayBeLong ? statuses.filter((one) => !LINGERING.includes(one)) : []
    const open = new Map<string, OpenSession>()
    for (const status of [...new Set(short), ...statuses]) {
      const now = Date.now()
      for (const session of await this.#search(status, { purpose, onlyRows, isOfGroups }))
        open.set(session.xid, { ...session, age: now - Number(session.beginTime) })
      if (open.size > 0 && purpose === 'proof') break
    }
    return summary([...open.values()])
  }

  /** A former leader of a Raft group may not know the newest transactions. */
  async #confirmLeader(): Promise<void> {
    if (this.#upstream.url.mode === 'raft' && (await findTransaction(this.#upstream, 0, NO_XID)) === 'no answer')
      throw new Error('no Java server leads the Raft group')
  }

  async #search(status: number, search: Search): Promise<JavaSession[]> {
    const counts = (one: JavaSession) => search.isOfGroups(one) && (search.onlyRows ? mayHoldRows : needsServer)(one)
    const read = async () => (await this.#read(status, search, counts)).filter(search.isOfGroups)
    const sessions = await read()
    // A server that removes a branch while it lists the branches may leave out the next one, which may be the one with
    // rows.
    const isInDoubt = !sessions.some(counts) && sessions.some((one) => branchesOf(one).length > 0)
    return (isInDoubt ? await read() : sessions).filter(counts)
  }

  /**
   * Reads the sessions in this status, and maybe others. Except in a forecast, the result includes one that `counts` if
   * there is any.
   */
  async #read(status: number, search: Search, counts: (one: JavaSession) => boolean): Promise<readonly JavaSession[]> {
    const { mode } = this.#upstream.url
    const first = await this.#first(status)
    if (isWhole(first)) return first.items
    const holders = mode === 'db' && search.onlyRows && status !== GlobalStatus.Begin ? await this.#lockHolders() : null
    if (holders) return [...first.items, ...holders]
    const isEnough = (sessions: readonly JavaSession[]) => search.purpose === 'forecast' || sessions.some(counts)
    const read = (number: number, size: number) => this.#page(status, number, size)
    const { sessions, isComplete } = await readList(mode, first, read, isEnough)
    if (isComplete || isEnough(sessions)) return sessions
    throw new Error(
      `the console lists ${first.total} transactions as ${statusName(status)}, and the list is too long or changes too fast to be sure that none is missed: ` +
        'move all busy groups together, or at a quieter time'
    )
  }

  #page(status: number, number: number, size: number): Promise<Page<JavaSession>> {
    return this.#client.sessions({ status, withBranch: status !== GlobalStatus.Begin }, number, size)
  }

  /**
   * In redis mode, a server fails if it is asked for a status that it does not have. Those after RollbackRetryTimeout
   * came with Seata 2.4.
   */
  async #first(status: number): Promise<Page<JavaSession>> {
    const { version, url } = this.#upstream
    const isNew = status > GlobalStatus.RollbackRetryTimeout && url.mode === 'redis'
    if (isNew && version > 0 && version < V2_4_0) return NO_SESSIONS
    try {
      return await this.#page(status, 1, PAGE_SIZE)
    } catch (error) {
      if (isNew && error instanceof ConsoleFailure && (await this.#lacksNewStatuses())) return NO_SESSIONS
      throw error
    }
  }

  /**
   * The version does not always tell: a build may name none, and the console may be that of an older server than the
   * newest.
   */
  async #lacksNewStatuses(): Promise<boolean> {
    const fails = (status: number) =>
      this.#page(status, 1, 1).then(
        () => false,
        (error) => (error instanceof ConsoleFailure ? true : Promise.reject(error))
      )
    const { Deleting, StopCommitOrCommitRetry, RollbackRetryTimeout } = GlobalStatus
    return !(await fails(RollbackRetryTimeout)) && (await fails(Deleting)) && (await fails(StopCommitOrCommitRetry))
  }

  /**
   * The sessions that have rows in the table of locks, which is mostly far shorter than the list of rollbacks. Null if
   * it is longer than a page, or if the locks are in another store.
   */
  async #lockHolders(): Promise<JavaSession[] | null> {
    const locks = await this.#client.locks(PAGE_SIZE).catch(() => null)
    if (!locks || !isWhole(locks)) return null
    const holders: JavaSession[] = []
    for (const xid of new Set(locks.items.map(({ xid }) => xid)))
      holders.push(...(await this.#client.sessions({ xid }, 1, PAGE_SIZE)).items)
    return holders
  }

  /**
   * The live transactions, for display only: one that changes its status meanwhile may be missing. Rejects if the
   * servers do not tell.
   */
  async sessions(xid?: string): Promise<JavaSessions> {
    const inMemory = keepsInMemory(this.#upstream.url.mode)
    const size = inMemory ? MAX_SHOWN : PAGE_SIZE
    const first = await this.#client.sessions(xid === undefined ? {} : { xid }, 1, size)
    const { items, total } = inMemory || isWhole(first) ? first : await this.#byStatus()
    const sessions = items.filter((one) => inMemory || !LINGERING.includes(one.status) || branchesOf(one).length > 0)
    const unread = inMemory || !isWhole(first) ? Math.max(0, total - items.length) : 0
    return { sessions, total: sessions.length + unread }
  }

  /**
   * Reads the sessions status by status, because without a status, the later pages of redis mode leave sessions out.
   */
  async #byStatus(): Promise<Page<JavaSession>> {
    const items = new Map<string, JavaSession>()
    let unread = 0
    for (const status of SHOWN) {
      const { total } = await this.#first(status)
      for (let number = 1, left = total; left > 0; number++, left -= PAGE_SIZE) {
        if (items.size >= MAX_SHOWN) unread += Math.min(left, PAGE_SIZE)
        else
          for (const one of (await this.#client.sessions({ status }, number, PAGE_SIZE)).items) items.set(one.xid, one)
      }
    }
    return { items: [...items.values()], total: items.size + unread }
  }
}

const NO_SESSIONS: Page<JavaSession> = { items: [], total: 0 }

/**
 * MySQL without its strict mode cuts a long name off, and stores a question mark for each character that a table in
 * Latin-1 lacks.
 */
function storedNames(group: string): string[] {
  const characters = [...group].slice(0, GROUP_COLUMN)
  return [group, characters.join(''), characters.map((one) => (one > '\xff' ? '?' : one)).join('')]
}

function branchesOf({ branchSessionVOs }: JavaSession) {
  return branchSessionVOs ?? []
}

/** Only AT locks rows, and a commit frees them at once. */
function mayHoldRows(session: JavaSession): boolean {
  const { status } = session
  if (status === GlobalStatus.Begin) return true
  const isCommit = [...COMMITS, ...FAILED_COMMITS, GlobalStatus.Committed].includes(status)
  return !isCommit && branchesOf(session).some(({ branchType }) => branchType === 'AT')
}

/** The server does nothing more for a transaction that has failed. */
function needsServer(session: JavaSession): boolean {
  return mayHoldRows(session) || (stageOf(session.status) !== 'failed' && branchesOf(session).length > 0)
}

function summary(open: readonly OpenSession[]): OpenTransactions {
  const byAge = open.toSorted((a, b) => b.age - a.age)
  // The timeout no longer matters once a transaction is decided.
  const undecided = open.filter(({ status }) => status === GlobalStatus.Begin)
  return {
    open: open.length,
    oldest: Math.max(0, byAge[0]?.age ?? 0),
    wait: undecided.reduce((most, { age, timeout }) => Math.max(most, expectedWait(age, Number(timeout) - age)), 0),
    xids: byAge.slice(0, MAX_NAMED).map(({ xid }) => xid)
  }
}
