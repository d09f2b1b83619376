// What the pools of pg and mysql2 spell differently.
import type { Query } from './spellings.ts'

/**
 * The first value of the result, or an empty text.
 * @param isReused the caller overwrites its arguments as soon as `query` has returned
 */
export async function firstValue(on: any, query: Query, isReused = false): Promise<string> {
  const [sql, ...values] = [query].flat()
  const options = { sql, text: sql }
  const sent = on.query(isReused ? options : sql, values)
  if (isReused) Object.assign(options, { sql: 'reused', text: 'reused', values: values.fill('reused') })
  const result = await sent
  return String(Object.values((result.rows ?? result[0])[0] ?? {})[0] ?? '')
}

export const connect = (pool: any): Promise<any> => pool.connect?.() ?? pool.getConnection()

export function countsOf({ pool, totalCount, idleCount }: any): { all: number; idle: number } {
  return { all: totalCount ?? pool._allConnections.length, idle: idleCount ?? pool._freeConnections.length }
}
