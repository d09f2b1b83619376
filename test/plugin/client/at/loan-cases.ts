// Borrowers that skip their release after a statement that only we refuse. at.kv.ts and xa.kv.ts both run these cases.
import type { ExecutionContext } from 'ava'
import { SeataError } from '../../../../plugin/client/index.ts'
import { isTemporary } from '../../../../plugin/client/routes/busy.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { connect, countsOf, firstValue } from '../requests/pools.ts'
import type { AtDatabase, Service } from './harness.ts'

/** The pool has one connection, and the database has the table `entry`. */
type LoanCase = (
  t: ExecutionContext,
  service: Service,
  database: Pick<AtDatabase, 'sql' | 'dialect' | 'pool'>
) => Promise<void>
type AtLoanCase = (t: ExecutionContext, service: Service, database: AtDatabase) => Promise<void>

const OURS = { instanceOf: SeataError }
const TAKEN_BACK = { code: 'SEATA_CONNECTION_TAKEN_BACK' }
const CONFLICT = { code: 'SEATA_LOCK_CONFLICT' }
const HOUR_MS = 3_600_000
const isBack = ({ plain }: Service) =>
  eventually(() => countsOf(plain).all === countsOf(plain).idle, 'the return of the connection')

/** Runs work that can end its transaction as a caller does by hanging up. Resolves when the work has ended. */
async function withHangUp({ api }: Service, work: (hangUp: () => void) => Promise<unknown>): Promise<void> {
  const caller = new AbortController()
  let working: Promise<unknown> | undefined
  const options = { signal: caller.signal, timeout: HOUR_MS }
  await api.transaction(options, () => (working = work(() => caller.abort()))).catch(() => {})
  await working
}

function withCallback({ pool }: Service): Promise<any> {
  return new Promise((resolve, reject) => {
    const done = (error: unknown, one: any) => (error ? reject(error) : resolve(one.promise?.() ?? one))
    return pool.connect ? pool.connect(done) : pool.pool.getConnection(done)
  })
}

/** The borrower keeps its connection beyond a hang-up, if it was used in this way. */
async function assertKept(t: ExecutionContext, service: Service, use: (connection: any) => Promise<unknown>) {
  let one: any
  await withHangUp(service, async (hangUp) => {
    one = await connect(service.pool)
    await use(one).catch(() => {})
    hangUp()
    await t.throwsAsync(service.pool.query('SELECT 1'), OURS)
  })
  await turns()
  t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
}

/** Runs the work while another transaction holds the row 1 of `entry`. The work gets a service that does not wait. */
async function whileRowIsHeld(holder: Service, database: AtDatabase, work: (service: Service) => Promise<void>) {
  const service = await database.service({ size: 2, lockTimeout: 0, lockRetries: 0 })
  await holder.commit(async () => {
    await holder.pool.query('INSERT INTO entry VALUES (1)')
    await work(service)
  })
}

