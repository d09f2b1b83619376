// Finds the original of a pool with automatic rollback. A fence uses that one, because its handlers undo their changes themselves.

export const PLAIN_POOL = Symbol('plain pool')

export function plainPoolOf<Pool>(pool: Pool): Pool {
  return (pool as { [PLAIN_POOL]?: Pool } | undefined)?.[PLAIN_POOL] ?? pool
}
