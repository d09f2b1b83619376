// The one connection of a request: when it breaks, is released twice, or keeps state for one of its users.
import { finished } from 'node:stream/promises'
import { eventually } from '../../../support/eventually.ts'
import { requireIn } from '../at/orms/orms.ts'
import { install } from '../libraries/install.ts'
import { countsOf } from '../requests/pools.ts'
import { add, rowsOf, take, type XaDatabase, xaTest } from './harness.ts'

const UNSUPPORTED = { code: 'SEATA_STATEMENT_UNSUPPORTED' }
const SERIES = 'SELECT generate_series(1, 1000) AS id'

const connect = (pool: any) => pool.connect?.() ?? pool.getConnection()
const resultOf = async (one: any, value: string) => rowsOf(await one.query(`SELECT ${value} AS result`))[0].result

async function cursors() {
  const require = requireIn(await install('pg-query-stream'))
  return { Cursor: require('pg-cursor'), QueryStream: require('pg-query-stream') }
}

/** Returns a function that makes the server close the connection, and waits until the driver has noticed. */
async function killerOf(one: any, { dialect, sql }: XaDatabase) {
  const id = await resultOf(one, dialect === 'mysql' ? 'CONNECTION_ID()' : 'pg_backend_pid()')
  const closed = new Promise((resolve) => one.connection.stream.once('close', resolve))
  return () => Promise.all([closed, sql(dialect === 'mysql' ? `KILL ${id}` : `SELECT pg_terminate_backend(${id})`)])
}

xaTest('a connection that breaks after its release fails only its transaction', async (t, database) => {
  const { pool, commit } = await database.service({ size: 1 })
  for (const isEarly of [false, true]) {
    const early = isEarly && (await connect(pool))
    const work = async () => {
      const one = early || (await connect(pool))
      await one.query(add(1))
      const kill = await killerOf(one, database)
      one.release()
      await kill()
    }
    await t.throwsAsync(commit(work), { code: 'SEATA_ROLLED_BACK' })
  }
  await commit(() => pool.query(add(2)))
  t.deepEqual(await database.entries(), [2])
})

xaTest(
  'a read whose backend is terminated leaves no broken connection in the pool',
  async (t, { service, sql }) => {
    await sql('CREATE VIEW fatal AS SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(600)::text')
    const { pool, commit } = await service({ size: 1 })
    await commit(async () => {
      await t.throwsAsync(pool.query('SELECT * FROM fatal'), { code: '57P01' })
      await pool.query(add(1))
    })
  },
  'postgres'
)

xaTest(
  'a connection can be patched to log its queries',
  async (t, { service, entries }) => {
    const { pool, commit } = await service({ size: 1 })
    const logged: string[] = []
    const work = async (id: number) => {
      const one = await pool.connect()
      const { query, release } = one
      one.query = (sql: string) => logged.push(sql) && query.call(one, sql)
      one.release = () => release.call(Object.assign(one, { query, release }))
      await one.query(add(id)).finally(() => one.release())
    }
    await work(1)
    await commit(() => Promise.all([work(2), work(3)]))
    await work(4)
    t.deepEqual([await entries(), logged], [[1, 2, 3, 4], [1, 2, 3, 4].map(add)])
  },
  'postgres'
)

xaTest('a second release does not give an open branch to another request', async (t, { service, entries }) => {
  const { pool, plain, rollBack, transactions } = await service({ size: 2 })
  const one = await connect(pool)
  await rollBack(async () => {
    await one.query(add(1))
    one.release()
    one.release()
    await transactions.outside(() => plain.query(add(2)))
  })
  t.deepEqual(await entries(), [2])
})

xaTest(
  'cursors and streams of pg can be read, left early, or fail',
  async (t, { service, entries }) => {
    const [{ pool, commit, onConnection }, { Cursor, QueryStream }] = [await service({ size: 1 }), await cursors()]
    const work = async (one: any) => {
      await pool.query(add(1))
      const cursor = one.query(new Cursor('SELECT id FROM entry'))
      t.deepEqual(await cursor.read(1), [{ id: 1 }])
      await cursor.close()
      t.is((await one.query(new QueryStream(SERIES)).toArray()).length, 1000)
      for await (const _ of one.query(new QueryStream(SERIES))) break
      await t.throwsAsync(one.query(new QueryStream('SELECT 1 / 0')).toArray(), { code: '22012' })
      await t.throwsAsync(one.query(new QueryStream('SAVEPOINT a')).toArray(), UNSUPPORTED)
      one.query(new QueryStream(SERIES)).destroy()
      await one.query(add(2))
    }
    await commit(() => onConnection(work))
    t.deepEqual(await entries(), [1, 2])
  },
  'postgres'
)