export const LOAN_CASES: Record<string, LoanCase> = {
  async 'a borrower that gives up after a hang-up costs no connection'(t, service) {
    const scripts = [
      ['', 'BEGIN'],
      ['', 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED'],
      ['', 'SELECT 1'],
      ['', 'INSERT INTO entry VALUES (1)', 'ROLLBACK'],
      ['BEGIN', 'INSERT INTO entry VALUES (1)', '', 'INSERT INTO entry VALUES (2)'],
      ['BEGIN', 'INSERT INTO entry VALUES (1)', '', 'COMMIT']
    ]
    for (const script of scripts)
      for (const take of [() => connect(service.pool), () => withCallback(service)])
        for (const isTakenLate of script[0] === '' ? [false, true] : [false]) {
          await withHangUp(service, async (hangUp) => {
            if (isTakenLate) hangUp()
            const one = await take()
            const at = script.indexOf('')
            for (const sql of script.slice(0, at)) await one.query(sql)
            hangUp()
            await t.throwsAsync(one.query(script[at + 1]), OURS, `${script}`)
            for (const sql of script.slice(at + 2)) await one.query(sql)
          })
          await isBack(service)
        }
    await service.commit(() => service.pool.query('INSERT INTO entry VALUES (3)'))
    t.is(await firstValue(service.pool, 'SELECT SUM(id) FROM entry'), '3')
  },

  async 'a borrower that gives up in a running transaction keeps its connection until the end'(t, service) {
    await withHangUp(service, async () => {
      const one = await connect(service.pool)
      await t.throwsAsync(one.query('BEGIN; COMMIT'), OURS)
      await turns()
      await t.notThrowsAsync(one.query('SELECT 1'))
      await t.throwsAsync(one.query('BEGIN; COMMIT'), OURS)
    })
    await isBack(service)
  },

  async 'a borrower that gives up because the pool has refused a statement costs no connection'(t, service) {
    await withHangUp(service, async (hangUp) => {
      await (await connect(service.pool)).query('SELECT 1')
      hangUp()
      await t.throwsAsync(service.pool.query('SELECT 1'), OURS)
    })
    await isBack(service)
  },

  async 'a former borrower reaches neither its connection nor the pool'(t, service, { sql }) {
    let former: any
    await withHangUp(service, async (hangUp) => {
      former = await connect(service.pool)
      hangUp()
      await t.throwsAsync(former.query('BEGIN'), OURS)
    })
    await isBack(service)
    const next = await connect(service.pool)
    await next.query('BEGIN')
    await next.query('INSERT INTO entry VALUES (1)')
    for (const text of ['INSERT INTO entry VALUES (2)', 'COMMIT']) await t.throwsAsync(former.query(text), TAKEN_BACK)
    await former.query('ROLLBACK')
    for (let i = 0; i < 2; i++) former.release()
    if (!service.pool.connect) await new Promise((ended) => former.connection.end(ended))
    await turns()
    t.deepEqual(countsOf(service.plain), { all: 1, idle: 0 })
    await next.query('COMMIT').finally(() => next.release())
    t.deepEqual(await sql('SELECT id FROM entry'), [{ id: 1 }])
  },

  async 'a connection that serves many transactions stays with its borrower'(t, service) {
    for (const take of [() => connect(service.pool), () => service.api.transaction({}, () => connect(service.pool))]) {
      const one = await take()
      await withHangUp(service, async (hangUp) => {
        hangUp()
        await t.throwsAsync(one.query('BEGIN'), OURS)
      })
      await turns()
      t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
    }
  },

  async 'a connection that another caller has used stays open after a hang-up of its first'(t, service) {
    const { api, transactions } = service
    const uses = [
      (one: any) => one.query('SELECT 1'),
      (one: any) => api.respectLocks(() => one.query('DELETE FROM entry')),
      (one: any) => api.transaction({}, () => one.query('SELECT 1')),
      (one: any) => api.transaction({}, () => one.query('BEGIN; COMMIT'))
    ]
    // XA refuses some of these uses.
    for (const use of uses) await assertKept(t, service, (one) => transactions.outside(() => use(one)))
  },

  async 'a borrower may record its refusal outside the transaction'(t, service, { sql }) {
    await withHangUp(service, async (hangUp) => {
      hangUp()
      const one = await connect(service.pool)
      await t.throwsAsync(one.query('BEGIN'), OURS)
      await service.api.transaction({ propagation: 'notSupported' }, async () => {
        await one.query('INSERT INTO entry VALUES (1)')
      })
      await t.throwsAsync(one.query('BEGIN'), OURS)
      await turns()
      await service.transactions.outside(() => one.query('INSERT INTO entry VALUES (2)'))
      one.release()
    })
    t.is((await sql('SELECT id FROM entry')).length, 2)
  },

  async 'a borrower that gives up in a transaction within its own costs no connection'(t, service) {
    await withHangUp(service, async () => {
      const one = await connect(service.pool)
      const inner = service.api.transaction({ propagation: 'requiresNew' }, () => one.query('BEGIN; COMMIT'))
      await t.throwsAsync(inner, OURS)
    })
    await isBack(service)
  },

  async 'a borrower that has gone on after a refusal keeps its connection beyond the end'(t, service) {
    let one: any
    await withHangUp(service, async () => {
      one = await connect(service.pool)
      await t.throwsAsync(one.query('BEGIN; COMMIT'), OURS)
      await one.query('SELECT 1')
    })
    await turns()
    t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
  }
}

/** For AT only. In XA, such a refusal forbids the commit, and session locks are refused. */
export const AT_LOAN_CASES: Record<string, AtLoanCase> = {
  async 'a borrower that has caught a refusal keeps its connection after its own commit'(t, { api, pool }) {
    await api.transaction({}, async (transaction) => {
      const one = await connect(pool)
      await t.throwsAsync(one.query('BEGIN; COMMIT'), OURS)
      await transaction.commit().then(() => turns())
      t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
    })
  },

  async 'a borrower keeps a connection that holds a session lock'(t, service, { dialect }) {
    const ofPostgres = ['advisory_lock', 'try_advisory_lock', 'advisory_lock_shared', 'try_advisory_lock_shared']
    for (const lock of dialect === 'mysql' ? ["GET_LOCK('job', 0)"] : ofPostgres.map((name) => `pg_${name}(1)`))
      await assertKept(t, service, (one) => one.query(`SELECT ${lock}`))
  },

  async 'a borrower keeps a connection that it has used in a transaction within its own'(t, service) {
    for (const sql of ['SELECT 1', 'SELECT * FROM missing'])
      await assertKept(t, service, (one) =>
        service.api.transaction({ propagation: 'requiresNew' }, () => one.query(sql))
      )
  },

  async 'a borrower whose clean-up cannot be undone leaves no setting to the next'(t, service, { dialect, sql }) {
    await sql('CREATE TABLE unknown (id INT)')
    const [set, cleanUp, show] =
      dialect === 'mysql'
        ? ["SET @tenant = 'a'", 'DELETE FROM unknown WHERE (@tenant := NULL)', 'SELECT @tenant']
        : ["SET app.tenant = 'a'", 'RESET ALL', "SELECT current_setting('app.tenant', true)"]
    const work = (one: any) => one.query(set).then(() => one.query(cleanUp))
    await t.throwsAsync(
      service.commit(() => service.onConnection(work)),
      { code: 'SEATA_CANNOT_UNDO' }
    )
    t.is(await firstValue(service.pool, show), '')
  },

  async 'a connection is not taken back while its statement runs'(t, service, { pool, sql, dialect }) {
    await sql('CREATE TABLE gate (id INT PRIMARY KEY); INSERT INTO gate VALUES (1)')
    const blocker = await connect(pool(1))
    await blocker.query('BEGIN')
    await blocker.query(dialect === 'mysql' ? 'LOCK TABLES gate WRITE' : 'LOCK gate')
    await withHangUp(service, async (hangUp) => {
      const one = await connect(service.pool)
      const reading = firstValue(one, 'SELECT id FROM gate')
      hangUp()
      await t.throwsAsync(service.pool.query('SELECT 1'), OURS)
      await turns()
      await blocker.query(dialect === 'mysql' ? 'UNLOCK TABLES' : 'COMMIT').finally(() => blocker.release())
      t.is(await reading, '1')
      t.is(await service.transactions.outside(() => firstValue(one, 'SELECT 7')).finally(() => one.release()), '7')
    })
  },

  'a borrower that has caught a lock conflict keeps its connection after the commit': (t, holder, database) =>
    whileRowIsHeld(holder, database, async ({ pool, commit }) => {
      let one: any
      await commit(async () => {
        one = await connect(pool)
        await t.throwsAsync(pool.query('DELETE FROM entry'), CONFLICT)
      })
      await turns()
      t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
    }),

  'a caught lock conflict does not hide an earlier refusal': (t, holder, database) =>
    whileRowIsHeld(holder, database, async (service) => {
      await service.commit(async () => {
        await t.throwsAsync((await connect(service.pool)).query('BEGIN; COMMIT'), OURS)
        await t.throwsAsync(service.pool.query('DELETE FROM entry'), CONFLICT)
      })
      await isBack(service)
    }),

  'a connection that was taken back after a lock conflict invites no retry': (t, holder, database) =>
    whileRowIsHeld(holder, database, async (service) => {
      let one: any
      const work = async () => {
        one = await connect(service.pool)
        await service.pool.query('DELETE FROM entry')
      }
      await t.throwsAsync(service.commit(work), CONFLICT)
      await isBack(service)
      t.false(isTemporary(await t.throwsAsync(one.query('SELECT 1'), TAKEN_BACK)))
    }),

  async 'a borrower is not affected by the refusals of other calls of respectLocks'(t, { api, pool }) {
    const one = await api.respectLocks(() => connect(pool))
    await api.respectLocks(() => t.throwsAsync(one.query('UPDATE entry SET id = 1; COMMIT'), OURS))
    await turns()
    t.is(await firstValue(one, 'SELECT 7').finally(() => one.release()), '7')
  }
}
