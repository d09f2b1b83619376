// What the client knows of a database: whether its migration is there, and which tables can be undone.

import type { Logger } from '../../../tc-core/base/logger.ts'
import { SeataError } from '../common/errors.ts'
import type { Dialect, Session } from '../databases/database.ts'
import { type Engine, type Installation, NotInstalled } from './common/engine.ts'
import { UndoLog } from './common/undo-log.ts'

/** The most tables that one log line names. */
const MAX_NAMED = 20

export class Schema {
  readonly #engine: Engine
  readonly #log: Logger
  #known: Promise<Installation> | undefined
  #reported = ''
  /** The last inspection has found no migration. */
  #isMissing = false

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

  /**
   * Whether the migration is there.
   * @param isInDoubt a statement has just missed one of its objects
   */
  async isInstalled(isInDoubt = false): Promise<boolean> {
    try {
      await (isInDoubt || this.#isMissing ? this.refresh() : this.installation())
      return true
    } catch (error) {
      if (error instanceof NotInstalled) return false
      throw error
    }
  }

  /** Rejects if the migration is missing. Writes to tables that cannot be undone are refused when they happen. */
  async check(): Promise<Installation> {
    // Writes during the startup may have inspected the database before the application's last migration.
    const installation = await (this.#known ? this.refresh() : this.installation())
    for (const warning of installation.warnings) this.#log.warn({}, warning)
    return installation
  }

  /** Notices migrations that ran since the start. */
  async refresh(): Promise<Installation> {
    return (this.#known = Promise.resolve(await this.#inspect()))
  }

  async undoLog(): Promise<UndoLog> {
    return new UndoLog((await this.installation()).undoLog, this.dialect)
  }

  /** Runs a local transaction on the undo log. */
  async withLog<T>(work: (log: UndoLog, session: Session) => Promise<T>, pool: 'own' | 'reserve' = 'own'): Promise<T> {
    const log = await this.undoLog()
    return this.#engine.transaction((session) => work(log, session), this.#engine.pools[pool])
  }

  async #inspect(): Promise<Installation> {
    const installation = await this.#engine.inspect().catch((cause) => {
      this.#isMissing ||= cause instanceof NotInstalled
      if (cause instanceof SeataError) throw cause
      throw new SeataError('SEATA_AT_UNAVAILABLE', `the database cannot be inspected: ${cause.message || cause.code}`, {
        cause
      })
    })
    this.#isMissing = false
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
