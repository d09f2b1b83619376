// Phase one of a database with automatic rollback: turns the changes of a local transaction into a branch that locks
// their rows.
import type { Logger } from '../../../tc-core/base/logger.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, invalidOption, SeataError } from '../common/errors.ts'
import type { NewBranch, Resources } from '../connection/resource.ts'
import type { LocalTransactions } from '../databases/local-transactions.ts'
import { readSql } from '../databases/sql/sql.ts'
import { isLockCheck, type ManagedTransaction, type Transactions } from '../transactions/transaction.ts'
import {
  type Change,
  decodeChanges,
  encodeChanges,
  type LoggedChanges,
  netOf,
  type Row,
  UNDO_CONTEXT
} from './common/changes.ts'
import type { Branches, Held } from './common/connection.ts'
import { type ConstraintLocks, constraintLocksOf, keysAbout, spell } from './common/constraint-locks.ts'
import { type Captured, cannotUndo, type Reader, type Table, type UndoRecord } from './common/engine.ts'
import { lockKeysOf, rowsIn } from './common/lock-keys.ts'
import type { AtSettings, RowKey } from './definitions.ts'
import type { Identity } from './identity.ts'
import { LockQueries } from './lock-queries.ts'
import { setsInsertId } from './mysql/insert-id.ts'
import { RowWaits } from './row-waits.ts'
import type { Schema } from './schema.ts'
import { markVersions } from './versions.ts'

/** Our coordinator accepts 512 KiB of lock keys for a branch. */
const MAX_LOCK_BYTES = 500_000

type Registered = { readonly branchId: bigint } & Pick<LoggedChanges, 'needs'>

export interface AtParts {
  readonly resourceId: string
  readonly settings: AtSettings
  readonly schema: Schema
  readonly identity: Identity
  readonly transactions: Transactions
  readonly resources: Resources
  readonly locals: LocalTransactions
  readonly poolSize: number
  readonly log: Logger
}

export class PhaseOne implements Branches {
  readonly #parts: AtParts
  /** The transactions for which a check of constraint locks has failed. */
  readonly #failedCheck = new WeakSet<ManagedTransaction>()
  readonly #usesWaitForRows = new WeakSet<ManagedTransaction>()
  readonly #waits: RowWaits
  readonly #locks: LockQueries
  #hasWarned = false

  constructor(parts: AtParts) {
    this.#parts = parts
    this.#waits = new RowWaits(parts.settings, parts.poolSize)
    this.#locks = new LockQueries(parts.resources, parts.resourceId, parts.poolSize)
  }

  get transactions(): Transactions {
    return this.#parts.transactions
  }

  get locals(): LocalTransactions {
    return this.#parts.locals
  }

  current(): ManagedTransaction | undefined {
    const { transactions, settings } = this.#parts
    const place = transactions.place()
    return place.transaction ?? (settings.respectLocks ? undefined : place.lockCheck)
  }

  lockCheckFor(sql: string): ManagedTransaction | undefined {
    const { transactions, settings, schema } = this.#parts
    if (!settings.respectLocks) return undefined
    const read = readSql(sql, schema.dialect)
    return read.mayWriteRows || read.leavesOpen ? transactions.standingLockCheck : undefined
  }

  needsRepair(sql: string): boolean {
    return this.#parts.schema.dialect === 'mysql' && setsInsertId(sql)
  }

