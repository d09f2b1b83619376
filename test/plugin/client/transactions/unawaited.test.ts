// Work that nobody awaits is wholly inside its transaction, or wholly outside.

import test, { type ExecutionContext } from 'ava'
import type { ClientOptions } from '../../../../plugin/client/index.ts'
import { startApp } from '../../../support/app.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { startClient } from '../../../support/node-client.ts'

async function start(t: ExecutionContext, options: Partial<ClientOptions> = {}) {
  // Some tests end before their phase two. With much quicker retries, the log of the coordinator would never come to
  // rest, and its stop would wait five seconds for that.
  const client = await startClient(t, (await startApp(t, { routes: 'none', retryPeriod: 100 })).port, options)
  const ends: string[] = []
  const act = client.api.tcc('act', {
    fence: false,
    async prepare(name: string) {
      if (name === 'slow') await turns(50)
      if (name === 'fails') throw new Error('no')
    },
    commit: (name) => void ends.push(`commit ${name}`),
    rollback: (name) => void ends.push(`rollback ${name}`)
  })
  return { ...client, seata: client.api, act, ends }
}

test('the commit waits for all running branches, and for those that follow them directly', async (t) => {
  const { seata, act, ends } = await start(t)
  await seata.transaction({}, () => {
    void act('quick')
    void act('slow').then(() => act('next'))
  })
  t.deepEqual(ends, ['commit quick', 'commit slow', 'commit next'])
})

test('the commit waits for a nested transaction, whose failure prevents it', async (t) => {
  const { seata, act, ends } = await start(t)
  const run = (last: () => unknown) =>
    seata.transaction(
      {},
      () =>
        void seata
          .transaction({}, () =>
            act('debit')
              .then(() => turns(50))
              .then(last)
          )
          .catch(() => {})
    )
  await run(() => act('credit'))
  await t.throwsAsync(
    run(() => Promise.reject(new Error('no'))),
    { code: 'SEATA_ROLLED_BACK' }
  )
  t.deepEqual(ends, ['commit debit', 'commit credit', 'rollback debit'])
})

test('an early commit does not wait for the nested transactions that call it', async (t) => {
  const { seata, act, ends } = await start(t)
  await seata.transaction({}, async (outer) => {
    await seata.transaction({}, () => seata.transaction({}, () => act('one').then(() => outer.commit())))
    t.is(seata.current(), outer)
  })
  t.deepEqual(ends, ['commit one'])
})

test('code that starts during the commit waits for it, and is then outside', async (t) => {
  const { seata, act, ends } = await start(t)
  let later!: Promise<boolean>
  await seata.transaction({}, () => {
    later = turns(1).then(async () => {
      const isLauncher = await seata.transaction({}, ({ isLauncher }) => act('later').then(() => isLauncher))
      t.deepEqual([seata.current(), seata.headers()], [undefined, {}])
      return isLauncher
    })
  })
  t.true(await later)
  t.deepEqual(ends, ['commit later'])
})

test('a commit rolls back the branch of a participant whose prepare has failed', async (t) => {
  const { seata, act, ends, transactions } = await start(t)
  await seata.transaction({}, async ({ xid }) => {
    await t.throwsAsync(transactions.outside(() => seata.join(xid, () => act('fails'))))
    await act('other')
  })
  t.deepEqual(ends, ['rollback fails', 'commit other'])
})

for (const [ofClient, nested, joins] of [
  ['join', undefined, true],
  [undefined, 'outside', false],
  ['outside', undefined, false],
  ['outside', 'join', true]
] as const) {
  test(`nested: ${nested} for an action, and ${ofClient} for its client`, async (t) => {
    const { seata, act } = await start(t, { nested: ofClient })
    const run = () => seata.transaction({}, ({ isLauncher }) => act('inner').then(() => !isLauncher))
    const definition = { fence: false, nested, run, compensate() {} } as const
    const step = seata.step('outer', definition)
    t.deepEqual(await seata.transaction({}, () => Promise.all([step(), step()])), [joins, joins])
    t.throws(() => seata.step('bad', { ...definition, nested: 'inside' as never }), { message: /outside or join/ })
  })
}

test('a nested transaction rejects if the outer one is aborted just as it begins', async (t) => {
  const { seata } = await start(t)
  const controller = new AbortController()
  let nested!: Promise<unknown>
  const outer = seata.transaction({ signal: controller.signal }, () => {
    nested = seata.transaction({}, () => t.fail()).catch(({ code }) => code)
    controller.abort()
  })
  await t.throwsAsync(outer, { code: 'SEATA_ROLLED_BACK' })
  t.is(await nested, 'SEATA_ROLLBACK_ONLY')
})

test('a commit waits for the phase one of a participant that its launcher has given up', async (t) => {
  const { seata, transactions } = await start(t)
  const [started, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const steps: string[] = []
  const late = seata.tcc('late', {
    fence: false,
    async prepare() {
      started.resolve()
      await mayEnd.promise
      steps.push('prepared')
    },
    commit: () => void steps.push('committed'),
    rollback: () => void steps.push('rolled back')
  })
  await seata.transaction({}, ({ xid }) => {
    void transactions.outside(() => seata.join(xid, () => late()))
    return started.promise
  })
  mayEnd.resolve()
  await eventually(() => steps.length === 2, 'phase two')
  t.deepEqual(steps, ['prepared', 'committed'])
})

test('join takes the given XID also inside another transaction', async (t) => {
  const { seata } = await start(t)
  t.is(await seata.transaction({}, () => seata.join('a:1:2', ({ xid }) => xid)), 'a:1:2')
})
