// What the pools of pg and mysql2 spell differently.
import type { Query } from './spellings.ts'

/** The first value of the result, or an empty text. */
export async function firstValue(on: any, query: Query): Promise<string> {
  const [sql, ...values] = [query].flat()
  const result = await on.query(sql, values)
  return String(Object.values((result.rows ?? result[0])[0] ?? {})[0] ?? '')
}

export const connect = (pool: any): Promise<any> => pool.connect?.() ?? pool.getConnection()

export function countsOf({ pool, totalCount, idleCount }: any): { all: number; idle: number } {
  return { all: totalCount ?? pool._allConnections.length, idle: idleCount ?? pool._freeConnections.length }
}
