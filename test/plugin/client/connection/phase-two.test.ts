// Resources, and the answers to the coordinator's calls.
import test from 'ava'
import type { PhaseTwoResult } from '../../../../plugin/client/connection/resource.ts'
import { MAX_RESOURCES } from '../../../../plugin/client/connection/resource-manager.ts'
import { Compressor } from '../../../../tc-core/wire/compression/compress.ts'
import { BranchStatus, BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { startApp } from '../../../support/app.ts'
import { turns } from '../../../support/eventually.ts'
import { declareResource, startClient } from '../../../support/node-client.ts'
import { type Peer, scripted } from '../scripted-server.ts'

const [COMMIT, ROLLBACK] = [3, 5]
const call = (type: number, more: object = {}) => {
  return { type, xid: '10.0.0.1:8091:7', branchId: 2n ** 62n, branchType: 1, resourceId: 'stock', ...more }
}

/** The statuses that the client has answered, by id. */
async function answersAt({ answers }: Peer): Promise<Record<number, number>> {
  await turns()
  return Object.fromEntries([...answers].map(([id, { branchStatus }]) => [id, branchStatus]))
}

test('every call is answered, also after an error and for an unknown resource', async (t) => {
  const { server, client } = await scripted(t)
  declareResource(client, 'stock', ({ applicationData }) => {
    if (applicationData === 'throw') throw new Error('broken')
    return applicationData as PhaseTwoResult
  })
  await turns()
  const cases = [
    ...['done', 'again', 'needsOperator', 'throw', 'nonsense'].map((applicationData) => ({ applicationData })),
    { applicationData: 'done', resourceId: 'other' },
    { applicationData: 'done', branchType: BranchType.XA }
  ]
  const calls = [COMMIT, ROLLBACK].flatMap((type) =>
    cases.map((more, i) => call(type, { ...more, branchId: BigInt(i) }))
  )
  for (const [id, message] of calls.entries()) server.rm.send(message, { id })
  t.deepEqual(Object.values(await answersAt(server.rm)), [5, 6, 7, 6, 6, 6, 6, 8, 9, 10, 9, 9, 9, 9])
  const postponed = [...server.rm.answers].filter(([, { msg }]) => msg?.startsWith('not yet: ')).map(([id]) => id)
  t.deepEqual(postponed, [1, 8], 'only "again" keeps the coordinator from backing off')
  t.is(client.lines.find(({ text }) => /commit of a branch failed/.test(text))!.fields!.err.message, 'broken')
})

test('calls may be compressed or merged, and those that cannot be read do no harm', async (t) => {
  const { server, client } = await scripted(t)
  declareResource(client, 'stock')
  await turns()
  server.rm.send(call(COMMIT), { id: 1, codec: 2 })
  server.rm.send(Buffer.from([0x7f, 0x7f]), { id: 2 })
  server.rm.send({ type: 111, resourceId: 'stock' }, { id: 3, messageType: 2 })
  server.rm.send(call(COMMIT), { id: 4, compressor: Compressor.Gzip })
  server.rm.send({ type: 59, messages: [call(COMMIT, { branchId: 1n }), call(ROLLBACK)], msgIds: [5, 6] }, {})
  t.deepEqual(await answersAt(server.rm), { 4: 5, 5: 5, 6: 8 })
  t.regex(client.lines.find(({ level }) => level === 'error')!.fields!.err.message, /reads only seata/)
})

test('a repeated call gets the result of the running handler, and maxPhaseTwo postpones others', async (t) => {
  const { server, client } = await scripted(t, { maxPhaseTwo: 1 })
  const handler = Promise.withResolvers<PhaseTwoResult>()
  const stock = declareResource(client, 'stock', () => handler.promise)
  await turns()
  for (const id of [1, 2]) server.rm.send(call(COMMIT), { id })
  server.rm.send(call(COMMIT, { branchId: 1n }), { id: 3 })
  t.deepEqual(await answersAt(server.rm), { 1: 6, 3: 6 })
  handler.resolve('done')
  t.deepEqual(await answersAt(server.rm), { 1: 6, 2: 5, 3: 6 })
  t.deepEqual(stock.calls, ['commit'])
})

test('bad, repeated, late and too many declarations throw', async (t) => {
  const { client } = await scripted(t)
  const refuses = (id: string, message: RegExp) =>
    t.throws(() => declareResource(client, id), { code: 'SEATA_OPTION_INVALID', message })
  for (const id of ['', 'a,b', 'x'.repeat(257)]) refuses(id, /name of a resource/)
  for (let i = 0; i < MAX_RESOURCES; i++) declareResource(client, `r${i}`)
  refuses('r0', /only once/)
  refuses('more', /at most 1000/)
  client.resources.seal()
  refuses('late', /before the app is ready/)
})

test('with the coordinator: handlers run outside any transaction, rows are locked, and a failed branch is skipped', async (t) => {
  const { port } = await startApp(t)
  const client = await startClient(t, port)
  const { api, resources } = client
  const handled: unknown[] = []
  const handle = async () => {
    handled.push(api.current())
    return 'done' as const
  }
  const row = { branchType: BranchType.AT, resourceId: 'db', lockKeys: 't:1', applicationData: '' }
  const failing = api.transaction({}, async ({ xid }) => {
    // The RM's socket is opened here, in the context of a transaction.
    resources.declare({ id: 'db', branchTypes: [BranchType.AT], commit: handle, rollback: handle })
    await resources.register({ ...row, xid })
    const skipped = { ...row, xid, lockKeys: 't:2' }
    await resources.report({ ...skipped, branchId: await resources.register(skipped) }, BranchStatus.PhaseOne_Failed)
    await api.transaction({ propagation: 'requiresNew' }, async ({ xid }) => {
      t.false(await resources.isLockable({ ...row, xid }))
      t.true(await resources.isLockable({ ...row, xid, lockKeys: 't:3' }))
      await t.throwsAsync(resources.register({ ...row, xid }), { code: 'SEATA_LOCK_CONFLICT' })
    })
    throw new Error(xid)
  })
  const { message: xid } = await t.throwsAsync(failing, { message: /^127/ })
  t.deepEqual(handled, [undefined])
  await t.throwsAsync(resources.register({ ...row, xid }), { code: 'SEATA_TRANSACTION_ENDED' })
})
