// A service that runs generated programs, as their launcher or as a callee.
import Fastify, { type FastifyInstance } from 'fastify'
import type { Pool } from 'pg'
import { type Dispatcher, request } from 'undici'
import { PATIENCE_MS, turns } from '../../../support/eventually.ts'
import { HOUR_MS } from '../routes/service.ts'
import { calleeOf, type Entry, type Node, type Write, writesIn } from './program.ts'
import type { Run } from './run.ts'

export type Mode = 'at' | 'xa'

export interface Surroundings {
  run(): Run
  readonly plain: Pool
  readonly callees: readonly string[]
  /** Follows redirects. */
  readonly redirecting: Dispatcher
  readonly mode: Mode
  addClient(app: FastifyInstance): void
}

type Queryable = Pick<Pool, 'query'>

/** Resolves with the app, and with a function that runs the current program and gives the code of its error, or `committed`. */
export async function createService({ run, plain, callees, redirecting, mode, addClient }: Surroundings) {
  const app = Fastify({ forceCloseConnections: true, pluginTimeout: 0 })
  addClient(app)
  await app.after()
  const { seata } = app
  const writeAlone = (sql: string, values: unknown[]) =>
    seata.transaction({ propagation: 'notSupported' }, () => plain.query(sql, values))
  const pool =
    mode === 'xa'
      ? seata.xa(plain, { lockTimeout: PATIENCE_MS })
      : seata.at(plain, { versionColumns: ['version'], lockTimeout: PATIENCE_MS })
  const actionOptions = { nested: 'outside' } as const
  const announce = seata.afterCommit('announce', { outbox: pool, run: (account: number) => run().sent.add(account) })

  const add = (on: Queryable, { account, amount }: Entry, balance: number, held = 0) =>
    on.query('UPDATE account SET balance = balance + $3, held = held + $4 WHERE seed = $1 AND id = $2', [
      run().program.seed,
      account,
      balance * amount,
      held * amount
    ])

  async function addAll(on: Queryable, entries: readonly Entry[], balance: number, held = 0) {
    for (const entry of entries) await add(on, entry, balance, held)
  }

  async function deposit({ account }: Entry): Promise<void> {
    const sql = 'UPDATE account SET balance = balance + 1000, version = version + 1 WHERE seed = $1 AND id = $2'
    await seata
      .transaction({ propagation: 'notSupported' }, () => pool.query(sql, [run().program.seed, account]))
      .then(
        () => run().deposits.push(account),
        ({ code }) => run().faults.push(`a plain writer got ${code}`)
      )
  }

  async function haveTrouble({ trouble }: Write) {
    if (trouble === 'fails') throw new Error('declined')
    if (trouble === 'hangs') await run().expire()
  }

  async function prepareOn(client: Queryable, write: Write, balance: number, held: number) {
    const one = (entry: Entry) => run().watch(client.query('SELECT 1').then(() => add(client, entry, balance, held)))
    if (write.order === 'all') return Promise.all([haveTrouble(write), ...write.entries.map(one)])
    if (write.order === 'inTurn') await addAll(client, write.entries, balance, held)
    else write.entries.forEach(one)
    return haveTrouble(write)
  }

  const prepared = new Set<string>()
  const ofProvider = {
    ...actionOptions,
    async prepare(write: Write, { key }: { key: string }) {
      if (!run().payments.has(key)) run().payments.set(key, write.entries)
      await haveTrouble(write)
    },
    commit(write: Write, { key }: { key: string }) {
      if (write.trouble === 'fails' && run().payments.has(key)) run().faults.push('a failed prepare was committed')
    },
    rollback: (_: unknown, { key }: { key: string }) => void run().payments.set(key, [])
  }
  const fenced = { ...actionOptions, fence: pool, effects: 'local' } as const
  const writers = {
    external: seata.tcc('external', { ...ofProvider, fence: pool, effects: 'external' }),
    unfenced: seata.tcc('unfenced', { ...ofProvider, fence: false }),
    tcc: seata.tcc('tcc', {
      ...fenced,
      prepare: (write: Write, { client }) => prepareOn(client, write, 0, 1),
      commit: ({ entries }, { client }) => addAll(client, entries, 1, -1),
      rollback: ({ entries }, { client }) => addAll(client, entries, 0, -1)
    }),
    step: seata.step('step', {
      ...fenced,
      keepResult: true,
      run: (write: Write, { client }) => prepareOn(client, write, 1, 0).then(() => write.entries),
      compensate: (_, { client, result }) => addAll(client, result!, -1)
    }),
    pooled: seata.step('pooled', {
      ...fenced,
      effects: 'external',
      async run(write: Write, { key }) {
        await addAll(pool, write.entries, 1)
        prepared.add(key)
        await haveTrouble(write)
      },
      compensate: ({ entries }, { key }) => prepared.delete(key) && addAll(pool, entries, -1)
    }),
    async at(write: Write) {
      const rows = write.entries.map(
        ({ account, amount }) => `(${account}, ${write.trouble === 'fails' ? '1 / 0' : amount})`
      )
      const { rows: states } = await pool.query(
        `UPDATE account SET version = version + 1, balance = balance + amount FROM (VALUES ${rows}) AS entry (number, amount) WHERE seed = ${run().program.seed} AND id = number RETURNING id, version, balance`
      )
      const viewing = writeAlone('UPDATE account SET views = views + 1 WHERE seed = $1 AND id = $2', [
        run().program.seed,
        write.entries[0]!.account
      ])
      run().views++
      // With XA, the row stays locked, and nobody else sees its undecided states.
      if (mode === 'xa') void run().watch(viewing)
      else await viewing.then(() => run().versions.push(...states))
      // A stuck transaction would keep this writer waiting.
      if (run().program.writes.every(({ trouble }) => trouble !== 'spent'))
        void run().watch(deposit(write.entries.at(-1)!))
      if (write.trouble !== 'spent') return
      const sql =
        'UPDATE account SET version = version + 1, balance = balance - 10 WHERE seed = $1 AND id = $2 AND balance = 10 RETURNING id'
      for (const { id } of (await writeAlone(sql, [run().program.seed, write.entries.at(-1)!.account])).rows)
        run().spent.push(id)
    }
  }

  const execute = (node: Node): Promise<unknown> => run().watch(interpret(node))

  const urlOf = (hops: readonly Node[]) =>
    `${callees[calleeOf(hops[0]!)]}/hops?${new URLSearchParams({ hops: JSON.stringify(hops) })}`

  async function interpret(node: Node): Promise<unknown> {
    switch (node.type) {
      case 'write':
        await writers[node.kind](node)
        return run().succeeded.add(
          run().program.writes.find(({ entries }) => entries[0]!.account === node.entries[0]!.account)!
        )
      case 'throw':
        throw new Error('declined')
      case 'timeout':
        return run().expire()
      case 'pause':
        if (node.announces !== undefined)
          await announce(node.announces).then(() => run().announced.add(node.announces!))
        return turns(3)
      case 'inTurn':
        for (const part of node.parts) await execute(part)
        return
      case 'all':
        return Promise.all(node.parts.map(execute))
      case 'nested':
        return seata.transaction({}, () => execute(node.body))
      case 'caught':
        return execute(node.body).catch(() => {})
      case 'unawaited':
        return void execute(node.body)
      case 'mayFail':
        return seata.mayFail(() => execute(node.body)).catch(() => {})
      case 'later': {
        const later = run().answered.promise.then(() => execute(node.body))
        return void run().watch(
          later.then(
            () => (run().later = true),
            () => (run().later = false)
          )
        )
      }
      case 'redirected': {
        const { statusCode, body } = await request(urlOf(node.parts), {
          method: 'POST',
          dispatcher: redirecting.compose(seata.interceptor)
        })
        const text = await body.text()
        if (statusCode !== 200) throw new Error(text)
        return
      }
      case 'call': {
        const response = await fetch(callees[calleeOf(node)]!, {
          method: 'PUT',
          headers: { node: JSON.stringify(node) }
        })
        const text = await response.text()
        if (!response.ok && response.status !== 409) throw new Error(text)
      }
    }
  }

  const giveUp = (node: Node) => writesIn(node).forEach(({ entries }) => void run().givenUp.add(entries[0]!.account))
  const joining = { config: { transaction: { propagation: 'mandatory', independent: true } } } as const
  app.post<{ Querystring: { hops: string } }>('/hops', joining, async ({ query }, reply) => {
    const [own, ...rest] = JSON.parse(query.hops)
    await execute(own).catch((error) => {
      giveUp(own)
      throw error
    })
    return rest.length > 0 ? reply.redirect(urlOf(rest), 307) : 'done'
  })

  app.put('/', joining, async ({ headers, socket }, reply) => {
    const text = String(headers.node)
    const { body, trouble } = JSON.parse(text)
    if (trouble === 'lost') giveUp(body)
    await execute(body)
      .finally(() => trouble === 'lost' && socket.destroy())
      .catch((error) => {
        giveUp(body)
        throw error
      })
    if (trouble === 'refuses') {
      giveUp(body)
      reply.code(409)
    }
    if (trouble === 'retries' && !run().retried.has(text)) reply.code(503)
    run().retried.add(text)
    return 'done'
  })

  async function work() {
    run().launches++
    run().xid = seata.current()!.xid
    await execute(run().program.body)
    return { code: 'committed' }
  }
  app.post(
    '/',
    {
      config: {
        transaction: { timeout: HOUR_MS, idempotency: { pool, scope: () => 'customer' } }
      }
    },
    work
  )

  async function launch(): Promise<{ code?: string; message?: string }> {
    if (run().program.isRoute)
      return (
        await app.inject({ method: 'POST', url: '/', headers: { 'idempotency-key': `${run().program.seed}` } })
      ).json()
    return seata.transaction({ timeout: HOUR_MS }, work).catch((error) => error)
  }
  return { app, launch }
}