xaTest(
  'a rollback ends a stream of pg, so that its reader releases the connection',
  async (t, { service, entries }) => {
    const [{ pool, commit, rollBack }, { QueryStream }] = [await service({ size: 1 }), await cursors()]
    let [one, stream]: any[] = []
    await rollBack(async () => {
      one = await pool.connect()
      stream = one.query(new QueryStream(SERIES))
      await new Promise((resolve) => stream.once('readable', resolve))
    })
    // Like a pipe, this listens for no error.
    stream.resume()
    await eventually(() => stream.closed, 'the end of the stream').finally(() => one.release())
    await t.throwsAsync(finished(stream))
    await commit(() => pool.query(add(1)))
    t.deepEqual(await entries(), [1])
  },
  'postgres'
)

xaTest(
  'a rollback right after the last row of a cursor or a stream of pg fails its reader',
  async (t, { service, entries }) => {
    const [{ pool, commit, rollBack }, { Cursor, QueryStream }] = [await service({ size: 1 }), await cursors()]
    const readers = [
      (one: any) => one.query(new Cursor('TABLE stock')).read(10),
      (one: any) => one.query(new QueryStream('TABLE stock')).toArray(),
      (one: any) =>
        new Promise((_, reject) =>
          one
            .query(new QueryStream('TABLE stock'), reject)
            .on('error', () => {})
            .resume()
        )
    ]
    for (const read of readers) {
      let end: string | undefined
      await rollBack(async () => {
        const one = await pool.connect()
        // After its last row, a cursor asks the database whether it is ready. This keeps that answer from coming.
        const hasAsked = new Promise((resolve) => (one.connection.sync = resolve))
        await one.query(add(1))
        void read(one)
          .then(JSON.stringify, ({ message }: Error) => message)
          .then((text: string) => (end = text))
          .finally(() => one.release())
        await hasAsked
      })
      await eventually(() => end !== undefined, 'the end of the reader')
      t.is(end, 'Connection terminated')
    }
    await commit(() => pool.query(add(2)))
    t.deepEqual(await entries(), [2])
  },
  'postgres'
)

xaTest(
  'a failed read of a cursor gets no second error',
  async (t, { service }) => {
    const [{ commit, onConnection }, { Cursor }] = [await service(), await cursors()]
    const [cursor, errors]: [any, string[]] = [new Cursor('SELECT 1 / (free - 10) FROM stock'), []]
    const work = async (one: any) => {
      await new Promise((resolve) => one.query(cursor).read(1, ({ message }: Error) => resolve(errors.push(message))))
      await cursor.close()
    }
    await commit(() => onConnection(work))
    // pg does this after its `query_timeout`, whose timer a cursor never stops.
    cursor.handleError(new Error('Query read timeout'))
    t.deepEqual(errors, ['division by zero'])
  },
  'postgres'
)

xaTest(
  'a reader of COPY TO that comes after the rollback fails, whether that has started or not',
  async (t, { service, blocked }) => {
    const copy = requireIn(await install('pg-query-stream', 'pg-copy-streams'))('pg-copy-streams')
    const [{ pool, rollBack }, other] = [await service(), await service({ resourceId: 'other' })]
    let [one, ...streams]: any[] = []
    await other.rollBack(async () => {
      await other.pool.query(take(1))
      await rollBack(async () => {
        one = await pool.connect()
        streams = [1, 2].map(() => one.query(copy.to('COPY (SELECT * FROM stock FOR UPDATE) TO STDOUT')))
        await blocked()
      })
    })
    await eventually(() => streams.every(({ closed }) => closed), 'the end of the streams').finally(() => one.release())
    for (const stream of streams) await t.throwsAsync(stream.toArray(), { code: 'ERR_STREAM_PREMATURE_CLOSE' })
  },
  'postgres'
)

