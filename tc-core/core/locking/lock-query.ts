// GlobalLockQuery: whether rows could be locked. Every fragment that guards some of them is asked.

import type { MessageOf } from '../../base/schema.ts'
import type { GlobalLockQuery } from '../../wire/messages/index.ts'
import type { Request } from '../model/inputs.ts'
import { readLockKey, writeLockKey } from '../model/lock-key.ts'
import { LockQuery, type LockQueryResult } from '../model/lock-messages.ts'
import { locksRows } from '../model/modes.ts'
import { failure, NOT_NOW, success } from '../step/answers.ts'
import type { Context } from '../step/context.ts'
import { byHome, type RowsByHome, toAsk } from './by-home.ts'
import { isBehindOwnFence } from './drain.ts'
import { checkConflict } from './lock-sweep.ts'
import { downHome, tooMany } from './remote-locks.ts'
import { Round } from './round.ts'

type Query = MessageOf<typeof GlobalLockQuery>

/** Rows are lockable if each one is free or belongs to this transaction. An empty xid (`@GlobalLock`) owns nothing. */
export function lockQuery(f: Context, request: Request, message: Query): void {
  const { xid, resourceId } = message
  if (!locksRows(message.branchType)) return f.reply(request, success(message, { lockable: true }), 'confirmed')
  const read = readLockKey(xid, message.lockKey, f.settings.limits.maxLockKeys)
  if (Array.isArray(read)) {
    const [code, ...details] = read
    return f.reply(request, failure(message, request.client, code, details), 'now')
  }
  const division = byHome(f, resourceId, read.rows)
  const { here } = division
  if (here.length > 0 && isBehindOwnFence(f)) return f.reply(request, NOT_NOW, 'now')
  const away = toAsk(division)
  const lockable = checkConflict(f, xid, resourceId, here) === null
  if (!lockable || away.size === 0) return f.reply(request, success(message, { lockable }), 'confirmed')
  const down = downHome(f, away)
  if (down !== undefined)
    return f.reply(request, failure(message, request.client, 'SEATA_LOCK_STORE_DOWN', [xid, down]), 'now')
  if (f.rounds.full) return tooMany(f, request)
  new QueryRound(f, request, message, away)
}

class QueryRound extends Round<MessageOf<typeof LockQueryResult>> {
  readonly #message: Query

  constructor(f: Context, request: Request, message: Query, away: RowsByHome) {
    super(f, request)
    this.#message = message
    const { xid, resourceId } = message
    const layout = f.settings.layout.version
    for (const [home, rows] of away) {
      const lockKey = writeLockKey(rows)
      this.ask(home, (term, round) => ({ type: LockQuery.code, term, round, xid, resourceId, lockKey, layout }))
    }
  }

  protected agrees(result: MessageOf<typeof LockQueryResult>): boolean {
    return result.lockable
  }

  protected refused(): void {
    this.#answer(false)
  }

  protected completed(): void {
    this.#answer(true)
  }

  protected silent(home: number): void {
    this.fail('SEATA_LOCK_HOME_SILENT', this.#message.xid, home)
  }

  #answer(lockable: boolean): void {
    for (const request of this.requests) this.f.reply(request, success(this.#message, { lockable }), 'confirmed')
  }
}
