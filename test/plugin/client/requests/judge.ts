// Runs a program on a plain pool and with XA. XA must give the same result, or a clear error with nothing committed.
import { isDeepStrictEqual } from 'node:util'
import Fastify, { type FastifyReply } from 'fastify'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { migrate } from '../../../../plugin/client/index.ts'
import { addClient } from '../../../../plugin/client/routes/plugin.ts'
import { PAUSE_MS } from '../../../../plugin/client/xa/turns.ts'
import { type Runtime, systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { startApp } from '../../../support/app.ts'
import type { TestContext } from '../../../support/context.ts'
import type { DatabaseServer } from '../../../support/databases.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { RELEASE_PATIENCE_MS } from '../released.ts'
import { HOUR_MS } from '../routes/service.ts'
import { connect, countsOf, firstValue } from './pools.ts'
import type { Program } from './program.ts'
import { DECLINED, PROGRAM_PAUSE_MS, Run } from './run.ts'
import { SPELLINGS } from './spellings.ts'

/** For programs that may be refused, so that a refusal comes soon. */
const SHORT_LOCK_TIMEOUT_MS = 80
const CONTENT = `SELECT CONCAT('counter ', n) AS line FROM counter WHERE n <> 0
  UNION ALL SELECT CONCAT('account ', id, ' ', balance) FROM account WHERE balance <> 0
  UNION ALL SELECT CONCAT('product ', id, ' ', sold) FROM product WHERE sold <> 0
  UNION ALL SELECT CONCAT('customer ', id) FROM customer WHERE id > 0
  UNION ALL SELECT CONCAT('audit ', id) FROM audit
  UNION ALL SELECT CONCAT('claim ', id) FROM claim
  UNION ALL SELECT CONCAT('order ', mark) FROM orders
  UNION ALL SELECT CONCAT('note ', id, ' ', COALESCE(tenant, '')) FROM note
  UNION ALL SELECT CONCAT('imported ', COUNT(*)) FROM imported HAVING COUNT(*) > 0`
const CLEAR = `UPDATE counter SET n = 0; UPDATE account SET balance = 0;
  UPDATE product SET sold = 0; DELETE FROM customer WHERE id > 0;
  ${['audit', 'claim', 'orders', 'note', 'imported', 'ticket'].map((table) => `DELETE FROM ${table}`).join(';')}`
const UNFINISHED = {
  postgres: [
    'SELECT gid FROM pg_prepared_xacts',
    "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND state <> 'idle' AND pid <> pg_backend_pid()"
  ],
  mysql: ['XA RECOVER', 'SELECT 1 FROM performance_schema.data_locks WHERE object_schema = DATABASE()']
}
/** The client's own errors say what to change. */
const CLEAR_ERROR = /SEATA_(STATEMENT_UNSUPPORTED|LOCAL_TRANSACTION_LOST)/

export interface Verdict {
  readonly end: 'same' | 'refused' | 'declined' | 'hanging'
  /** The body of the answer. */
  readonly text: string
  readonly faults: readonly string[]
}

export type Judge = (program: Program) => Promise<Verdict>

/** @param add the client that is judged */
export function createJudge(t: TestContext, server: DatabaseServer, add = addClient): Judge {
  let judge: Judge | undefined
  return async (program) => {
    judge ??= await openJudge(t, server, add)
    return judge(program).catch(({ message }) => {
      // The next program must not inherit what hangs.
      judge = undefined
      return { end: 'hanging', text: '', faults: [message] }
    })
  }
}

async function openJudge(t: TestContext, server: DatabaseServer, add: typeof addClient): Promise<Judge> {
  const { dialect } = server
  const patience = add === addClient ? PATIENCE_MS : RELEASE_PATIENCE_MS
  const url = await server.createDatabase()
  const [admin, control, patient, hasty] = Array.from({ length: 4 }, (): any =>
    dialect === 'mysql'
      ? mysql.createPool({ uri: url, connectionLimit: 20, multipleStatements: true })
      : new pg.Pool({ connectionString: url, max: 20 }).on('error', () => {})
  )
  // A release may lose a connection, which then breaks when the server stops.
  if (add !== addClient)
    for (const pool of [patient, hasty]) pool.on('connect', (one: any) => one.on('error', () => {}))
  // A pool with a lost connection never ends.
  for (const pool of [admin, control, patient, hasty]) t.teardown(() => void pool.end().catch(() => {}))
  for (const sql of SPELLINGS[dialect].schema) await admin.query(sql)
  // The locks of a vacuum could outlast the short lock timeout.
  if (dialect === 'postgres')
    for (const sql of ['ALTER SYSTEM SET autovacuum = off', 'SELECT pg_reload_conf()']) await admin.query(sql)
  await migrate(admin, { mode: 'xa' })

  const { port } = await startApp(t, { routes: 'none', retryPeriod: 20 })
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  const timer: Runtime['timer'] = (ms, then) => systemRuntime.timer(ms === PAUSE_MS ? PROGRAM_PAUSE_MS / 8 : ms, then)
  add(
    app,
    { applicationId: 'judge', servers: [`127.0.0.1:${port}`], trust: () => true, connectTimeout: PATIENCE_MS },
    { runtime: { ...systemRuntime, timer } }
  )
  await app.after()
  const wrapped = new Map([
    [patient, app.seata.xa(patient, { resourceId: 'patient', lockTimeout: PATIENCE_MS / 2 })],
    [hasty, app.seata.xa(hasty, { resourceId: 'hasty', lockTimeout: SHORT_LOCK_TIMEOUT_MS })]
  ])

  let handle: (reply: FastifyReply) => Promise<unknown>
  const config = { transaction: { timeout: HOUR_MS } }
  app.setErrorHandler((error: any, _, reply) => reply.code(error.statusCode ?? 500).send(causesOf(error)))
  app.get('/plain', (_, reply) => handle(reply))
  app.get('/begins', { config }, (_, reply) => handle(reply))
  app.get('/calls', { config }, async (_, reply) => {
    const { statusCode, body } = await app.inject({ url: '/begins', headers: app.seata.headers() })
    return reply.code(statusCode).send(body)
  })
  await app.ready()

  async function isFinished(): Promise<boolean> {
    for (const sql of UNFINISHED[dialect]) if (await firstValue(admin, sql)) return false
    return true
  }

  async function resultOf({ body, skipsRelease }: Program, path: string, pool: any) {
    const run = new Run(wrapped.get(pool) ?? pool, dialect, skipsRelease && add === addClient)
    handle = async (reply) => {
      let hasReplied = false
      run.reply = () => (hasReplied = true) && reply.code(201).send('early')
      await run.execute([body])
      return hasReplied ? undefined : 'done'
    }
    let answer: { statusCode: number; body: string } | undefined
    void app.inject(path).then((given) => (answer = given))
    await eventually(() => answer !== undefined && run.running === 0, `the end of the program at ${path}`, patience)
    await eventually(
      () => countsOf(pool).all === countsOf(pool).idle,
      `the return of all connections at ${path}`,
      patience
    )
    await eventually(isFinished, `the end of all transactions at ${path}`, patience)
    const content = await admin.query(CONTENT)
    await admin.query(CLEAR)
    const rows: string[] = (content.rows ?? content[0]).map(({ line }: any) => line)
    return { status: answer!.statusCode, text: answer!.body, seen: run.seen.sort(), rows: rows.sort() }
  }

  async function hasLeftTenant(pool: any): Promise<boolean> {
    const connections = await Promise.all(Array.from({ length: countsOf(pool).idle }, () => connect(pool)))
    const { tenant, reset } = SPELLINGS[dialect]
    const tenants = await Promise.all(connections.map((one) => firstValue(one, tenant[0]!)))
    for (const one of connections) await firstValue(one, reset[0]!).finally(() => one.release())
    return tenants.some(Boolean)
  }

  return async (program) => {
    const pool = program.mustWork ? patient : hasty
    const expected = await resultOf(program, '/plain', control)
    const actual = await resultOf(program, program.joins ? '/calls' : '/begins', pool)
    const end = actual.status < 400 ? 'same' : actual.text === expected.text ? 'declined' : 'refused'
    const faults = [
      expected.status >= 400 && !expected.text.includes(DECLINED) && `the program is wrong: ${expected.text}`,
      end === 'same' &&
        !isDeepStrictEqual(actual, expected) &&
        `${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`,
      end !== 'same' && actual.rows.length > 0 && `a failed request has committed ${actual.rows}`,
      end === 'refused' && (program.mustWork || !CLEAR_ERROR.test(actual.text)) && `it fails with ${actual.text}`,
      actual.status === 503 && `it invites a retry after ${actual.text}`,
      (await hasLeftTenant(pool)) && 'a tenant leaks to the next request'
    ]
    return { end, text: actual.text, faults: faults.filter((fault) => fault !== false) }
  }
}

function causesOf(error: any): string {
  return error.cause ? `${error.code} < ${causesOf(error.cause)}` : `${error.code}: ${error.message}`
}
