// Runs a program on a plain pool and with XA. XA must give the same result, or a clear error with nothing committed.
// After a hang-up, the program must have committed all of its work or nothing. AT mode is judged only by
// hang-ups before the reply, because it refuses some tables of the programs, and is not meant to isolate like XA.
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
const UNDO_LOGS = 'SELECT xid FROM undo_log WHERE branch_id > 0 AND log_status = 0'
/** The client's own errors say what to change. */
const CLEAR_ERROR = /SEATA_(STATEMENT_UNSUPPORTED|LOCAL_TRANSACTION_LOST)/

export type Mode = 'xa' | 'at'

export interface Verdict {
  readonly end: 'same' | 'refused' | 'declined' | 'hanging' | 'hungUp'
  /** The body of the answer. */
  readonly text: string
  readonly faults: readonly string[]
}

/** Chooses the steps before which the caller hangs up, each in a run of its own. */
export type HangUps = (steps: number) => readonly number[]
export type Judge = (program: Program, hangUps?: HangUps) => Promise<Verdict>

/** @param add the client that is judged */
export function createJudge(t: TestContext, server: DatabaseServer, add = addClient, mode: Mode = 'xa'): Judge {
  let judge: Judge | undefined
  return async (program, hangUps) => {
    judge ??= await openJudge(t, server, add, mode)
    return judge(program, hangUps).catch(({ message }) => {
      // The next program must not inherit what hangs.
      judge = undefined
      return { end: 'hanging', text: '', faults: [message] }
    })
  }
}

