// A service whose route first works, and then answers with whatever status its caller asks for. It needs PostgreSQL.
import type { ExecutionContext } from 'ava'
import { migrate } from '../../plugin/client/index.ts'
import type { AtDatabase } from '../plugin/client/at/harness.ts'
import type { AddClient } from '../plugin/client/released.ts'
import { createService, TRANSACTIONAL } from '../plugin/client/routes/service.ts'
import { PREPARED } from '../plugin/client/xa/harness.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'

/** The work `third` is a successful call of a further service, which writes in XA mode. */
export const KINDS = ['xa', 'at', 'action', 'third'] as const
export type Kind = (typeof KINDS)[number]

export interface Wallet {
  readonly origin: string
  /** Runs between the work of a request and its answer. */
  afterWork(order: string): unknown
  /** Waits for phase two of all work, and resolves with the committed work, each as `ORDER/ATTEMPT`. */
  kept(): Promise<Set<string>>
}

interface Route {
  Params: { kind: Kind; order: string; statuses: string }
}

/** @param statuses the answer to each attempt, of which the first has the number 0. A redirect leads to the same path. */
export const pathOf = (kind: Kind, order: string | number, ...statuses: number[]): string =>
  `/${kind}/${order}/${statuses}`

/** @param add the client of another version */
export async function startWallet(
  t: ExecutionContext,
  database: AtDatabase,
  servers: string[],
  add?: AddClient
): Promise<Wallet> {
  async function createPool(mode: 'xa' | 'at') {
    const pool = database.pool(8, await database.server.createDatabase())
    await pool.query('CREATE TABLE work (name TEXT PRIMARY KEY)')
    await migrate(pool, { mode })
    return pool
  }
  const pools = { xa: await createPool('xa'), at: await createPool('at'), third: await createPool('xa') }
  const insert = (pool: any, name: string) => pool.query('INSERT INTO work VALUES ($1)', [name])
  const options = { servers, trust: () => true, commitTimeout: PATIENCE_MS }

  const third = await createService(t, '', options, {}, add)
  const thirdPool = third.app.seata.xa(pools.third)
  third.app.post('/', TRANSACTIONAL, async ({ body }) => void (await insert(thirdPool, String(body))))
  const thirdOrigin = await third.listen()

  const { app, listen } = await createService(t, '', { ...options, propagateTo: [thirdOrigin] }, {}, add)
  const [xa, at] = [app.seata.xa(pools.xa), app.seata.at(pools.at)]
  const [reserved, confirmed] = [new Set<string>(), new Set<string>()]
  const work: Record<Kind, (name: string) => Promise<unknown>> = {
    xa: (name) => insert(xa, name),
    at: (name) => insert(at, name),
    action: app.seata.tcc('reserve', {
      fence: false,
      prepare: (name: string) => void reserved.add(name),
      commit: (name) => void (reserved.delete(name) && confirmed.add(name)),
      rollback: (name) => void reserved.delete(name)
    }),
    third: (body) => fetch(thirdOrigin, { method: 'POST', body })
  }
  const attempts = new Map<string, number>()
  app.all<Route>('/:kind/:order/:statuses', TRANSACTIONAL, async ({ url, params }, reply) => {
    const { kind, order, statuses } = params
    const attempt = attempts.get(order) ?? 0
    attempts.set(order, attempt + 1)
    await work[kind](`${order}/${attempt}`)
    await wallet.afterWork(order)
    reply.code(Number(statuses.split(',')[attempt] ?? 200)).header('location', url)
    return ''
  })

  const isEmpty = async (pool: any, sql: string) => (await pool.query(sql)).rowCount === 0
  const hasEnded = async () =>
    reserved.size === 0 &&
    (await isEmpty(pools.xa, PREPARED.postgres)) &&
    (await isEmpty(pools.at, 'SELECT FROM undo_log WHERE log_status = 0'))
  const wallet: Wallet = {
    origin: await listen(),
    afterWork() {},
    async kept() {
      await eventually(hasEnded, 'phase two of all work')
      const results = await Promise.all(Object.values(pools).map((pool) => pool.query('SELECT name FROM work')))
      return new Set([...confirmed, ...results.flatMap(({ rows }) => rows.map(({ name }: { name: string }) => name))])
    }
  }
  return wallet
}
