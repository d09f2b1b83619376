// A wrapped pool writes the values that its arguments had at the call. SEED and CALLS choose other cases.
//
// Each generated call runs on a plain pool, where the caller waits before it changes the arguments. Then it runs in XA
// and in AT mode, where the caller changes them at once. Both must write the same rows.
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2'
import pg from 'pg'
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { runs } from '../../../support/runs.ts'
import { random } from '../../../tc-core/core/random.ts'
import { type AtDatabase, atTest, fullAtTest, type Service } from '../at/harness.ts'
import { xaTest } from '../xa/harness.ts'
import { type Call, generateCall, KEPT_TABLE } from './arguments.ts'

const { SEED = 1, CALLS = runs(150, 2_000) } = process.env
const NUMBERS = [1, 2, 3]
const TITLE = 'generated arguments count with the values that they had at the call'

type Style = 'promise' | 'callback' | 'command'
type Send = () => Promise<unknown>

/** A `command` is an object of the driver, which the caller makes, and the connection runs. */
async function senderOf(on: any, { method, args }: Call, style: Style, dialect: Dialect): Promise<Send> {
  const target = style === 'promise' || dialect === 'postgres' ? on : (on.pool ?? on.connection)
  const withCallback = (send: (done: (error: unknown, result: unknown) => void) => unknown) =>
    new Promise((resolve, reject) => void send((error, result) => (error ? reject(error) : resolve(result))))
  if (method === 'prepared') {
    const prepared = await on.prepare(args[0])
    if (style === 'promise') return () => prepared.execute(args[1])
    return () => withCallback((done) => prepared.statement.execute(args[1], done))
  }
  if (style === 'promise') return () => target[method](...args)
  if (style === 'callback' || method === 'execute') return () => withCallback((done) => target[method](...args, done))
  const commandOf = (done: unknown) =>
    dialect === 'postgres'
      ? new (pg.Query as any)(args[0], args[1], done)
      : (mysql as any).createQuery(args[0], args[1], done, {})
  return () => withCallback((done) => target.query(commandOf(done)))
}

async function compare(t: ExecutionContext, service: Service, { dialect }: Pick<AtDatabase, 'dialect'>): Promise<void> {
  t.timeout(3_600_000)
  const { plain, pool } = service
  async function takeRows(): Promise<unknown[]> {
    const result = await plain.query('SELECT n, item FROM kept ORDER BY n')
    await plain.query('DELETE FROM kept')
    return result.rows ?? result[0]
  }
  for (let seed = Number(SEED); seed < Number(SEED) + Number(CALLS); seed++) {
    const { pick } = random(-seed)
    const place = pick(['pool', 'connection', 'local'] as const)
    // An object of pg needs a connection, and in AT mode also a local transaction.
    const style = pick<Style>(['promise', 'callback', place === 'local' ? 'command' : 'promise'])
    const call = generateCall(seed, dialect, place !== 'pool')
    async function write(on: any, waits: boolean): Promise<void> {
      if (place === 'local') await on.query('BEGIN')
      const send = await senderOf(on, call, style, dialect)
      const sent: Promise<unknown>[] = []
      for (const n of NUMBERS) {
        call.fill(n)
        sent.push(send())
        if (waits) await sent.at(-1)
      }
      call.fill(0)
      await Promise.all(sent)
      if (place === 'local') await on.query('COMMIT')
    }
    const connection = await (plain.connect?.() ?? plain.getConnection())
    await write(connection, true).finally(() => connection.release())
    const expected = await takeRows()
    await service.commit(() => (place === 'pool' ? write(pool, false) : service.onConnection((on) => write(on, false))))
    t.true(expected.length >= NUMBERS.length)
    t.deepEqual(await takeRows(), expected, `seed ${seed}: ${call.method} with a ${style} on the ${place}`)
  }
}

fullAtTest(`AT: ${TITLE}`, async (t, database) => {
  await database.migrate(KEPT_TABLE[database.dialect])
  await compare(t, await database.service(), database)
})

xaTest(`XA: ${TITLE}`, async (t, database) => {
  await database.sql(KEPT_TABLE[database.dialect])
  await compare(t, await database.service(), database)
})

atTest(
  'an error in the conversion of a value reaches the caller, and a value may contain itself',
  async (t, { migrate, service }) => {
    await migrate(KEPT_TABLE.postgres)
    const { pool, commit } = await service()
    const broken = new Error('broken')
    const circle: Record<string, unknown> = {}
    circle.self = circle
    const insert = (item: unknown) => pool.query('INSERT INTO kept (item) VALUES ($1)', [item])
    await commit(async () => {
      const toPostgres = () => {
        throw broken
      }
      await t.throwsAsync(insert({ toPostgres }), { is: broken })
      await t.throwsAsync(insert(circle), { message: /circular/ })
    })
  },
  'postgres'
)

atTest(
  'a value that spells itself is told the SQL mode of its connection',
  async (t, { migrate, service }) => {
    await migrate(KEPT_TABLE.mysql)
    const { commit, onConnection } = await service()
    const value = { toSqlString: (mode?: { noBackslashEscapes: boolean }) => (mode?.noBackslashEscapes ? '1' : '0') }
    await onConnection(async (one) => {
      for (const [mode, n] of ['', 'NO_BACKSLASH_ESCAPES'].map((mode, n) => [mode, n])) {
        await one.query(`SET sql_mode = '${mode}'`)
        await commit(async () => t.deepEqual((await one.query('SELECT ? AS n', [value]))[0], [{ n }]))
      }
    })
  },
  'mysql'
)
