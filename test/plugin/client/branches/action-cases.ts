// Actions with a fence in a real database, driven by a coordinator. branches.kv.ts runs these tests.

import { mock } from 'node:test'
import type { ExecutionContext } from 'ava'
import { CLEAN_INTERVAL_MS } from '../../../../plugin/client/branches/fence/fences.ts'
import { FenceStatus, fenceSql } from '../../../../plugin/client/branches/fence/table.ts'
import type { ClientOptions } from '../../../../plugin/client/index.ts'
import { type Client, type Environment, openClient } from '../../../../plugin/client/instance/client.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { silentLog } from '../../../support/log.ts'
import { startClient } from '../../../support/node-client.ts'
import { databaseTest, dropFence, note, unguarded } from './drivers.ts'

const { Committed, RolledBack, Suspended } = FenceStatus
const ROLLED_BACK = { code: 'SEATA_ROLLED_BACK' }
const ignore = () => {}

async function start(t: ExecutionContext, options: Partial<ClientOptions> = {}, environment?: Environment) {
  const { port } = await startApp(t, { routes: 'none', retryPeriod: 10 })
  return { port, seata: (await startClient(t, port, options, environment)).api }
}

/** Each handler writes its name and the input. The prepare of `fails` then throws. */
function declareNoting(seata: Client, pool: any, effects: 'local' | 'external' = 'local') {
  return seata.tcc('noting', {
    fence: pool,
    effects,
    async prepare(input: string, { client }) {
      await note(client, `prepare ${input}`)
      if (input === 'fails') throw new Error('no')
    },
    commit: (input, { client }) => note(client, `commit ${input}`),
    rollback: (input, { client }) => note(client, `rollback ${input}`)
  })
}

databaseTest('a caught failure of prepare takes only its branch out of the transaction', async (t, database) => {
  const { seata } = await start(t)
  const action = declareNoting(seata, database.pool())
  await seata.transaction({}, async () => {
    await t.throwsAsync(action('fails'), { message: 'no' })
    await action('other')
  })
  t.deepEqual(await database.notes(), ['prepare other', 'commit other'])
  t.deepEqual((await database.statuses()).sort(), [Committed, Suspended])
})

databaseTest(
  'with external effects, a caught failure of prepare rolls back, and the rollback runs',
  async (t, database) => {
    const { seata } = await start(t)
    const action = declareNoting(seata, database.pool(), 'external')
    await t.throwsAsync(
      seata.transaction({}, () => action('fails').catch(ignore)),
      ROLLED_BACK
    )
    t.deepEqual(await database.notes(), ['rollback fails'])
  }
)

databaseTest(
  'a prepare that fails although its work is committed is rolled back like any other',
  async (t, database) => {
    const { seata } = await start(t)
    const step = seata.step('step', {
      fence: database.pool(),
      effects: 'local',
      async run(_input: null, { client }: any) {
        await note(client, 'run')
        // To the client, this is the same as a COMMIT whose answer is lost.
        await unguarded(client, 'COMMIT')
        throw new Error('no')
      },
      compensate: (_input, { client }) => note(client, 'compensate')
    })
    await t.throwsAsync(
      seata.transaction({}, () => step(null).catch(ignore)),
      ROLLED_BACK
    )
    t.deepEqual(await database.notes(), ['run', 'compensate'])
  }
)

databaseTest(
  'after a lost answer to a registration, the transaction rolls back and no handler runs',
  async (t, database) => {
    let losesNext = false
    const connect: typeof systemRuntime.connect = (address) => {
      const stream = systemRuntime.connect(address)
      const on = stream.on.bind(stream) as (event: string, then: (chunk: Buffer) => void) => unknown
      const losing = (then: (chunk: Buffer) => void) => (chunk: Buffer) => {
        if (!losesNext) return then(chunk)
        losesNext = false
        stream.destroy()
      }
      return Object.assign(stream, {
        on: (event: string, then: never) => on(event, event === 'data' ? losing(then) : then)
      })
    }
    const { seata } = await start(t, {}, { runtime: { ...systemRuntime, connect } })
    const action = declareNoting(seata, database.pool())
    await seata.transaction({}, () => action('first'))
    const losing = seata.transaction({}, async () => {
      losesNext = true
      await t.throwsAsync(action('lost'), { code: 'SEATA_NO_ANSWER' })
    })
    await t.throwsAsync(losing, ROLLED_BACK)
    await eventually(async () => (await database.statuses()).includes(Suspended), 'the empty rollback')
    t.deepEqual(await database.notes(), ['prepare first', 'commit first'])
  }
)

databaseTest('another instance compensates the steps of one that is gone', async (t, database) => {
  const { port, seata: launcher } = await start(t, { applicationId: 'launcher' })
  const [first, second] = [(await startClient(t, port)).api, (await startClient(t, port)).api]
  const [step] = [first, second].map((seata) =>
    seata.step('step', {
      fence: database.pool(),
      effects: 'local',
      run: (n: number, { client }) => note(client, `run ${n}`),
      compensate: (n, { client }) => note(client, `compensate ${n}`)
    })
  )
  await first.transaction({}, () => step!(0))
  const failing = launcher.transaction({}, async ({ xid }) => {
    await first.join(xid, () => step!(1).then(() => step!(2)))
    await first.close()
    throw new Error('no')
  })
  await t.throwsAsync(failing, { message: 'no' })
  await eventually(async () => (await database.notes()).length === 5, 'the compensations')
  t.deepEqual(await database.notes(), ['run 0', 'run 1', 'run 2', 'compensate 2', 'compensate 1'])
  t.deepEqual((await database.statuses()).sort(), [Committed, RolledBack, RolledBack])
})

