// What the client knows of a database: whether its migration is there, and which tables can be undone.
import type { Logger } from '../../../tc-core/base/logger.ts'
import { SeataError } from '../common/errors.ts'
import type { Dialect } from '../databases/database.ts'
import { cannotUndo, type Engine, type Installation } from './common/engine.ts'

/** A log line names no more tables. */
const MAX_NAMED = 20

export class Schema {
  readonly #engine: Engine
  readonly #log: Logger
  #known: Promise<Installation> | undefined
  #reported = ''

  constructor(engine: Engine, log: Logger) {
    this.#engine = engine
    this.#log = log
  }

  get dialect(): Dialect {
    return this.#engine.database.dialect
  }

  /** The result of the last inspection. Rejects with SEATA_AT_UNAVAILABLE, and then tries again at the next call. */
  installation(): Promise<Installation> {
    return (this.#known ??= this.#inspect().catch((error) => {
      this.#known = undefined
      throw error
    }))
  }

  /** Rejects if a table with our triggers cannot be undone. Writes to other tables are refused when they happen. */
  async check(): Promise<void> {
    const { name, problem } = (await this.installation()).tables.find(({ problem }) => problem) ?? {}
    if (problem) throw cannotUndo(name!, problem)
  }

  /** Notices migrations that ran since the start. */
  async refresh(): Promise<void> {
    this.#known = Promise.resolve(await this.#inspect())
  }

  async #inspect(): Promise<Installation> {
    const installation = await this.#engine.inspect().catch((cause) => {
      if (cause instanceof SeataError) throw cause
      throw new SeataError('SEATA_AT_UNAVAILABLE', `the database cannot be inspected: ${cause.message || cause.code}`, {
        cause
      })
    })
    const refused = [
      ...installation.tables.flatMap(({ name, problem }) => (problem ? `${name}: ${problem}` : [])),
      ...installation.otherTables.map((name) => `${name}: it has no triggers for automatic rollback`)
    ]
    if (refused.length > 0 && String(refused) !== this.#reported)
      this.#log.warn(
        { tables: refused.slice(0, MAX_NAMED), count: refused.length },
        'global transactions cannot write to these tables'
      )
    this.#reported = String(refused)
    return installation
  }
}
