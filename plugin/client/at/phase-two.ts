// Phase two of a database with automatic rollback: a commit deletes the undo log, and a rollback carries it out.

import { fieldsOf } from '../../../tc-core/base/http-client.ts'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { hasCode, SeataError } from '../common/errors.ts'
import type { Branch, Explain, PhaseTwoResult, Resource } from '../connection/resource.ts'
import { type Session, unflushed } from '../databases/database.ts'
import { isMissingTable } from '../databases/own-tables.ts'
import { decodeChanges, encodeChanges, UNDO_CONTEXT } from './common/changes.ts'
import type { Engine } from './common/engine.ts'
import { BATCH, type LoggedBranch, type UndoLog, UndoStatus } from './common/undo-log.ts'
import type { AtParts } from './phase-one.ts'
import { undo } from './undo.ts'
import { type Raise, withRaised } from './versions.ts'

/** The most rows that one log line names. */
const MAX_NAMED = 20

export class PhaseTwo implements Resource {
  readonly id: string
  readonly branchTypes = [BranchType.AT]
  readonly #parts: AtParts
  readonly #engine: Engine
  readonly #log: Logger
  /** The commits that wait for the running deletion to end. Their undo logs are then deleted in one statement. */
  #batch: { readonly branches: LoggedBranch[]; readonly deleted: Promise<void> } | undefined
  #lastDeletion: Promise<unknown> = Promise.resolve()

  constructor(parts: AtParts, engine: Engine, log: Logger) {
    this.id = parts.resourceId
    this.#parts = parts
    this.#engine = engine
    this.#log = log
  }

  async commit(branch: Branch): Promise<PhaseTwoResult> {
    if (!this.#batch || this.#batch.branches.length === BATCH) {
      const branches: LoggedBranch[] = []
      const deleted = this.#lastDeletion.then(() => {
        if (this.#batch?.branches === branches) this.#batch = undefined
        return this.#delete(branches)
      })
      this.#batch = { branches, deleted }
      this.#lastDeletion = deleted.catch(() => {})
    }
    this.#batch.branches.push(branch)
    await this.#batch.deleted
    return 'done'
  }

  async rollback(branch: Branch, _traceparent?: string, explain?: Explain): Promise<PhaseTwoResult> {
    try {
      const result = await this.#rollback(branch)
      if (result === 'again') explain?.('its undo log was written by a Java service or a later release')
      return result
    } catch (error) {
      if (!hasCode(error, 'SEATA_CANNOT_UNDO')) throw error
      this.#log.error({ err: error, xid: branch.xid, branchId: String(branch.branchId) }, 'a rollback needs a person')
      explain?.(error)
      return 'needsOperator'
    }
  }

  async #rollback(branch: Branch): Promise<PhaseTwoResult> {
    const { stayed } = fieldsOf(branch.applicationData)
    if (stayed) throw new SeataError('SEATA_CANNOT_UNDO', String(stayed))
    return this.#parts.schema.withLog(async (undoLog, session) => {
      const restorer = await this.#engine.restorer(session)
      const row = await undoLog.lockOrGuard(session, branch).catch((cause) => {
        throw isMissingTable(cause) ? new SeataError('SEATA_CANNOT_UNDO', 'undo_log was dropped', { cause }) : cause
      })
      if (row?.status === UndoStatus.Guard) {
        await this.#checkSameLog(branch, await undoLog.id(session))
        return 'done'
      }
      // A Java service or a later release has written this undo log. The coordinator repeats the call until it reaches
      // that service.
      if (row?.context !== UNDO_CONTEXT) return 'again'
      const kept = await undo(restorer, decodeChanges(row.changes).changes, {
        ...this.#parts.settings,
        constraints: (await this.#parts.schema.installation()).constraints,
        passOn: (raises) => passOn(undoLog, session, branch, raises)
      })
      if (kept.size > 0) {
        const rows = [...kept].slice(0, MAX_NAMED).map(([row, values]) => ({ row, columns: Object.keys(values) }))
        this.#log.warn(
          { xid: branch.xid, rows, count: kept.size },
          'a rollback keeps what another writer has changed in its rows: that writer does not respect global locks'
        )
      }
      await undoLog.delete(session, [branch])
      return 'done'
    })
  }

  /**
   * A missing record proves that nothing is left to undo only if this is the undo log to which the branch would have
   * written. Otherwise this rejects.
   */
  async #checkSameLog(branch: Branch, logId: string): Promise<void> {
    const { schema, identity } = this.#parts
    const { id } = await schema.installation()
    // Java's branches name neither a database nor a log, and those of 0.3.0 name no log.
    const { database = id, log } = fieldsOf(branch.applicationData)
    if (log === logId) return
    if (log !== undefined && (database === id || identity.hadLog(log)))
      throw new SeataError(
        'SEATA_CANNOT_UNDO',
        'undo_log was emptied or replaced, so the record of the branch may be lost'
      )
    if (database !== id)
      throw new Error(
        `the branch was written to another database with the resource id ${this.id}, or to an undo_log that was replaced`
      )
  }

  /**
   * Deletes old guard rows, and old undo logs whose transactions have ended. A stuck transaction keeps its logs, or its
   * rollback would change nothing.
   */
  async deleteOld(isClosed: () => boolean): Promise<void> {
    const { settings, transactions, schema } = this.#parts
    for (let after = ''; !isClosed();) {
      const rows = await schema.withLog((undoLog, session) => undoLog.old(session, settings.retention, after))
      if (rows.length === 0) return
      const ended: LoggedBranch[] = []
      for (const row of rows) {
        if (row.status === UndoStatus.Guard || (await transactions.requests.status(row.xid)).outcome === 'unknown')
          ended.push(row)
      }
      if (ended.length > 0) await this.#delete(ended)
      after = rows.at(-1)!.xid
    }
  }

  #delete(branches: readonly LoggedBranch[]): Promise<void> {
    // If a crash brings the log of an ended transaction back, `deleteOld` finds it.
    return this.#parts.schema.withLog((undoLog, session) =>
      undoLog.delete(session, branches, unflushed(this.#parts.schema.dialect))
    )
  }
}

/**
 * Writes the raised versions into the undo logs of the transaction's earlier branches, which will compare the rows with
 * their own images. Resolves with false if one of the logs has a foreign format, such as Java's.
 */
async function passOn(undoLog: UndoLog, session: Session, branch: Branch, raises: readonly Raise[]): Promise<boolean> {
  const others = await undoLog.lockOthers(session, branch)
  if (others.some(({ context }) => context !== UNDO_CONTEXT)) return false
  for (const other of others) {
    const { changes, needs } = decodeChanges(other.changes)
    const raised = withRaised(changes, raises)
    if (raised.some((change, i) => change !== changes[i]))
      await undoLog.replace(session, { xid: branch.xid, branchId: other.branchId }, encodeChanges(raised, needs))
  }
  return true
}
