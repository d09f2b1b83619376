// Java gets an error for the rollbacks of which its application may not know, and for no others.
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import { HEARS_GOODBYE } from '../../../tc-core/wire/own-client.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
import { connect, startApp } from '../../support/app.ts'
import { begin, begun, bodyOf, start } from '../fake-upstream.ts'

const TIMEOUT_MS = 8_000
const QUEUE_MS = 5_000

async function behindQueue(t: ExecutionContext, version: string, queueMs = QUEUE_MS) {
  const { upstream, client, clock } = await start(t)
  const c = await client(version)
  upstream.on = (request) => {
    if (request.bytes.readUInt16BE(request.start) !== begin.type)
      return request.answer(
        bodyOf({ type: m.GlobalRollbackResult.code, resultCode: 1, globalStatus: GlobalStatus.Rollbacked })
      )
    clock.skip(queueMs)
    request.answer(begun(request.proposed))
  }
  let id = 100
  const open = async (timeout = TIMEOUT_MS): Promise<string> =>
    (await c.request({ ...begin, timeout }, { id: id++ })).xid
  const raises = async (xid: string) =>
    (await c.request({ type: m.GlobalRollback.code, xid }, { id: id++ })).type === m.GlobalStatusResult.code
  return { clock, open, raises }
}

test('the wait of a begin counts, for each repetition of the rollback, and only for Java 1.6', async (t) => {
  for (const [version, isMisread] of Object.entries({ '1.5.2': false, '1.6.1': true, '1.7.0': false })) {
    const { clock, open, raises } = await behindQueue(t, version)
    t.false(await raises(await open()), 'in time')
    const patient = await open(60_000)
    const late = await open()
    clock.skip(TIMEOUT_MS - QUEUE_MS - 100)
    t.deepEqual([await raises(late), await raises(late), await raises(patient)], [isMisread, isMisread, false], version)
    t.false(await raises(patient), 'repeated in time')
  }
})

test('the margin is half a second, also on a new or idle connection', async (t) => {
  const { clock, open, raises } = await behindQueue(t, '1.6.1', 0)
  t.false(await raises(await open()), 'just connected')
  clock.skip(TIMEOUT_MS)
  const [first, second] = [await open(), await open()]
  clock.skip(TIMEOUT_MS - 501)
  t.false(await raises(first))
  clock.skip(1)
  t.true(await raises(second))
  t.false(await raises(first), 'its application knows of the rollback')
})

for (const version of ['1.4.2', '1.6.1'])
  test(`the commit of Java ${version} gets Finished only after its own rollback`, async (t) => {
    const { app } = await startApp(t)
    const [own, other] = await Promise.all([1, 2].map(() => connect(t, { port: app.seata.address!.port, version })))
    await Promise.all([own!.registerTM(), other!.registerTM()])
    const [first, second] = [await own!.begin('order', 600_000), await own!.begin('order', 600_000)]
    await Promise.all([own!.rollback(first.xid), other!.rollback(second.xid)])
    t.like(await own!.commit(first.xid), { type: m.GlobalCommitResult.code, globalStatus: GlobalStatus.Finished })
    const { code: type } = version === '1.4.2' ? m.GlobalStatusResult : m.GlobalCommitResult
    t.like(await own!.commit(second.xid), { type, globalStatus: GlobalStatus.TimeoutRollbacked })
  })

test('from Java 1.7 on, a commit gets the true status only after a rollback on the same connection', async (t) => {
  const { app } = await startApp(t)
  const options = { port: app.seata.address!.port, version: '2.6.0' }
  const [own, twin, ofNode] = await Promise.all([connect(t, options), connect(t, options), connect(t, options)])
  await Promise.all([own.registerTM(), twin.registerTM()])
  const identity = { version: '2.6.0', applicationId: 'shop', transactionServiceGroup: 'g', extraData: HEARS_GOODBYE }
  await ofNode.request({ type: m.RegisterTM.code, ...identity })
  for (const [commits, rollsBack, globalStatus] of [
    [own, own, GlobalStatus.Rollbacked],
    [own, twin, GlobalStatus.TimeoutRollbacked],
    [ofNode, ofNode, GlobalStatus.TimeoutRollbacked]
  ] as const) {
    const { xid } = await commits.begin('order', 600_000)
    await rollsBack.rollback(xid)
    t.like(await commits.commit(xid), { globalStatus, transactionExceptionCode: 0 })
  }
  await own.rollback('other:8091:7')
  t.like(await own.commit('other:8091:7'), { globalStatus: GlobalStatus.Finished }, 'its outcome is unknown')
})

test('the rollback of a transaction that began at another gateway may be late, however new its XID is', async (t) => {
  const { clock, raises } = await behindQueue(t, '1.6.1')
  t.true(await raises(`other:8091:${transactionId(0, Math.floor(clock.now()), 0)}`))
})
