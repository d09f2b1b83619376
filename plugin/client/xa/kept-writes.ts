// Whether a branch has certainly changed a row. It may also hold only reads, locks, or writes that were rolled back.
import type { Effects } from '../databases/sql/effects.ts'
import type { Sql } from '../databases/sql/sql.ts'

interface Statement {
  readonly local: object | undefined
  readonly sql: Sql
  readonly effects: Effects
}

export class KeptWrites {
  exist = false
  /** The local transactions that have changed a row. */
  readonly #writers = new Set<object>()

  note({ local, sql, effects }: Statement, result: unknown): void {
    if (this.exist) return
    if (sql.savepoints.some(({ verb }) => verb === 'rollback')) this.#writers.delete(local!)
    else if (effects.writes && countsWrittenRows(result)) {
      if (local) this.#writers.add(local)
      else this.exist = true
    }
  }

  end(local: object, isCommit: boolean): void {
    if (this.#writers.delete(local) && isCommit) this.exist = true
  }
}

/** @param result a result of `pg`, or the header and fields of `mysql2` */
function countsWrittenRows(result: unknown): boolean {
  const { affectedRows, command, rowCount } = (Array.isArray(result) ? result[0] : result) ?? {}
  return affectedRows > 0 || (rowCount > 0 && ['INSERT', 'UPDATE', 'DELETE', 'MERGE'].includes(command))
}