async function openJudge(t: TestContext, server: DatabaseServer, add: typeof addClient, mode: Mode): Promise<Judge> {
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
  await migrate(admin, { mode })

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
    [hasty, app.seata[mode](hasty, { resourceId: 'hasty', lockTimeout: SHORT_LOCK_TIMEOUT_MS })]
  ])
  if (mode === 'xa')
    wrapped.set(patient, app.seata.xa(patient, { resourceId: 'patient', lockTimeout: PATIENCE_MS / 2 }))

  let handle: (reply: FastifyReply) => Promise<unknown>
  const config = { transaction: { timeout: HOUR_MS } }
  app.setErrorHandler((error: any, _, reply) => reply.code(error.statusCode ?? 500).send(causesOf(error)))
  app.get('/plain', (_, reply) => handle(reply))
  /** What has become of the branch of each caller. */
  const fates: string[] = []
  const addBranch = app.seata.tcc('hop', {
    fence: false,
    prepare: (index: number) => void (fates[index] = 'open'),
    commit: (index) => void (fates[index] = 'committed'),
    rollback: (index) => void (fates[index] = 'rolled back')
  })
  app.get('/hops/0', { config }, (_, reply) => handle(reply))
  app.get<{ Params: { hops: number } }>('/hops/:hops', { config }, async ({ params }, reply) => {
    await addBranch(params.hops - 1)
    const { statusCode, body } = await app.inject({ url: `/hops/${params.hops - 1}`, headers: app.seata.headers() })
    return reply.code(statusCode).send(body)
  })
  await app.ready()

  async function isFinished(): Promise<boolean> {
    for (const sql of [...UNFINISHED[dialect], ...(mode === 'at' ? [UNDO_LOGS] : [])])
      if (await firstValue(admin, sql)) return false
    return !fates.includes('open')
  }

  async function resultOf({ body, skipsRelease }: Program, path: string, pool: any, hangUpAt?: number) {
    const run = new Run(wrapped.get(pool) ?? pool, dialect, skipsRelease && add === addClient)
    const where = hangUpAt === undefined ? path : `${path} with a hang-up before step ${hangUpAt}`
    let hasHungUpEarly = false
    // Outside of a transaction, as after the reply, even a plain pool reads its arguments only when it has a connection.
    run.reusesArguments = pool !== control && add === addClient
    handle = async (reply) => {
      let hasReplied = false
      run.reply = () => {
        hasReplied = true
        run.reusesArguments = false
        return reply.code(201).send('early')
      }
      run.beforeStep = (index) => {
        if (index !== hangUpAt || reply.raw.writableEnded) return
        const closed = new Promise((resolve) => reply.raw.once('close', resolve))
        // A route ignores its own `destroy` while it holds an answer back, but a caller can hang up then too.
        Object.getPrototypeOf(reply.raw).destroy.call(reply.raw)
        return closed.then(() => (hasHungUpEarly = !hasReplied))
      }
      await run.execute([body])
      return hasReplied ? undefined : 'done'
    }
    let answer: { statusCode: number; body: string } | undefined
    void app.inject(path).then(
      (given) => (answer = given),
      ({ message }) => (answer = { statusCode: 499, body: message })
    )
    await eventually(() => answer !== undefined && run.running === 0, `the end of the program at ${where}`, patience)
    await eventually(
      () => countsOf(pool).all === countsOf(pool).idle,
      `the return of all connections at ${where}`,
      patience
    )
    await eventually(isFinished, `the end of all transactions at ${where}`, patience)
    const content = await admin.query(CONTENT)
    await admin.query(CLEAR)
    const rows: string[] = (content.rows ?? content[0]).map(({ line }: any) => line)
    const result = { status: answer!.statusCode, text: answer!.body, seen: run.seen.sort(), rows: rows.sort() }
    return { result, steps: run.begun, hasHungUpEarly, callers: fates.splice(0) }
  }

  async function hasLeftTenant(pool: any): Promise<boolean> {
    const connections = await Promise.all(Array.from({ length: countsOf(pool).idle }, () => connect(pool)))
    const { tenant, reset } = SPELLINGS[dialect]
    const tenants = await Promise.all(connections.map((one) => firstValue(one, tenant[0]!)))
    for (const one of connections) await firstValue(one, reset[0]!).finally(() => one.release())
    return tenants.some(Boolean)
  }

  return async (program, hangUps) => {
    const pool = program.mustWork && mode === 'xa' ? patient : hasty
    const path = `/hops/${program.hops}`
    const { result: expected, steps } = await resultOf(program, '/plain', control)
    const afterHangUps: string[] = []
    for (const step of hangUps?.(steps) ?? []) {
      const { result, hasHungUpEarly } = await resultOf(program, path, pool, step)
      const mayStay = !hasHungUpEarly && (mode === 'at' || isDeepStrictEqual(result.rows, expected.rows))
      if (result.rows.length > 0 && !mayStay) afterHangUps.push(`a hang-up before step ${step} has left ${result.rows}`)
      if (await hasLeftTenant(pool)) afterHangUps.push(`a tenant leaks after a hang-up before step ${step}`)
    }
    if (mode === 'at') return { end: 'hungUp', text: '', faults: afterHangUps }
    const { result: actual, callers } = await resultOf(program, path, pool)
    const end = actual.status < 400 ? 'same' : actual.text === expected.text ? 'declined' : 'refused'
    const faults = [
      expected.status >= 400 && !expected.text.includes(DECLINED) && `the program is wrong: ${expected.text}`,
      end === 'same' &&
        !isDeepStrictEqual(actual, expected) &&
        `${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`,
      end !== 'same' && actual.rows.length > 0 && `a failed request has committed ${actual.rows}`,
      callers.some((fate) => (fate === 'committed') !== (end === 'same')) && `its callers' branches are ${callers}`,
      end === 'refused' && (program.mustWork || !CLEAR_ERROR.test(actual.text)) && `it fails with ${actual.text}`,
      actual.status === 503 && `it invites a retry after ${actual.text}`,
      (await hasLeftTenant(pool)) && 'a tenant leaks to the next request'
    ]
    return { end, text: actual.text, faults: [...faults.filter((fault) => fault !== false), ...afterHangUps] }
  }
}

function causesOf(error: any): string {
  return error.cause ? `${error.code} < ${causesOf(error.cause)}` : `${error.code}: ${error.message}`
}
