// A process of cases.ts: the launcher of transfers between two BANKS, or a bank with its DATABASE_URL.
import { once } from 'node:events'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import client from '../../../../../plugin/client/index.ts'

export interface Transfer {
  readonly id: number
  readonly account: number
  readonly amount: number
  readonly fails: boolean
  /** It prints its XID when both banks have done their part, and then waits for SIGUSR2. */
  readonly isProbe: boolean
}

const { NAME, PORT, COORDINATOR, BANKS } = process.env
const url = BANKS ? undefined : process.env.DATABASE_URL
const banks = BANKS?.split(',') ?? []
const app = Fastify()
await app.register(client, {
  applicationId: NAME!,
  servers: [COORDINATOR!],
  propagateTo: banks,
  trust: (request) => request.ip === '127.0.0.1'
})

if (url) {
  const pool: any = app.seata.at(
    url.startsWith('mysql') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
  )
  const config = { transaction: { propagation: 'mandatory' } } as const
  app.post<{ Body: Transfer }>('/', { config }, async ({ body: { id, account, amount } }) => {
    await pool.query(`UPDATE account SET balance = balance + ${amount} WHERE id = ${account}`)
    await pool.query(`INSERT INTO entry VALUES (${id}, ${account}, ${amount})`)
    return {}
  })
} else {
  app.post<{ Body: Transfer }>('/', ({ body }) =>
    // After a kill, the rows of an ordinary transfer are soon free again.
    app.seata.transaction({ timeout: body.isProbe ? 90_000 : 3000 }, async ({ xid }) => {
      for (const [i, bank] of banks.entries()) {
        const entry = JSON.stringify({ ...body, amount: i === 0 ? -body.amount : body.amount })
        const answer = await fetch(bank, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: entry
        })
        const text = await answer.text()
        if (!answer.ok) throw new Error(text)
      }
      if (body.isProbe) {
        const released = once(process, 'SIGUSR2')
        console.log(`probe ${body.id} ${xid}`)
        await released
      }
      if (body.fails) throw new Error('refused')
      return {}
    })
  )
}

console.log(await app.listen({ host: '127.0.0.1', port: Number(PORT) }))
