// Implements `keepResult`: stores the result of phase one before its branch counts as prepared, and deletes it when the
// branch has ended.
import type { Database, Queries } from '../databases/database.ts'
import type { Handlers } from './action-parts.ts'
import type { BranchContext } from './definitions.ts'
import { encode } from './input.ts'
import { asciiJson, checkTable, sqlFor } from './tables.ts'

export function keepingResult(action: string, handlers: Handlers, database: Database): Handlers {
  const { table } = sqlFor(database.dialect, 'results')
  const withResult =
    <Context extends BranchContext<unknown>>(handler: (input: unknown, context: Context) => unknown) =>
    async (input: unknown, context: Context, session?: Queries): Promise<unknown> => {
      const [row] = await session!.query(`SELECT result FROM ${table} WHERE id = ?`, [context.key])

      return handler(input, { ...context, ...(row && JSON.parse(String(row[0]))) })
    }
  return {
    ...handlers,
    cleanUp: (key) => database.change(`DELETE FROM ${table} WHERE id = ?`, [key]),
    check: () => checkTable(database, 'results'),
    async prepare(input, context, session) {
      const result = await handlers.prepare(input, context)
      const json = asciiJson(encode(`the result of ${action}`, { result }, context.xid))
      await session!.query(`INSERT INTO ${table} (id, result) VALUES (?, ?)`, [context.key, json])
      return result
    },
    commit: withResult(handlers.commit),
    rollback: withResult(handlers.rollback)
  }
}
