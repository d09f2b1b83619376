// The work of one request in one database. It becomes a branch with its first write, lock or local transaction.
import type { Clock } from '../../../tc-core/base/runtime.ts'
import { type Outcome, SeataError } from '../common/errors.ts'
import type { Branch } from '../connection/resource.ts'
import { answeredWithin, WAIT_TIMEOUT_MS } from '../databases/database.ts'
import type { Pools } from '../databases/databases.ts'
import { explainConflict } from '../databases/lock-waits.ts'
import { isDuplicateKey } from '../databases/own-tables.ts'
import type { Effects } from '../databases/sql/effects.ts'
import type { Sql } from '../databases/sql/sql.ts'
import type { ManagedTransaction, OpenBranch } from '../transactions/transaction.ts'
import { type Send, unsupported } from '../wrapping/mode.ts'
import { hasRow, isLookUpByKey, isSelfContained, NEEDS_BRANCH, readAside } from './aside.ts'
import { type Begun, type Engine, isStronger, type Level, type Link } from './engine.ts'
import { InitialSettings } from './initial-settings.ts'
import { KeptWrites } from './kept-writes.ts'
import { Savepoints } from './savepoints.ts'
import type { SecondCalls } from './second-calls.ts'
import { isAffected } from './session-state.ts'
import type { SharedConnection } from './shared-connection.ts'
import { type Place, type Turn, Turns } from './turns.ts'

/** What a branch needs from its resource. */
export interface Home {
  readonly engine: Engine
  readonly pools: Pools
  readonly clock: Clock
  readonly lockTimeout: number
  readonly secondCalls: SecondCalls
  warnOfLongWait(transaction: ManagedTransaction): void
  register(branch: XaBranch): Promise<Branch>
  /** These two never reject. */
  reportPrepared(registered: Branch): Promise<void>
  settle(registered: Branch, outcome: Outcome): Promise<void>
}

/** A local transaction of the application. */
export class Local {
  /** Undefined for the default. */
  level: Level | undefined
  hasSnapshot = false
  isAbandoned = false

  get protectsReads(): boolean {
    return this.level !== undefined && isStronger(this.level, 'READ COMMITTED')
  }
}

export interface Statement {
  /** The connection of the application that sends it. */
  readonly user: object
  readonly local: Local | undefined
  readonly sql: Sql
  /** Also those that the text hides. */
  readonly effects: Effects
  readonly isStream: boolean
  readonly send: Send
}

interface Open {
  readonly begun: Begun
  readonly savepoints: Savepoints
  readonly initial: InitialSettings
}

/** Deferred constraints are checked only then, so it can take long. */
const PREPARE_TIMEOUT_MS = 60_000

/** On a plain pool the statement would have run. Code that catches all errors must not commit without it. */
export function refuse(reason: string, transaction: ManagedTransaction | undefined): SeataError {
  const error = unsupported(reason, transaction)
  if (!transaction?.isEnded) transaction?.setRollbackOnly(error)
  return error
}

export class XaBranch implements OpenBranch {
  readonly transaction: ManagedTransaction
  readonly lockTimeout: number
  /** The database may have prepared it, so only a decision ends it. */
  mayBePrepared = false
  readonly #home: Home
  readonly #turns: Turns
  readonly #writes = new KeptWrites()
  #connection: SharedConnection | undefined
  #letGo: (() => void) | undefined
  #link: Link | undefined
  #registered: Branch | undefined
  #open: Open | undefined
  /** Why it takes no more statements. */
  #failure: SeataError | undefined
  #interrupt: ((error: unknown) => void) | undefined
  #ending: Promise<void> | undefined

  constructor(transaction: ManagedTransaction, home: Home) {
    this.transaction = transaction
    this.#home = home
    // The error that names the cause must come before the transaction's timeout.
    this.lockTimeout = Math.max(1, Math.ceil(Math.min(home.lockTimeout, transaction.timeLeft / 2)))
    this.#turns = new Turns(home.engine.dialect, home.clock, this.lockTimeout, this.#refuse)
  }

  /** Until it has begun, it has one only while the application uses it. */
  get connection(): SharedConnection | undefined {
    return this.#connection?.users ? this.#connection : undefined
  }