databaseTest('200 callers share 2 connections, and each sees its own transaction or none', async (t, database) => {
  const { seata } = await start(t)
  const pool = database.pool(2)
  const noteXid = async (client: unknown, what: string) => {
    await note(client, `${what} before ${seata.current()?.xid}`)
    await note(client, `${what} after ${seata.current()?.xid}`)
  }
  const action = seata.tcc('noting', {
    fence: pool,
    effects: 'local',
    prepare: (n: number, { client }) => noteXid(client, `prepare ${n}`),
    commit: (n, { client }) => noteXid(client, `commit ${n}`),
    rollback: (n, { client }) => noteXid(client, `rollback ${n}`)
  })
  const expected: string[] = []
  const expect = (what: string, xid?: string) => expected.push(`${what} before ${xid}`, `${what} after ${xid}`)
  const caller = async (n: number) => {
    if (n % 3 === 0) {
      expect(`plain ${n}`)
      await noteXid(pool.promise?.() ?? pool, `plain ${n}`)
      return t.throwsAsync(action(n), { code: 'SEATA_NO_TRANSACTION' })
    }
    expect(`${n % 3 === 1 ? 'commit' : 'rollback'} ${n}`)
    const running = seata.transaction({ timeout: 600_000 }, async ({ xid }) => {
      expect(`prepare ${n}`, xid)
      await action(n)
      if (n % 3 === 2) throw new Error('no')
    })
    return n % 3 === 2 ? t.throwsAsync(running, { message: 'no' }) : running
  }
  await Promise.all(Array.from({ length: 200 }, (_, n) => caller(n)))
  await eventually(async () => (await database.notes()).length >= expected.length, 'phase two')
  t.deepEqual((await database.notes()).sort(), expected.sort())
})

databaseTest('a missing table fails the start, or else the first call, before a branch exists', async (t, database) => {
  const { port, seata } = await start(t)
  await database.sql(dropFence(database))
  const missing = { code: 'SEATA_FENCE_UNAVAILABLE', message: /fence-sql/ }
  const early = openClient({
    applicationId: 'early',
    servers: [`127.0.0.1:${port}`],
    logger: silentLog,
    connectTimeout: 60_000
  })
  declareNoting(early.api, database.pool())
  await t.throwsAsync(early.start(), missing)
  const action = declareNoting(seata, database.pool())
  await t.throwsAsync(action.ready(), missing)
  await seata.transaction({}, () => t.throwsAsync(action('early'), missing))
  await database.sql(fenceSql(database.dialect))
  await seata.transaction({}, () => action('later'))
  t.deepEqual(await database.notes(), ['prepare later', 'commit later'])
})

databaseTest('rows are deleted seven days after their branches have ended', async (t, database) => {
  const { seata } = await start(t)
  const timers = mock.method(globalThis, 'setInterval')
  const action = declareNoting(seata, database.pool())
  timers.mock.restore()
  const [clean, interval] = timers.mock.calls[0]!.arguments as [() => void, number]
  t.is(interval, CLEAN_INTERVAL_MS)
  await seata.transaction({}, () => action('old'))
  await seata.transaction({}, () => action('fails').catch(ignore))
  for (const [status, hours] of [
    [Committed, 169],
    [Suspended, 166]
  ])
    await database.sql(
      `UPDATE tcc_fence_log SET gmt_modified = gmt_modified - INTERVAL '${hours}' HOUR WHERE status = ${status}`
    )
  clean()
  await eventually(async () => (await database.statuses()).length < 2, 'the clean-up')
  t.deepEqual(await database.statuses(), [Suspended])
})

databaseTest('a branch whose row or table is lost needs an operator, whatever the decision', async (t, database) => {
  const { seata } = await start(t)
  const action = declareNoting(seata, database.pool())
  // The first is what Java's cleaner does when another branch of the XID has ended long ago.
  for (const loss of [
    "DELETE FROM tcc_fence_log WHERE xid IN ('XID')",
    dropFence(database),
    `${dropFence(database)}; ${fenceSql(database.dialect)}`
  ]) {
    for (const outcome of ['committed', 'rolledBack']) {
      await database.sql(fenceSql(database.dialect))
      const result = seata.transaction({}, async ({ xid }) => {
        await action('one')
        await database.sql(loss.replace('XID', xid))
        if (outcome === 'rolledBack') throw new Error('declined')
      })
      t.like(await t.throwsAsync(result), { code: 'SEATA_NEEDS_OPERATOR', outcome }, loss)
    }
  }
})

databaseTest('a caught failure of a prepare that has added further branches rolls back', async (t, database) => {
  const { seata } = await start(t)
  const fence = database.pool()
  const inner = declareNoting(seata, fence)
  const outer = seata.step('outer', {
    fence,
    effects: 'local',
    nested: 'join',
    run: () => inner('one').then(() => inner('fails')),
    compensate() {}
  })
  await t.throwsAsync(
    seata.transaction({}, () => outer().catch(ignore)),
    ROLLED_BACK
  )
  t.deepEqual(await database.notes(), ['prepare one', 'rollback one'])
})