xaTest(
  'only the program listens for the refusal of a stream, while its transaction can commit',
  async (t, { service }) => {
    const [{ commit, onConnection }, { QueryStream }] = [await service(), await cursors()]
    const work = async (one: any) => {
      await one.query('BEGIN READ ONLY')
      const stream = one.query(new QueryStream(`${add(1)} RETURNING id`))
      const listeners = new Promise((resolve) => stream.on('error', () => resolve(stream.listenerCount('error'))))
      stream.resume()
      t.is(await listeners, 1)
      await one.query('COMMIT')
    }
    await commit(() => onConnection(work))
  },
  'postgres'
)

xaTest(
  'SET LOCAL ends with its local transaction',
  async (t, { service }) => {
    const { pool, commit, local } = await service({ lockTimeout: 1000 })
    const settings = (one: any) =>
      resultOf(
        one,
        "ARRAY[current_user::text, current_setting('search_path'), coalesce(current_setting('app.admin', true), '')]"
      )
    await commit(async () => {
      const before = await settings(pool)
      await local(async (one) => {
        await one.query("SET LOCAL search_path = 'tenant'; SET LOCAL ROLE pg_monitor")
        for (const value of ['maybe', 'yes']) await one.query("SELECT set_config('app.admin', $1, TRUE)", [value])
        t.deepEqual(await settings(one), ['pg_monitor', 'tenant', 'yes'])
      })
      t.deepEqual(await settings(pool), before)
      await pool.query("SELECT set_config('app.admin', 'yes', true)")
      t.deepEqual(await settings(pool), before)
    })
    const beside = (one: any) => one.query('SET LOCAL ROLE pg_monitor').then(() => pool.query('SELECT 1'))
    await t.throwsAsync(
      commit(() => local(beside)),
      UNSUPPORTED
    )
    const computed = (one: any) => one.query("SELECT set_config('app.' || 'admin', 'yes', true)")
    await commit(() => local(computed).then(() => pool.query(add(1))))
    await t.throwsAsync(
      commit(() => local(computed).then(() => settings(pool))),
      { message: /cannot be undone/ }
    )
  },
  'postgres'
)

xaTest(
  'a connection whose settings a rollback has left in doubt is not used again',
  async (t, { service, dialect }) => {
    const { pool, rollBack, onConnection } = await service({ size: 1 })
    const id = () => resultOf(pool, dialect === 'mysql' ? 'CONNECTION_ID()' : 'pg_backend_pid()')
    const first = await id()
    await rollBack(() => pool.query(add(1)))
    t.is(await id(), first)
    await rollBack(() =>
      onConnection((one) => one.query(dialect === 'mysql' ? 'SET foreign_key_checks = 0' : 'SET search_path = tenant'))
    )
    t.not(await id(), first)
  }
)

xaTest('a connection never gets the last id or the setting of another one', async (t, { service, sql, dialect }) => {
  await sql('CREATE TABLE orders (id SERIAL PRIMARY KEY)')
  const { commit, onConnection } = await service({ lockTimeout: 1000 })
  const [lastId, tenant] = dialect === 'mysql' ? ['LAST_INSERT_ID()', '@tenant'] : ['lastval()::int', 'app.tenant']
  const order = 'INSERT INTO orders VALUES (DEFAULT)'
  const catching = commit(() =>
    onConnection(async (first) => {
      await onConnection(async (second) => {
        for (const one of [first, second]) await one.query(order)
        t.is(await resultOf(second, lastId), 2)
        await t.throwsAsync(resultOf(first, lastId), UNSUPPORTED)
        await first.query(order)
        t.is(await resultOf(first, lastId), 3)
        await second.query(`SET ${tenant} = 'a'`)
        await t.throwsAsync(first.query(`SET ${tenant} = 'b'`), UNSUPPORTED)
      })
      await t.throwsAsync(first.query('SELECT 1'), UNSUPPORTED)
      await onConnection((third) => third.query(`SET ${tenant} = 'b'`))
    })
  )
  await t.throwsAsync(catching, { code: 'SEATA_ROLLED_BACK', message: /share a session/ })
})

