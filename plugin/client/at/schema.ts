// What the client knows of a database: whether its migration is there, and which tables can be undone.

import type { Logger } from '../../../tc-core/base/logger.ts'
import { SeataError } from '../common/errors.ts'
import type { Dialect, Session } from '../databases/database.ts'
import { type Change, decodeChanges } from './common/changes.ts'
import type { Key } from './common/constraint-locks.ts'
import type { Engine, Installation } from './common/engine.ts'
import { UndoLog } from './common/undo-log.ts'

/** How many ids of replaced undo logs are remembered. */
const MAX_LOG_IDS = 100
/** The most tables that one log line names. */
const MAX_NAMED = 20

export class Schema {
  readonly #engine: Engine
  readonly #log: Logger
  #known: Promise<Installation> | undefined
  #reported = ''
  /** The ids that the undo log has had, the newest first. */
  #logIds: readonly string[] = []

  constructor(engine: Engine, log: Logger) {
    this.#engine = engine
    this.#log = log
  }

  get dialect(): Dialect {
    return this.#engine.pools.own.dialect
  }

  /** The result of the last inspection. Rejects with SEATA_AT_UNAVAILABLE, and then tries again at the next call. */
  installation(): Promise<Installation> {
    return (this.#known ??= this.#inspect().catch((error) => {
      this.#known = undefined
      throw error
    }))
  }

  /** Rejects if the migration is missing. Writes to tables that cannot be undone are refused when they happen. */
  async check(): Promise<void> {
    for (const warning of (await this.installation()).warnings) this.#log.warn({}, warning)
  }

  /** Notices migrations that ran since the start. */
  async refresh(): Promise<void> {
    this.#known = Promise.resolve(await this.#inspect())
    if (this.#logIds.length > 0) await this.#readLogId()
  }

  /** The id of the undo log as it was last read. At worst, an outdated id makes a rollback ask for an operator. */
  async logId(): Promise<string> {
    return this.#logIds[0] ?? this.#readLogId()
  }

  hadLog(id: unknown): boolean {
    return this.#logIds.includes(id as string)
  }

  /** Runs a local transaction on the undo log. */
  async withLog<T>(work: (log: UndoLog, session: Session) => Promise<T>, pool: 'own' | 'reserve' = 'own'): Promise<T> {
    const log = new UndoLog((await this.installation()).undoLog, this.dialect)
    return this.#engine.transaction((session) => work(log, session), this.#engine.pools[pool])
  }

  /**
   * The keys that branches hold in place of a stripe (see constraint-locks.ts). The caller holds rows, so this uses the
   * reserve connection, which never waits for phase two.
   */
  async ownParentKeys(): Promise<Key[]> {
    const log = new UndoLog((await this.installation()).undoLog, this.dialect)
    const rows = await this.#engine.pools.reserve.briefly((session) => log.withNeeds(session))
    return rows.flatMap(({ changes }) => decodeChanges(changes).needs ?? [])
  }

  /** The changes of a table that a rollback may still undo. This uses the reserve connection too. */
  async loggedChanges(table: string): Promise<Change[]> {
    const log = new UndoLog((await this.installation()).undoLog, this.dialect)
    const rows = await this.#engine.pools.reserve.briefly((session) => log.about(session, table))
    return rows.flatMap(({ changes }) => decodeChanges(changes).changes).filter((change) => change.table === table)
  }

  async #readLogId(): Promise<string> {
    const id = await this.withLog((log, session) => log.id(session), 'reserve')
    this.#logIds = [...new Set([id, ...this.#logIds])].slice(0, MAX_LOG_IDS)
    return id
  }

  async #inspect(): Promise<Installation> {
    const installation = await this.#engine.inspect().catch((cause) => {
      if (cause instanceof SeataError) throw cause
      throw new SeataError('SEATA_AT_UNAVAILABLE', `the database cannot be inspected: ${cause.message || cause.code}`, {
        cause
      })
    })
    const refused = [...installation.tables, ...installation.otherTables].flatMap(({ name, problem }) =>
      problem ? `${name}: ${problem}` : []
    )
    if (refused.length > 0 && String(refused) !== this.#reported)
      this.#log.warn(
        { tables: refused.slice(0, MAX_NAMED), count: refused.length },
        'global transactions cannot write to these tables'
      )
    this.#reported = String(refused)
    return installation
  }
}
