// Lets code forbid the writes of a callback that no rollback would undo. databases/write-ban.ts applies that to SQL.
import { AsyncLocalStorage } from 'node:async_hooks'

export interface WriteBan {
  /** Asked in the context of each statement, which may have outlasted the callback. */
  isInForce(): boolean
  /** Returns the error for a write, which is then not sent. */
  refuse(): Error
  /**
   * The ban exists because the rollback of a calling service would not undo the writes. Code that explicitly asks to
   * run outside that caller's transaction is exempt: see `underCallersBan`.
   */
  readonly isForCaller?: true
}

const bans = new AsyncLocalStorage<WriteBan | undefined>()

/** @param ban replaces the ban of the calling code. Undefined lifts it */
export function withWriteBan<T>(ban: WriteBan | undefined, callback: () => T): T {
  return bans.run(ban, callback)
}

/** The ban of the calling code. */
export function currentBan(): WriteBan | undefined {
  const ban = bans.getStore()
  return ban?.isInForce() ? ban : undefined
}
