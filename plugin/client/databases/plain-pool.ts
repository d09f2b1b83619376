// Finds the original pool behind a wrapped one, and tells the client's own use of it from the application's. A fence
// uses the original, because its handlers undo their changes themselves.

export const PLAIN_POOL = Symbol('plain pool')

export function plainPoolOf<Pool>(pool: Pool): Pool {
  return (pool as { [PLAIN_POOL]?: Pool } | undefined)?.[PLAIN_POOL] ?? pool
}

let isOwn = false

/** Asks an original pool for a connection that the client itself uses, which wrapping/bypass.ts never refuses. */
export function ownUse<T>(connect: () => T): T {
  isOwn = true
  try {
    return connect()
  } finally {
    isOwn = false
  }
}

export const isOwnUse = (): boolean => isOwn