  adopt(connection: SharedConnection): SharedConnection {
    if (connection.owner === this) return connection
    if (this.connection || connection.owner || connection.users > 1)
      throw (
        this.#failure ??
        this.#refuse('a request has one connection to each database: take this one inside its global transaction')
      )
    connection.owner = this
    return (this.#connection = connection)
  }

  beginLocal(local: Local): Promise<void> {
    this.#assertAlive()
    return this.#turns.begin(local)
  }

  async endLocal(local: Local, isCommit: boolean): Promise<void> {
    try {
      await this.#inTurn({ sender: local }, async () => this.#open?.savepoints.end(local, isCommit))
      this.#writes.end(local, isCommit)
    } catch (error) {
      // Knex ignores the error of a COMMIT. A ROLLBACK has succeeded, because the whole branch is undone now.
      this.lose(error)
      if (isCommit) throw error
    } finally {
      this.#turns.end(local, isCommit)
    }
  }

  /** A connection of the application is released, and statements may have waited for its settings. */
  wake(): void {
    this.#turns.wake()
  }

  async run(statement: Statement): Promise<unknown> {
    const { user, local: sender, sql, effects, isStream } = statement
    const { session } = this.#connection!
    const mustWait = (hasPaused: boolean) => session.mustWait(user, effects, hasPaused, this.#hiddenFrom(statement))
    const turn = { sender, effects, isStream, mustWait, onLongWait: () => this.#home.warnOfLongWait(this.transaction) }
    const work = (place: Place) => (place === 'branch' ? this.#statement(statement) : this.#readAside(statement, place))
    const mayGoAside = () => this.#mayGoAside(statement)
    this.#noteLevel(sender)
    const running = this.#inTurn({ ...turn, mayGoAside, isLookUpByKey: () => isLookUpByKey(sql, effects) }, work).then(
      (result) => (result === NEEDS_BRANCH ? this.#inTurn(turn, work) : result)
    )
    // The reader of a stream may wait for the decision, which waits for the stream. An empty turn limits that wait.
    const limitWait = () => void this.#inTurn({ sender }, async () => {}).catch((error) => this.lose(error))
    return isStream ? running.finally(this.transaction.onWait(limitWait)) : running
  }

  #mayGoAside(statement: Statement): boolean {
    const { user, local, sql, effects, isStream } = statement
    this.#noteLevel(local)
    if (!this.#open || isStream || local?.hasSnapshot || !isSelfContained(sql, effects)) return false
    return !this.#connection!.session.isNeededBy(user, effects, this.#hiddenFrom(statement))
  }

  async #readAside({ user, send }: Statement, place: Place): Promise<unknown> {
    this.#connection!.session.loseDiagnostics(user)
    this.#home.secondCalls.noteStatement(this.transaction, false)
    const result = await readAside(this.#home, this.transaction, send)
    return place === 'aside' || hasRow(result) ? result : NEEDS_BRANCH
  }

  /** The default level is known once the branch has begun. */
  #noteLevel(local: Local | undefined): void {
    if (!local || !this.#open) return
    const { defaultLevel } = this.#open.begun
    // MySQL's default protects no plain read on a plain database either.
    if (this.#home.engine.dialect === 'postgres' || defaultLevel === 'SERIALIZABLE') local.level ??= defaultLevel
    local.hasSnapshot = isStronger(local.level ?? defaultLevel, 'READ COMMITTED')
  }

  /** For code that has taken several connections in the branch, and still uses them afterwards. */
  runAfterEnd(statement: Statement): Promise<unknown> {
    const { user, effects, isStream, send } = statement
    const mustWait = (hasPaused: boolean) => this.#connection!.session.mustWait(user, effects, hasPaused)
    return this.#turns.run({ sender: undefined, isStream, mustWait }, () => {
      this.#admit(statement)
      return send()
    })
  }

  /** The settings of other connections that the statement runs without. It must change or save none itself. */
  #hiddenFrom({ user, sql, effects, isStream }: Statement): string[] {
    if (isStream || effects.isUnknown || effects.settings.length + sql.savepoints.length > 0) return []
    return this.#connection!.session.namesBeside(user).filter((name) => this.#open?.initial.appliesTo(user, name))
  }

  #admit({ user, sql, effects }: Statement): void {
    const refusal = this.#connection!.session.admit(user, sql, effects)
    if (refusal) throw this.#refuse(refusal)
  }

  async #inTurn(turn: Turn, work: (place: Place) => Promise<unknown>): Promise<unknown> {
    this.#assertAlive()
    const run = async (place: Place) => {
      this.#link = await this.#connection!.link
      this.#assertAlive()
      return new Promise((resolve, reject) => {
        this.#interrupt = reject
        work(place)
          .finally(() => (this.#interrupt = undefined))
          .then(resolve, reject)
      })
    }
    try {
      return await this.#turns.run(turn, run)
    } finally {
      // Frees the rows now, although the request may go on for long.
      if (this.#failure) void this.abort()
    }
  }

  async #send(statement: Statement): Promise<unknown> {
    const { user, effects, send } = statement
    const { engine, secondCalls } = this.#home
    if (effects.settings.length > 0) await this.#open?.initial.note(user, effects)
    this.#admit(statement)
    this.#assertAlive()
    secondCalls.noteStatement(this.transaction, this.#open !== undefined && effects.writes)
    const hidden = this.#hiddenFrom(statement)
    if (hidden.length === 0) return send()
    // ROW_COUNT() would tell of our statement.
    if (engine.dialect === 'mysql') this.#connection!.session.loseDiagnostics(user)
    return this.#open!.initial.during(hidden, send)
  }

  async #statement(statement: Statement): Promise<unknown> {
    const { local, sql, effects } = statement
    const { engine } = this.#home
    const send = () => this.#send(statement)
    const isRead = sql.isPlainRead && !sql.has(/\binto\b/i) && (effects.onlyReads || effects.isUnknown)
    if (!this.#open && !local && isRead) return send()
    const { begun, savepoints } = (this.#open ??= await this.#begin(local?.level).catch(this.#fail))
    this.#noteLevel(local)
    if ([...savepoints.lasting].some((name) => isAffected(effects, name)))
      throw this.#refuse(
        'a setting of an earlier local transaction cannot be undone: give set_config its name and scope as constants or parameters'
      )
    const refusal = begun.conflictOf(sql, local?.level) ?? begun.refusalOf?.(sql)
    if (refusal) throw this.#refuse(refusal)
    try {
      const result = await (local ? savepoints.within(local, sql, effects, send) : savepoints.alone(sql, effects, send))
      this.#writes.note(statement, result)
      return result
    } catch (error) {
      explainConflict(error)
      throw engine.isFatal(error) ? this.#fail(error) : error
    }
  }

  async #begin(level: Level | undefined): Promise<Open> {
    const { engine } = this.#home
    const link = this.#link!
    this.#letGo = this.#connection!.use()
    this.#registered = await this.#home.register(this)
    this.#assertAlive()
    const begun = await engine.begin(link, this.#registered, level, this.lockTimeout).catch((error) => {
      link.destroy()
      throw isDuplicateKey(error) ? this.#ended() : error
    })
    return {
      begun,
      savepoints: new Savepoints(link, engine.dialect, this.#fail),
      initial: new InitialSettings(link, engine.dialect, this.#fail)
    }
  }

  /** The work cannot be committed as a whole, whatever the application does with the error. */
  lose(cause: unknown): void {
    this.#markLost(cause)
    void this.abort()
  }

  /** The same for the running statement, whose caller must get this error. */
  readonly #fail = (cause: unknown): never => {
    this.#markLost(cause)
    throw cause
  }

  readonly #refuse = (reason: string): SeataError => refuse(reason, this.transaction)

  #markLost(cause: unknown): void {
    if (this.#failure) return
    const text = `the branch of this request is rolled back: ${(cause as Error)?.message}`
    this.#failure = new SeataError('SEATA_LOCAL_TRANSACTION_LOST', text, { xid: this.transaction.xid, cause })
    this.transaction.setRollbackOnly(cause)
  }

  #ended(): SeataError {
    const { xid } = this.transaction
    return new SeataError('SEATA_TRANSACTION_ENDED', `the transaction ${xid} has ended`, { xid })
  }

  #assertAlive(): void {
    if (this.#failure) throw this.#failure
    if (this.#ending) throw this.#ended()
  }

  prepare(): Promise<void> {
    if (this.#failure) return Promise.reject(this.#failure)
    return (this.#ending ??= this.#prepare())
  }

  async #prepare(): Promise<void> {
    if (!this.#open) return this.#leaveConnection()
    const link = this.#link!
    this.mayBePrepared = true
    this.transaction.noteBranch()
    if (this.#writes.exist) this.transaction.noteWork()
    try {
      await answeredWithin(PREPARE_TIMEOUT_MS, link, this.#open.begun.prepare())
    } catch (error) {
      await this.#rollback()
      throw explainConflict(error)
    } finally {
      this.#leaveConnection()
    }
    if (!this.transaction.isLauncher) await this.#home.reportPrepared(this.#registered!)
  }

  /** Resolves when a branch that is ending has left its connection. */
  async ended(): Promise<void> {
    await this.#ending?.catch(() => {})
  }

  abort(): Promise<void> {
    return (this.#ending ??= this.#abort()).catch(() => {})
  }

  async #abort(): Promise<void> {
    const failure = (this.#failure ??= this.#ended())
    // A launcher that tolerates this failed call must not commit the call's other branches without this one.
    if (this.#open) this.transaction.setRollbackOnly(failure)
    this.#turns.rejectWaiting(failure)
    // Closing the connection is the only way to end a statement through any proxy.
    if (this.#interrupt) {
      this.#interrupt(failure)
      this.#link!.destroy()
    } else if (this.#open) await this.#rollback()
    this.#leaveConnection()
  }

  #rollback(): Promise<unknown> {
    const link = this.#link!
    // PostgreSQL undoes settings that an ORM makes once for each connection. MySQL keeps those that nobody has reset.
    this.#connection!.mustClose ||= this.#connection!.session.hasSettings
    return answeredWithin(WAIT_TIMEOUT_MS, link, this.#open!.begun.rollback()).catch(link.destroy)
  }

  #leaveConnection(): void {
    if (this.#connection?.owner === this) {
      this.#connection.owner = undefined
      this.#connection.formerOwner = this
    }
    this.#letGo?.()
  }

  async settle(outcome: Outcome): Promise<void> {
    await this.ended()
    if (this.mayBePrepared) await this.#home.settle(this.#registered!, outcome)
  }
}