  /**
   * Warns once of a locking read that commits without a check of global locks. Changing the rows checks their locks. We
   * do not know which rows the query has read, so an update or delete in one of its tables counts as that check.
   */
  noteLockingRead(transaction: ManagedTransaction, sql: string, captured: readonly Captured[]): void {
    if (this.#hasWarned || this.#usesWaitForRows.has(transaction)) return
    const [changes, tables] = [captured.flatMap((one) => one.changes), captured.flatMap((one) => one.tables)]
    const words = sql.toLowerCase().split(/[^\p{L}\w$]+/u)
    const named = tables.filter(({ lockName }) => words.includes(lockName.toLowerCase().split('.').at(-1)!))
    if (named.some(({ name }) => changes.some(({ table, before }) => before && table === name))) return
    this.#hasWarned = true
    this.#parts.log.warn(
      { xid: transaction.xid, resourceId: this.#parts.resourceId, table: /\bfrom\s+([\w."`]+)/i.exec(sql)?.[1] },
      'a locking read such as SELECT … FOR UPDATE commits without a check of global locks, so it may have read values that a rollback undoes: call waitForRows after it'
    )
  }

  noteOutside(sql: unknown): void {
    const { transactions, schema } = this.#parts
    const isLate = transactions.place().kind === 'committed'
    if (isLate && readSql(String(sql), schema.dialect).isWriting) transactions.noteLateWork()
  }

  async ready(): Promise<void> {
    await this.#parts.schema.installation()
    await this.#parts.identity.load()
  }

  isInstalled(isInDoubt?: boolean): Promise<boolean> {
    return this.#parts.schema.isInstalled(isInDoubt)
  }

  async check(transaction: ManagedTransaction, captured: Captured, reader: Reader): Promise<void> {
    const { xid } = transaction
    const { changes, unrecorded = [] } = captured
    if (changes.length + unrecorded.length > 0) this.#parts.identity.assertConfirmed()
    if (unrecorded.length > 0) await this.#checkWholeTables(unrecorded, reader)
    if (changes.length === 0) return
    this.#parts.transactions.extending(xid)
    const lockKeys = this.#lockKeysOf(captured)
    const { checked, held } = await this.#constraintLocksOf(captured, reader)
    const what = 'a row that this change needs'
    if (isLockCheck(transaction) && !this.#parts.resources.knowsServers)
      return this.#checkByLog(joinKeys(lockKeys, checked), reader)
    if (isLockCheck(transaction)) return this.#checkForWait(lockKeys, joinKeys(lockKeys, checked), what)
    const needed = joinKeys(lockKeys, checked, held)
    if (this.#parts.resources.mayRollBackOldestFirst) return this.#checkForWait(lockKeys, needed, what, xid)
    // Unlike a query, a registration fails fast if the holder of the row is rolling back. If the registration succeeds,
    // it leaves a branch with nothing to undo.
    if (!(await this.#areFree(xid, needed))) await this.register(transaction, captured, reader, true)
  }

  async register(
    transaction: ManagedTransaction,
    captured: Captured,
    reader: Reader,
    holdsRows: boolean
  ): Promise<UndoRecord | undefined> {
    const { resourceId, schema, settings, identity, transactions } = this.#parts
    const { xid } = transaction
    if (isLockCheck(transaction)) return void (await this.check(transaction, captured, reader))
    for (const { name, problem } of captured.tables) if (problem) throw cannotUndo(name, problem)
    if (captured.changes.length === 0) return undefined
    transactions.extending(xid)
    identity.assertConfirmed()
    const installation = await schema.installation()
    const logged = markVersions(captured, installation, settings)
    const lockKeys = this.#lockKeysOf(captured)
    const locks = await this.#constraintLocksOf(captured, reader)
    try {
      const changes = this.#encode({ ...captured, changes: logged })
      // With `autoCommit: false`, the coordinator fails fast if the holder of a row is rolling back, because that
      // rollback needs our database locks. The console chooses the SQL of its repair guide by `undoLog`.
      const applicationData = JSON.stringify({
        autoCommit: !holdsRows,
        undoLog: `node-${schema.dialect}`,
        database: installation.id,
        log: identity.logId
      })
      const branch = { xid, branchType: BranchType.AT, resourceId, lockKeys, applicationData }
      const { branchId, needs } = await this.#checkAndRegister(transaction, branch, locks)
      transaction.noteBranch()
      return { xid, branchId, changes: needs ? encodeChanges(logged, needs) : changes }
    } catch (error) {
      if (hasCode(error, 'SEATA_LOCK_CONFLICT'))
        this.#waits.note(error, {
          lockKeys,
          areFree: () => this.#areFree(xid, joinKeys(lockKeys, locks.checked, locks.held))
        })
      if (hasCode(error, 'SEATA_NO_ANSWER')) transaction.markFailed(error)
      throw error
    }
  }

  /** A write that was not recorded may have met any row of these tables that a branch has changed. */
  async #checkWholeTables(tables: readonly Table[], reader: Reader): Promise<void> {
    const names = tables.map(({ name }) => name)
    const changes = (await this.#undecided(reader)).flat().filter(({ table }) => names.includes(table))
    const lockKeys = this.#lockKeysOf({ changes, tables })
    const what = `a row of ${names.join(' or ')}, and the rows of this write are not known, because they are too many or the triggers cannot record them`
    if (changes.length > 0 && !this.#parts.resources.knowsServers) throw conflictInLog()
    await this.#checkForWait(lockKeys, lockKeys, what)
  }

  /** Before its start and after its end, the client cannot ask the coordinator, so each record counts as open. */
  async #checkByLog(lockKeys: string, reader: Reader): Promise<void> {
    const needed = new Set(rowsIn(lockKeys))
    for (const logged of await this.#undecided(reader)) {
      const { tables } = await this.#parts.schema.installation()
      const branch = { tables, changes: logged.filter(({ table }) => tables.some(({ name }) => name === table)) }
      const locks = await this.#ownConstraintLocksOf(branch)
      // A change that removes a parent checks all of its stripes, so any XID will do.
      const held = joinKeys(this.#lockKeysOf(branch), locks.held, spell(locks.needed('').striped))
      if (rowsIn(held).some((row) => needed.has(row))) throw conflictInLog()
    }
  }

  /**
   * The changes of each branch that may still be rolled back. A branch commits its record together with its changes, so
   * a writer that holds a row in the database finds every record about that row.
   */
  async #undecided(reader: Reader): Promise<(readonly Change[])[]> {
    const records = await (await this.#parts.schema.undoLog()).open(reader)
    if (records.some(({ context }) => context !== UNDO_CONTEXT))
      throw new SeataError('SEATA_LOCK_CONFLICT', 'undo_log has a record of a Java service, which may hold any row')
    return records.map(({ changes }) => decodeChanges(changes).changes)
  }

  /**
   * Checks the keys in `needed`, and prepares a conflict for a long wait in RowWaits.
   * @param lockKeys name the queue in which the caller may wait
   */
  #checkForWait(lockKeys: string, needed: string, what: string, xid = ''): Promise<void> {
    return this.#check(xid, needed, what).catch((error) => {
      this.#waits.note(error, { lockKeys, areFree: () => this.#areFree(xid, needed) })
      throw error
    })
  }

  /**
   * The check of the constraint locks and the registration share a round trip. A failed check can leave a branch
   * without an undo log, so later attempts of that transaction check first.
   */
  async #checkAndRegister(
    transaction: ManagedTransaction,
    branch: NewBranch,
    locks: ConstraintLocks
  ): Promise<Registered> {
    const checking = this.#check(branch.xid, locks.checked, 'a unique value or a parent row that this change needs')
    if (this.#failedCheck.has(transaction) || this.#parts.resources.mayRollBackOldestFirst) await checking
    const registering = this.#registerWith(transaction, branch, locks)
    const [checked] = await Promise.allSettled([checking, registering])
    if (checked.status === 'rejected') this.#failedCheck.add(transaction)
    return registering.then((registered) => checking.then(() => registered))
  }

  async #registerWith(
    { foreignBranches }: ManagedTransaction,
    branch: NewBranch,
    { held, needed }: ConstraintLocks
  ): Promise<Registered> {
    const { striped, own } = needed(branch.xid)
    const register = (parents: string) =>
      foreignBranches.except(
        this.#parts.resources.register({ ...branch, lockKeys: joinKeys(branch.lockKeys!, held, parents) })
      )
    try {
      return { branchId: await register(spell(striped)) }
    } catch (error) {
      if (own.length === 0 || !hasCode(error, 'SEATA_LOCK_CONFLICT')) throw error
      return { branchId: await register(spell(own)), needs: own }
    }
  }

