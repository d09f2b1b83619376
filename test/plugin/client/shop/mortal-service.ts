// A replica for kills.kv.ts, as a process. Its parent gives it orders, and stands in for the provider and for HTTP.
import { Socket } from 'node:net'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type * as Client from '../../../../plugin/client/index.ts'

export const KINDS = ['local', 'external', 'mixed', 'action', 'message'] as const

/** One effect of an order. With `isCalled`, another service has it. */
export interface Part {
  readonly id: string
  readonly kind: (typeof KINDS)[number]
  readonly isCalled: boolean
  readonly fails: boolean
}

export interface Settings {
  readonly applicationId: string
  readonly url: string
  readonly servers: string[]
  /** Whose client it uses. */
  readonly checkout: string
}

if (import.meta.main) await serve(JSON.parse(process.argv[2]!))

async function serve({ applicationId, url, servers, checkout }: Settings): Promise<void> {
  const { createClient }: typeof Client = await import(join(checkout, 'plugin/client/index.ts'))
  const pool = url.startsWith('mysql')
    ? mysql.createPool(url)
    : new pg.Pool({ connectionString: url }).on('error', () => {})
  const seata = await createClient({ applicationId, servers, pool, nested: 'outside', connectTimeout: 60_000 })

  const answers = new Map<number, PromiseWithResolvers<void>>()
  function ask(question: object): Promise<void> {
    const number = answers.size
    process.send!({ ...question, number })
    return answers.getOrInsert(number, Promise.withResolvers()).promise
  }

  const note =
    (state: string) =>
    async (part: Part, { client }: any) => {
      await client.query(`INSERT INTO notes VALUES ('${part.id}', '${state}')`)
      if (part.fails && state !== 'undone') throw new Error('refused')
    }
  async function charge({ id, fails }: Part): Promise<void> {
    await ask({ type: 'charge', id })
    if (fails) throw new Error('refused')
  }
  const refund = ({ id }: Part) => ask({ type: 'refund', id })
  const actions = {
    local: seata.step('local', { effects: 'local', run: note('done'), compensate: note('undone') }),
    external: seata.step('external', { effects: 'external', run: charge, compensate: refund }),
    mixed: seata.step('mixed', {
      effects: 'external',
      run: (part: Part, context) => charge(part).then(() => note('done')(part, context)),
      compensate: (part: Part, context) =>
        refund(part).then(() => (context.isSqlKept ? note('undone')(part, context) : undefined))
    }),
    action: seata.tcc('action', {
      effects: 'local',
      prepare: note('done'),
      commit: note('confirmed'),
      rollback: note('undone')
    }),
    message: seata.afterCommit('message', { timeout: 5_000, run: ({ id }: Part) => ask({ type: 'mail', id }) })
  }

  const order = (parts: Part[], timeout: number) =>
    seata.transaction({ timeout }, async ({ xid }) => {
      for (const part of parts) await (part.isCalled ? ask({ type: 'call', xid, part }) : actions[part.kind](part))
    })

  /** Counts down to the moment of the kill: the next so many writes to a database or a coordinator still leave. */
  let fuse = { writes: -1, isOwn: false }
  const { write } = Socket.prototype
  Socket.prototype.write = function (this: Socket, ...args: any[]) {
    if (this.remotePort && fuse.writes-- === 0) {
      if (fuse.isOwn) process.kill(process.pid, 'SIGKILL')
      process.send!({ type: 'moment' })
    }
    return Reflect.apply(write, this, args)
  }

  process.on('message', ({ type, number, error, ...message }: any) => {
    if (type === 'fuse') return void (fuse = message)
    if (type === 'answer') return answers.get(number)![error ? 'reject' : 'resolve'](error && new Error(error))
    const { parts, timeout, xid, part } = message
    const work = type === 'order' ? order(parts, timeout) : seata.join(xid, () => actions[(part as Part).kind](part))
    work.then(
      () => process.send!({ type: 'result', number, outcome: 'committed' }),
      ({ outcome = 'rolledBack' }) => process.send!({ type: 'result', number, outcome })
    )
  })
  process.on('disconnect', () => process.exit())
  process.send!({ type: 'ready' })
}
