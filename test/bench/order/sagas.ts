// The sagas of the order benchmark, as each side would write them. A local step is one INSERT, and a call to a
// provider does nothing.
import type { FastifyInstance } from 'fastify'
import type { Order, Saga } from './shapes.ts'

export interface Queryable {
  query(sql: string, values?: unknown[]): Promise<unknown>
}

export type Sagas = Partial<Record<Saga, (order: Order) => Promise<unknown>>>

/** How a workflow engine runs a step, and starts work for which the answer does not wait. */
export interface Engine {
  step(work: () => Promise<unknown>): Promise<unknown>
  send(): unknown
  /** An error that the engine does not retry. */
  refusal(): Error
}

export const provider = async (): Promise<void> => {}

const idsOf = ({ id }: Order) => [3 * id, 3 * id + 1, 3 * id + 2]

function statementsWith(parameter: string) {
  const send = (sql: string) => async (database: Queryable, id: number) => void (await database.query(sql, [id]))
  return {
    insert: send(`INSERT INTO steps (id, state) VALUES (${parameter}, 0)`),
    confirm: send(`UPDATE steps SET state = 1 WHERE id = ${parameter}`),
    remove: send(`DELETE FROM steps WHERE id = ${parameter}`)
  }
}

export function engineSagas({ step, send, refusal }: Engine, pool: Queryable, parameter: string): Sagas {
  const { insert, remove } = statementsWith(parameter)
  async function checkout(order: Order): Promise<void> {
    await step(() => insert(pool, idsOf(order)[0]!))
    await step(provider)
    await send()
  }
  return {
    async local(order) {
      for (const id of idsOf(order)) await step(() => insert(pool, id))
    },
    async external(order) {
      for (const _ of idsOf(order)) await step(provider)
    },
    checkout,
    replay: checkout,
    async failing(order) {
      const ids = idsOf(order).slice(0, 2)
      for (const id of ids) await step(() => insert(pool, id))
      await step(() => Promise.reject(refusal())).catch(async () => {
        await step(provider)
        for (const id of ids.toReversed()) await step(() => remove(pool, id))
      })
    }
  }
}

/** @param wrapped the pool for XA */
export function ourSagas({ seata }: FastifyInstance, wrapped: Queryable, parameter: string): Sagas {
  const { insert, confirm, remove } = statementsWith(parameter)
  const handler = (send: typeof insert) => (id: number, context: { client: unknown }) =>
    send(context.client as Queryable, id)
  const write = seata.step('write', { effects: 'local', run: handler(insert), compensate: handler(remove) })
  const reserve = seata.tcc('reserve', {
    effects: 'local',
    prepare: handler(insert),
    commit: handler(confirm),
    rollback: handler(remove)
  })
  const pay = seata.step('pay', { effects: 'external', run: (_: number) => provider(), compensate: provider })
  const refuse = seata.step('refuse', {
    effects: 'external',
    run: (_: number) => Promise.reject(new Error('refused')),
    compensate: provider
  })
  const mail = seata.afterCommit('mail', { run: (_: Order) => provider() })
  const inSeries = (action: (id: number) => Promise<unknown>) => async (order: Order) => {
    for (const id of idsOf(order)) await action(id)
  }
  async function checkout(order: Order): Promise<void> {
    await insert(wrapped, idsOf(order)[0]!)
    await pay(order.id)
    await mail(order)
  }
  return {
    local: inSeries(write),
    external: inSeries(pay),
    actions: inSeries(reserve),
    checkout,
    replay: checkout,
    async failing(order) {
      for (const id of idsOf(order).slice(0, 2)) await write(id)
      await refuse(order.id)
    }
  }
}
