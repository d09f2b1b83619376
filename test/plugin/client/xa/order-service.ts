// One of the three services of kill-cases.ts.
import { Socket } from 'node:net'
import Fastify from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import client from '../../../../plugin/client/index.ts'

const { name, port, database, servers, callees } = JSON.parse(process.argv[2]!)
const ignore = () => {}
const app = Fastify({ pluginTimeout: 0 })
await app.register(client, { applicationId: name, servers, propagateTo: callees, trust: () => true })
const pool: any = app.seata.xa(
  database.startsWith('mysql')
    ? mysql.createPool(database)
    : new pg.Pool({ connectionString: database }).on('error', ignore).on('connect', (one) => one.on('error', ignore))
)

async function local(...statements: string[]): Promise<void> {
  const one = await (pool.connect?.() ?? pool.getConnection())
  try {
    for (const sql of ['BEGIN', ...statements, 'COMMIT']) await one.query(sql)
  } catch (error) {
    await one.query('ROLLBACK')
    throw error
  } finally {
    one.release()
  }
}

app.post('/', { config: { transaction: { timeout: 8000 } } }, async ({ body }: any) => {
  const { id, calls, stumbles, refuses } = body
  const insert = `INSERT INTO orders VALUES (${id})`
  if (stumbles === name) await local(insert, insert).catch(ignore)
  await local(insert)
  for (const origin of callees.slice(0, calls)) {
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(origin, { method: 'POST', headers, body: JSON.stringify(body) })
    if (!answer.ok) throw new Error(await answer.text())
  }
  if (refuses === name) throw new Error('refused')
})

/** Kills a process just before this service writes to a socket for the given number of times more. Answers then. */
app.post('/kill', ({ body }: any) => {
  const { write } = Socket.prototype
  const { promise, resolve } = Promise.withResolvers()
  Socket.prototype.write = function (this: Socket, ...args: unknown[]) {
    if (body.writes-- === 0) {
      Socket.prototype.write = write
      resolve(process.kill(body.pid, body.signal))
    }
    return Reflect.apply(write, this, args)
  }
  return promise
})
console.log(await app.listen({ host: '127.0.0.1', port }))
