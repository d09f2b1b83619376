// The connection that a handler gets. All its statements must stay in the local transaction of the fence, or the fence
// could count half of the work as done.
import { Activity } from '../../common/activity.ts'
import { SeataError } from '../../common/errors.ts'
import { argumentsAtCall } from '../../databases/arguments.ts'
import type { Dialect, Queries } from '../../databases/database.ts'
import { readSql } from '../../databases/sql/sql.ts'
import { deliver, inCallerContext, withMembers } from '../../databases/wrap.ts'

/** Gets the connection of its local transaction, and `queries` for our own tables. */
export type Handler<T> = (client: unknown, queries: Queries) => T | PromiseLike<T>

type Statement = string | { readonly text?: string; readonly sql?: string } | undefined
type Method = (...args: unknown[]) => unknown

/** Refuses BEGIN, COMMIT and ROLLBACK, which the `transaction` function of an ORM would send. */
function refuse(): never {
  throw new SeataError(
    'SEATA_STATEMENT_UNSUPPORTED',
    'a handler must not begin or end a local transaction: use a savepoint'
  )
}

/**
 * After a success, this waits for statements that the handler has not awaited. Later ones are refused: the connection
 * is back in its pool.
 * @param closeAtRelease called if work that outlives the handler may still want to reset a setting
 */
export async function runHandler<T>(
  handler: (client: unknown) => T | PromiseLike<T>,
  client: unknown,
  dialect: Dialect,
  closeAtRelease: () => void
): Promise<T> {
  const activity = new Activity()
  const settings = new Set<string>()
  let hasEnded = false
  let mayGoOn = true

  function send(target: object, method: string, args: unknown[]): unknown {
    // pg also takes a callback in its options, and a cursor, whose caller expects no promise.
    const { callback: own, submit } = Object(args[0])
    if (own && !submit) return send(target, method, [{ ...(args[0] as object), callback: undefined }, args[1], own])
    const callback = args.find((one) => typeof one === 'function') as Method | undefined
    if (hasEnded) {
      const error = new SeataError(
        'SEATA_LOCAL_TRANSACTION_LOST',
        'the client of a handler was used after the handler had ended'
      )
      if (submit) throw error
      return deliver(Promise.reject(error), callback)
    }
    // A statement may wait in the queue of its connection, where the drivers keep some arguments unread.
    const call = (given: unknown[]) =>
      Reflect.apply(Reflect.get(target, method), target, argumentsAtCall(given, client as object)) as Promise<unknown>
    if (!callback) {
      const result = call(args)
      return typeof result?.finally === 'function' ? result.finally(activity.begin()) : result
    }
    const report = inCallerContext((...results: unknown[]) => {
      end()
      callback(...results)
    })
    const result = call(args.with(args.indexOf(callback), report))
    const end = activity.begin()
    return result
  }

  const checked =
    (method: string) =>
    (statement: Statement, ...rest: unknown[]) => {
      const sql = typeof statement === 'string' ? statement : (statement?.text ?? statement?.sql ?? '')
      const { kinds, effects } = readSql(sql, dialect)
      if (kinds.some((kind) => kind !== 'other' && kind !== 'setting')) refuse()
      for (const { name, value, isLocal } of effects.settings)
        if (!isLocal) settings[value === '' ? 'delete' : 'add'](name)
      return send(client as object, method, [statement, ...rest])
    }

  async function prepare(statement: Statement): Promise<object> {
    const prepared = (await checked('prepare')(statement)) as object
    return withMembers(prepared, { execute: (...args: unknown[]) => send(prepared, 'execute', args) })
  }

  const ofMysql = { execute: checked('execute'), prepare, beginTransaction: refuse, commit: refuse, rollback: refuse }
  const members = { query: checked('query'), release() {}, ...(dialect === 'mysql' && ofMysql) }
  try {
    const result = await handler(withMembers(client as object, members))
    mayGoOn = activity.isBusy
    await activity.idle()
    return result
  } finally {
    hasEnded = true
    if (mayGoOn && settings.size > 0) closeAtRelease()
  }
}