xaTest('a request that has the last connection can work outside its transaction', async (t, { service, entries }) => {
  const { api, pool, plain, rollBack } = await service({ size: 1 })
  const step = api.step('log', {
    fence: plain,
    effects: 'external',
    nested: 'outside',
    run: () => pool.query(add(3)),
    compensate() {}
  })
  await rollBack(async () => {
    await pool.query(take(1))
    await api.transaction({ propagation: 'requiresNew' }, () => pool.query(add(1)))
    await api.transaction({ propagation: 'notSupported' }, () => pool.query(add(2)))
    await step()
  })
  t.deepEqual(await entries(), [1, 2, 3])
})

xaTest(
  'the short lock timeout of a step does not stay on its connection',
  async (t, { service }) => {
    const { api, pool, plain } = await service({ lockTimeout: 600_000 })
    const run = (_: unknown, { client }: any) => resultOf(client, '@@lock_wait_timeout')
    const step = api.step('look', { fence: plain, effects: 'local', run, compensate() {} })
    const limitWith = (timeout: number) => api.transaction({ timeout }, () => pool.query(take(1)).then(() => step({})))
    t.true((await limitWith(600_000)) <= 300)
    t.is(await limitWith(6_000_000), 600)
  },
  'MySQL'
)

xaTest(
  'a rollback ends a stream of mysql2',
  async (t, database) => {
    const { pool, commit, rollBack } = await database.service({ size: 1 })
    const sql =
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 999) SELECT REPEAT('x', 50000) FROM n"
    let stream: any
    await rollBack(async () => {
      await pool.query(add(2))
      stream = pool.pool.query(sql).stream()
      await new Promise((resolve) => stream.once('readable', resolve))
    })
    await t.throwsAsync(stream.toArray())
    await commit(() => pool.query(add(1)))
    t.deepEqual(await database.entries(), [1])
  },
  'MySQL'
)

xaTest('a connection on which a statement was refused is not used again', async (t, { service, dialect }) => {
  const { api, pool, begin, transactions } = await service({ size: 1 })
  const id = () => resultOf(pool, dialect === 'mysql' ? 'CONNECTION_ID()' : 'pg_backend_pid()')
  for (const isEarly of [false, true]) {
    const [first, xid] = [await id(), await begin()]
    const call = (await transactions.open({}, xid))!
    const one = await (isEarly ? connect(pool) : call.run(() => connect(pool)))
    await call.complete()
    await t.throwsAsync(
      call.run(() => one.query(add(1))),
      { code: 'SEATA_TRANSACTION_ENDED' }
    )
    one.release()
    t.not(await api.transaction({}, id), first)
  }
})

xaTest(
  'a function that is newer than the start of the service cannot hide a setting',
  async (t, { service, sql }) => {
    const { pool, commit, local } = await service()
    await sql("CREATE FUNCTION act_as(text) RETURNS text RETURN set_config('app.tenant', $1, true)")
    await commit(async () => {
      await local((one) => one.query("SELECT act_as('a')").then(() => pool.query(add(1))))
      t.is(await resultOf(pool, "current_setting('app.tenant')"), '')
    })
  },
  'postgres'
)

xaTest(
  'a policy, a partition or a cascade hides nothing from the work beside a local transaction',
  async (t, { service, sql }) => {
    await sql(`CREATE POLICY own ON entry USING (id::text = current_setting('app.tenant'));
      CREATE TABLE whole (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF whole DEFAULT;
      CREATE TABLE child (id int REFERENCES stock ON DELETE CASCADE); INSERT INTO child VALUES (1)`)
    const { pool, commit, local } = await service({ lockTimeout: 200 })
    const beside = (own: string, table: string, rows = 0) =>
      commit(() =>
        local((one) => one.query(own).then(async () => t.is((await pool.query(`TABLE ${table}`)).rowCount, rows)))
      )
    await t.throwsAsync(beside("SET LOCAL app.tenant = '1'", 'entry'), UNSUPPORTED)
    await beside('INSERT INTO whole VALUES (1)', 'part')
    await beside('DELETE FROM stock', 'child', 1)
  },
  'postgres'
)

