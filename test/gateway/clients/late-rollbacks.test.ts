// The rollback that Java 1.6 sends in place of a commit, when only its own clock has passed the timeout.
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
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
  const chatter = async () => {
    for (let i = 0; i < 3; i++) {
      clock.skip(300)
      await raises('other:8091:1')
    }
  }
  return { clock, open, raises, chatter }
}

test('the wait of a begin counts, for each repetition of the rollback, and only for Java 1.6', async (t) => {
  for (const [version, isMisread] of Object.entries({ '1.5.2': false, '1.6.1': true, '1.7.0': false })) {
    const { clock, open, raises, chatter } = await behindQueue(t, version)
    await chatter()
    t.false(await raises(await open()), 'in time')
    const patient = await open(60_000)
    await chatter()
    const late = await open()
    clock.skip(TIMEOUT_MS - QUEUE_MS - 100)
    t.deepEqual([await raises(late), await raises(late), await raises(patient)], [isMisread, isMisread, false], version)
    t.false(await raises(patient), 'repeated in time')
  }
})

test('a begin may be as old as the silence before it, or as an attempt to connect', async (t) => {
  const { clock, open, raises, chatter } = await behindQueue(t, '1.6.1', 0)
  t.true(await raises(await open()), 'just connected')
  await chatter()
  t.false(await raises(await open()), 'steady input')
  clock.skip(TIMEOUT_MS)
  const [first, second, patient] = [await open(), await open(), await open(60_000)]
  await chatter()
  t.deepEqual([await raises(first), await raises(second), await raises(patient)], [true, true, false])
})

test('the rollback of a transaction that began at another gateway may be late, however new its XID is', async (t) => {
  const { clock, raises } = await behindQueue(t, '1.6.1')
  t.true(await raises(`other:8091:${transactionId(0, Math.floor(clock.now()), 0)}`))
})