  #areFree(xid: string, lockKeys: string): Promise<boolean> {
    return xid
      ? this.#locks.areFree(xid, lockKeys)
      : this.#locks.areFreeNow(this.#parts.transactions.place().servedXid, lockKeys)
  }

  async #check(xid: string, lockKeys: string, what: string): Promise<void> {
    if (lockKeys === '' || (await this.#areFree(xid, lockKeys))) return
    throw new SeataError('SEATA_LOCK_CONFLICT', `another global transaction holds ${what}`, { xid: xid || undefined })
  }

  async #ownConstraintLocksOf({ changes, tables }: Captured): Promise<ConstraintLocks> {
    const { schema, settings } = this.#parts
    const byName = new Map(tables.map((table) => [table.name, table]))
    const net = netOf(settings.lockConstraints ? changes : [], (name) => byName.get(name)!.key)
    const named = Array.from(net.values(), (change) => ({ ...change, table: byName.get(change.table)!.lockName }))
    return constraintLocksOf(named, (await schema.installation()).constraints)
  }

  /** Also checks the keys that other branches hold in place of a stripe (see constraint-locks.ts). */
  async #constraintLocksOf(captured: Captured, reader: Reader): Promise<ConstraintLocks> {
    const locks = await this.#ownConstraintLocksOf(captured)
    if (locks.removed.length === 0) return locks
    // The database lets a parent be deleted only after the removal of its children is committed, so their undo logs are
    // committed too.
    const records = await (await this.#parts.schema.undoLog()).withNeeds(reader)
    if (await reader.hasMissedRemoval(captured.changes))
      throw new SeataError(
        'SEATA_LOCK_CONFLICT',
        'another transaction has removed children of a row that this change removes: repeat the local transaction'
      )
    const ownKeys = records.flatMap(({ changes }) => decodeChanges(changes).needs ?? [])
    return { ...locks, checked: joinKeys(locks.checked, spell(keysAbout(locks.removed, ownKeys))) }
  }

  async reportStayed(transaction: ManagedTransaction, error: SeataError): Promise<void> {
    const { resources, resourceId } = this.#parts
    transaction.forbidCommit(error)
    const applicationData = JSON.stringify({ stayed: error.message })
    // If this registration fails too, only the caller learns that the change has stayed.
    await resources
      .register({ xid: transaction.xid, branchType: BranchType.AT, resourceId, applicationData })
      .catch(() => {})
  }

  #encode({ changes, maxBytes: accepted = Infinity }: Captured): Buffer {
    const { maxBytes } = this.#parts.settings
    const bytes = encodeChanges(changes)
    if (bytes.length <= Math.min(maxBytes, accepted)) return bytes
    const limit = bytes.length > maxBytes ? 'maxBytes' : 'max_allowed_packet of the database'
    throw cannotUndo(changes.at(-1)!.table, `the local transaction exceeds the limit ${limit}`)
  }

  #lockKeysOf({ changes, tables }: Captured): string {
    const rowsOf = Array.from(
      Map.groupBy(changes, ({ table }) => table),
      ([table, own]) => {
        const rows = own.flatMap(({ before, after }) => [before, after]).filter((row) => row !== null)
        return [tables.find(({ name }) => name === table)!, rows] as const
      }
    )
    return lockKeysOf(rowsOf, this.#parts.settings.sharedWithJava)
  }

  retry<T>(transaction: ManagedTransaction | undefined, held: Held, work: () => Promise<T>): Promise<T> {
    return this.#locks.afterOutage(held, () => this.#waits.retry(transaction, held, work))
  }

  async waitForRows(name: string, given: readonly RowKey[]): Promise<void> {
    const { settings, schema, identity } = this.#parts
    if (!Array.isArray(given) || given.length > settings.maxRows)
      throw invalidOption('keys', 'an array of at most maxRows keys')
    // The caller may reuse its array and its objects.
    const keys: RowKey[] = Array.from(given, (key) => (typeof key === 'object' ? { ...key } : key))
    const transaction = await this.#parts.transactions.admit(() => this.current())
    transaction?.assertOpen()
    const table = (await schema.installation()).tables.find((one) => one.lockName === name || one.name === name)
    if (!table) throw invalidOption(String(name), 'the name of a table with the triggers for automatic rollback')
    this.#usesWaitForRows.add(transaction ?? this.#parts.transactions.standingLockCheck)
    if (keys.length === 0) return
    await identity.load()
    identity.assertConfirmed()
    const lockKeys = lockKeysOf([[table, keys.map((key) => rowOf(table, key))]], settings.sharedWithJava)
    await this.retry(transaction, 'rows', () => this.#check(transaction?.xid ?? '', lockKeys, `a row of ${name}`))
  }
}

function conflictInLog(): SeataError {
  const text =
    'another global transaction may hold a row that this change needs: write it while the app is ready and not closing'
  return new SeataError('SEATA_LOCK_CONFLICT', text)
}

/** Joins lists of lock keys. A further list is left out if it would exceed MAX_LOCK_BYTES, as in a bulk change. */
function joinKeys(rows: string, ...further: string[]): string {
  return further.reduce(
    (all, keys) => (keys && Buffer.byteLength(all + keys) < MAX_LOCK_BYTES ? `${all};${keys}` : all),
    rows
  )
}

function rowOf({ lockName, key: columns }: Table, key: RowKey): Row {
  const values = columns.map((column) =>
    typeof key === 'object' ? key?.[column] : columns.length === 1 ? key : undefined
  )
  if (!values.every((value) => ['string', 'number', 'bigint'].includes(typeof value)))
    throw invalidOption(`a key of ${lockName}`, `texts or numbers for ${columns.join(', ')}`)
  return Object.fromEntries(columns.map((column, i) => [column, String(values[i])]))
}