xaTest('parallel connections can set and reset the same tenant', async (t, { service, dialect }) => {
  const { commit, onConnection } = await service()
  const [name, value] = dialect === 'mysql' ? ['@tenant', '@tenant'] : ['app.tenant', "current_setting('app.tenant')"]
  const work = async (one: any) => {
    await one.query(`SET ${name} = 'a'`)
    t.is(await resultOf(one, value), 'a')
    await one.query(`SET ${name} = ''`)
  }
  // The first run looks up the new names, which would count as a pause.
  for (const count of [1, 3]) await commit(() => Promise.all(Array.from({ length: count }, () => onConnection(work))))
})

xaTest(
  'a connection whose reset was refused keeps no tenant',
  async (t, { service }) => {
    const { api, pool, begin, transactions } = await service({ size: 1 })
    const [one, xid] = [await connect(pool), await begin()]
    await one.query("SET @tenant = 'a'")
    await t.throwsAsync(
      api.join(xid, () => t.throwsAsync(one.reset(), UNSUPPORTED)),
      { code: 'SEATA_ROLLBACK_ONLY' }
    )
    one.release()
    t.is(await resultOf(pool, '@tenant'), null)
    await transactions.requests.rollback(xid)
  },
  'MySQL'
)

xaTest(
  'beside the time zone of another connection, the last id is right, and lost warnings are refused',
  async (t, { service, sql }) => {
    await sql('CREATE TABLE orders (id SERIAL PRIMARY KEY)')
    const { commit, onConnection } = await service()
    const afterInsert = (look: (one: any) => Promise<unknown>) =>
      commit(() =>
        onConnection(async (first) => {
          await first.query("SET time_zone = '+05:00'")
          await onConnection((second) => second.query('INSERT INTO orders VALUES (DEFAULT)').then(() => look(second)))
        })
      )
    await afterInsert(async (one) => t.is(await resultOf(one, 'LAST_INSERT_ID()'), 1))
    for (const text of ['SHOW WARNINGS', 'SELECT ROW_COUNT()'])
      await t.throwsAsync(
        afterInsert((one) => one.query(text)),
        UNSUPPORTED
      )
  },
  'MySQL'
)

xaTest('after a failed clean-up, nothing is sent on a connection that may close at any time', async (t, database) => {
  const { pool, transactions } = await database.service()
  const cleanUp = database.dialect === 'mysql' ? 'SET @tenant = NULL' : 'RESET ALL'
  const call = (await transactions.open({}, await transactions.requests.begin('test', 600_000)))!
  await call.run(async () => {
    const [first, second] = [await connect(pool), await connect(pool)]
    t.teardown(() => second.release())
    await call.complete()
    await t.throwsAsync(first.query(cleanUp), { code: 'SEATA_TRANSACTION_ENDED' })
    // The release of the second would close the connection, and mysql2 would then never answer this.
    await t.throwsAsync(first.query(cleanUp), { code: 'SEATA_TRANSACTION_ENDED' })
  })
})

xaTest('a borrower that gives up when its clean-up meets a closed connection costs none', async (t, database) => {
  const { dialect, sql } = database
  const [routine, cleanUp, sleep, sleepers] =
    dialect === 'mysql'
      ? [
          'CREATE PROCEDURE leave_tenant() BEGIN SET @tenant = NULL; END',
          'CALL leave_tenant()',
          'SLEEP',
          "information_schema.processlist WHERE state = 'User sleep' AND db = DATABASE()"
        ]
      : [
          "CREATE FUNCTION leave_tenant() RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', '', false) $$",
          'SELECT leave_tenant()',
          'pg_sleep',
          "pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"
        ]
  await sql(routine)
  const { api, pool, plain } = await database.service()
  const caller = new AbortController()
  let work: Promise<unknown> | undefined
  const request = api.transaction({ signal: caller.signal, timeout: 600_000 }, async () => {
    const one = await connect(pool)
    await one.query(add(1))
    await (work = one.query(`SELECT ${sleep}(600)`).finally(() => one.query(cleanUp)))
  })
  await eventually(async () => (await sql(`SELECT 1 FROM ${sleepers}`)).length > 0, 'the statement')
  caller.abort()
  await t.throwsAsync(request)
  await t.throwsAsync(work!, { code: 'SEATA_TRANSACTION_ENDED' })
  await eventually(() => countsOf(plain).all === countsOf(plain).idle, 'the return of the connection')
})
