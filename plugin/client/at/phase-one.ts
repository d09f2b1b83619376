// Phase one of a database with automatic rollback: turns the changes of a local transaction into a branch that locks their rows.

import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, invalidOption, SeataError } from '../common/errors.ts'
import type { NewBranch, Resources } from '../connection/resource.ts'
import { isWriting } from '../databases/statements.ts'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import { encodeChanges, netOf, type Row } from './common/changes.ts'
import type { Branches } from './common/connection.ts'
import { type ConstraintLocks, constraintLocksOf } from './common/constraint-locks.ts'
import { type Captured, cannotUndo, type Table, type UndoRecord } from './common/engine.ts'
import { lockKeysOf } from './common/lock-keys.ts'
import type { AtSettings, RowKey } from './definitions.ts'
import type { Prisma } from './prisma.ts'
import type { Schema } from './schema.ts'

/** Our coordinator accepts 512 KiB of lock keys for a branch. */
const MAX_LOCK_BYTES = 500_000

export interface AtParts {
  readonly resourceId: string
  readonly settings: AtSettings
  readonly schema: Schema
  readonly transactions: Transactions
  readonly resources: Resources
  readonly prisma: Prisma
}

export class PhaseOne implements Branches {
  readonly #parts: AtParts
  /** The transactions for which a check of locks has failed. */
  readonly #blocked = new WeakSet<ManagedTransaction>()
  readonly #stripeChanges = new WeakMap<ManagedTransaction, number>()

  constructor(parts: AtParts) {
    this.#parts = parts
  }

  current(): ManagedTransaction | undefined {
    const { transactions } = this.#parts
    return transactions.current() ?? transactions.lockCheck()
  }

  noteOutside(sql: unknown): void {
    const { transactions, schema } = this.#parts
    if (transactions.onWrite && isWriting(String(sql), schema.dialect)) transactions.onWrite()
  }

  async ready(): Promise<void> {
    this.#parts.prisma.check()
    await this.#parts.schema.installation()
  }

  async register(
    transaction: ManagedTransaction,
    captured: Captured,
    holdsRows: boolean
  ): Promise<UndoRecord | undefined> {
    const { resourceId, schema, transactions } = this.#parts
    const { xid } = transaction
    try {
      for (const { name, problem } of captured.tables) if (problem) throw cannotUndo(name, problem)
      if (captured.changes.length === 0) return undefined
      const lockKeys = this.#lockKeysOf(captured)
      const locks = await this.#constraintLocksOf(captured)
      if (xid === '')
        return void (await this.#check(xid, joinKeys(lockKeys, locks.checked), 'a row that this change needs'))
      const changes = this.#encode(captured)
      // With `autoCommit: false` the coordinator fails fast if the holder of a row is rolling back, for which it needs our database locks.
      // The console chooses the SQL of its repair guide by `undoLog`.
      const { id: database } = await schema.installation()
      const applicationData = JSON.stringify({
        autoCommit: !holdsRows,
        undoLog: `node-${schema.dialect}`,
        database,
        log: await schema.logId()
      })
      const branch = { xid, branchType: BranchType.AT, resourceId, lockKeys, applicationData }
      const branchId = await this.#checkAndRegister(transaction, branch, locks)
      transactions.extending(xid)
      transaction.noteBranch()
      return { xid, branchId, changes }
    } catch (error) {
      if (hasCode(error, 'SEATA_NO_ANSWER')) transaction.setRollbackOnly(error)
      throw error
    }
  }

  /** Both requests share a round trip. If the check fails, the branch stays without an undo log, so the retries check first. */
  async #checkAndRegister(transaction: ManagedTransaction, branch: NewBranch, locks: ConstraintLocks): Promise<bigint> {
    const checking = this.#check(branch.xid, locks.checked, 'a unique value or a parent row that this change needs')
    if (this.#blocked.has(transaction)) await checking
    const registering = this.#registerWith(transaction, branch, locks)
    const [checked] = await Promise.allSettled([checking, registering])
    if (checked.status === 'rejected') this.#blocked.add(transaction)
    return registering.then((branchId) => checking.then(() => branchId))
  }

  /** A transaction keeps to one stripe, so that it leaves the rest to others. After a conflict, it tries another at once. */
  async #registerWith(
    transaction: ManagedTransaction,
    branch: NewBranch,
    { held, needed }: ConstraintLocks
  ): Promise<bigint> {
    const { resources } = this.#parts
    for (let isFirst = true; ; isFirst = false) {
      const shared = needed(crc32(branch.xid) + (this.#stripeChanges.get(transaction) ?? 0))
      try {
        return await resources.register({ ...branch, lockKeys: joinKeys(branch.lockKeys!, held, shared) })
      } catch (error) {
        if (shared === '' || !hasCode(error, 'SEATA_LOCK_CONFLICT')) throw error
        this.#stripeChanges.set(transaction, (this.#stripeChanges.get(transaction) ?? 0) + 1)
        if (!isFirst) throw error
      }
    }
  }

  async #check(xid: string, lockKeys: string, what: string): Promise<void> {
    const { resources, resourceId } = this.#parts
    if (lockKeys === '' || (await resources.isLockable({ xid, branchType: BranchType.AT, resourceId, lockKeys })))
      return
    throw new SeataError('SEATA_LOCK_CONFLICT', `another global transaction holds ${what}`, { xid: xid || undefined })
  }

  async #constraintLocksOf({ changes, tables }: Captured): Promise<ConstraintLocks> {
    const { schema, settings } = this.#parts
    const byName = new Map(tables.map((table) => [table.name, table]))
    const net = netOf(settings.lockConstraints ? changes : [], (name) => byName.get(name)!.key)
    const named = Array.from(net.values(), (change) => ({ ...change, table: byName.get(change.table)!.lockName }))
    return constraintLocksOf(named, (await schema.installation()).constraints)
  }

  async reportStayed(transaction: ManagedTransaction, error: SeataError): Promise<void> {
    const { resources, resourceId } = this.#parts
    transaction.noteBranch()
    transaction.setRollbackOnly(error)
    const applicationData = JSON.stringify({ stayed: error.message })
    // If this fails too, only the caller learns of it.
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

  async retry<T>(transaction: ManagedTransaction | undefined, work: () => Promise<T>): Promise<T> {
    const { lockRetries, lockRetryInterval } = this.#parts.settings
    for (let retries = 0; ; retries++) {
      try {
        return await work()
      } catch (error) {
        const mayPass =
          hasCode(error, 'SEATA_LOCK_CONFLICT') &&
          (error.cause as { code?: string })?.code !== 'LockKeyConflictFailFast'
        if (!mayPass || retries === lockRetries || transaction?.signal.aborted) throw error
        await sleep(lockRetryInterval)
      }
    }
  }

  async waitForRows(name: string, keys: readonly RowKey[]): Promise<void> {
    const { settings, schema } = this.#parts
    await this.current()?.committing
    const transaction = this.current()
    transaction?.assertOpen()
    if (!Array.isArray(keys) || keys.length > settings.maxRows)
      throw invalidOption('keys', 'an array of at most maxRows keys')
    const table = (await schema.installation()).tables.find((one) => one.lockName === name || one.name === name)
    if (!table) throw invalidOption(String(name), 'the name of a table with the triggers for automatic rollback')
    if (keys.length === 0) return
    const lockKeys = lockKeysOf([[table, keys.map((key) => rowOf(table, key))]], settings.sharedWithJava)
    await this.retry(transaction, () => this.#check(transaction?.xid ?? '', lockKeys, `a row of ${name}`))
  }
}

/** Leaves out further keys that would make a bulk change too large. */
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
