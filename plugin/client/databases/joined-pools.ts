// The connections for joined requests while their usual pool is full, one pool for each depth of calls. The holders of
// one wait only for deeper calls, so services that call each other cannot deadlock.
import { MAX_DEPTH, type Writers } from '../transactions/writers.ts'
import type { Connection, Database } from './database.ts'

export class JoinedPools {
  /** Set by XA, whose requests keep their connections during calls. Without it, these pools stay closed. */
  caller: (() => Writers | undefined) | undefined
  readonly #byDepth: readonly Database[]

  constructor(app: Database, size: number) {
    this.#byDepth = Array.from({ length: MAX_DEPTH }, () => app.copy(size, true, 'joined requests'))
  }

  /**
   * The pool for the depth of this request; undefined for a launcher. The request may hold a connection from now on, so
   * the services that it calls get a greater depth.
   */
  for(request = this.caller?.()): Database | undefined {
    if (!request) return undefined
    request.usesPool = true
    return this.#byDepth[request.depth - 1]
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#byDepth.map((pool) => pool.close()))
  }
}

/** Uses a connection from whichever pool has one first, and resolves when that use has ended. */
export async function useFirst<T>(
  pools: readonly Pick<Database, 'withConnection'>[],
  use: (connection: Connection) => Promise<T>
): Promise<T> {
  let using: Promise<T> | undefined
  const offer = async (connection: Connection) => {
    if (using) return
    using = use(connection)
    await using.catch(() => {})
  }
  await Promise.any(pools.map((pool) => pool.withConnection(offer))).catch(({ errors }) => Promise.reject(errors[0]))
  return using!
}
