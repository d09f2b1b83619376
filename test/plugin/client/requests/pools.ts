// What the pools of pg and mysql2 spell differently.

export const connect = (pool: any): Promise<any> => pool.connect?.() ?? pool.getConnection()

export function countsOf({ pool, totalCount, idleCount }: any): { all: number; idle: number } {
  return { all: totalCount ?? pool._allConnections.length, idle: idleCount ?? pool._freeConnections.length }
}
