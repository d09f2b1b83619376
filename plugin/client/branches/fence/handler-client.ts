// The connection that a handler gets. If a handler could commit, as the `transaction` function of an ORM does, the fence would count half of its work as done.
import { SeataError } from '../../common/errors.ts'
import type { Dialect } from '../../databases/database.ts'
import { kindsOf } from '../../databases/statements.ts'
import { withMembers } from '../../databases/wrap.ts'

type Statement = string | { readonly text?: string; readonly sql?: string } | undefined

function refuse(): never {
  throw new SeataError(
    'SEATA_STATEMENT_UNSUPPORTED',
    'a handler must not begin or end a local transaction: use a savepoint'
  )
}

export function handlerClient(client: unknown, dialect: Dialect): unknown {
  const driver = client as Record<string, (...args: unknown[]) => unknown>
  const checked =
    (method: string) =>
    (statement: Statement, ...rest: unknown[]) => {
      const sql = typeof statement === 'string' ? statement : (statement?.text ?? statement?.sql ?? '')
      if (kindsOf(sql, dialect).some((kind) => kind !== 'other' && kind !== 'setting')) refuse()
      return driver[method]!(statement, ...rest)
    }
  const ofMysql = { execute: checked('execute'), beginTransaction: refuse, commit: refuse, rollback: refuse }
  return withMembers(driver, { query: checked('query'), ...(dialect === 'mysql' && ofMysql) })
}
