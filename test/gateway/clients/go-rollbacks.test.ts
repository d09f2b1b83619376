// seata-go gets no answer to a rollback that may stand for a late commit, and gets one to all others.
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus, MAY_BE_LATE, statusName } from '../../../tc-core/wire/messages/codes.ts'
import { asGo, isAnswered } from '../../client/go.ts'
import { grpcChannel } from '../../client/grpc.ts'
import { connect, startApp } from '../../support/app.ts'
import { begin, begun, bodyOf, start } from '../fake-upstream.ts'

const { Finished, Rollbacked, RollbackRetrying, TimeoutRollbacked, TimeoutRollbacking, UnKnown } = GlobalStatus

async function startGo(t: ExecutionContext, transport: string) {
  const { upstream, port, clock, logger } = await start(t)
  const go = asGo(transport === 'TCP' ? await connect(t, { port }) : grpcChannel(t, port).client())
  let globalStatus: number
  upstream.on = (request) => {
    const type = request.bytes.readUInt16BE(request.start)
    request.answer(
      type === begin.type ? begun(request.proposed) : bodyOf({ type: type + 1, resultCode: 1, globalStatus })
    )
  }
  const open = async (name = 'order') => (await go.begin(name, 5_000)).xid
  const hears = (xid: string, status: number = Rollbacked) => {
    globalStatus = status
    return isAnswered(go, 'rollback', xid)
  }
  return { upstream, clock, logger, open, hears }
}

for (const transport of ['TCP', 'gRPC'])
  test(`over ${transport}, a rollback gets no answer from 1.5 s before the timeout`, async (t) => {
    const { clock, open, hears } = await startGo(t, transport)
    const [inTime, byOperator, late, saga] = await Promise.all([open(), open(), open(), open('$Saga_order')])
    clock.skip(3_499)
    t.true(await hears(inTime))
    t.true(await hears(byOperator, TimeoutRollbacked))
    clock.skip(1)
    for (const status of [Rollbacked, Finished, TimeoutRollbacked]) t.false(await hears(late, status))
    t.true(await hears(inTime), 'repeated')
    t.true(await hears(saga))
  })

test('after a begin at another gateway, the leader is asked whether the rollback is late', async (t) => {
  const { upstream, hears } = await startGo(t, 'TCP')
  const xid = 'other:8091:7'
  for (const status of [Rollbacked, RollbackRetrying]) t.true(await hears(xid, status), statusName(status))
  for (const status of [TimeoutRollbacking, TimeoutRollbacked, UnKnown, Finished])
    t.false(await hears(xid, status), statusName(status))
  t.true(Buffer.from(upstream.requests[0]!.body, 'hex').includes(MAY_BE_LATE))
})

test('the log names the option that ends the silence, and speaks of no commit', async (t) => {
  const { logger, hears } = await startGo(t, 'TCP')
  await hears('other:8091:7', TimeoutRollbacked)
  const log = JSON.stringify(logger.lines)
  t.regex(log, /a rollback of seata-go.*answerGoRollbacks/)
  t.notRegex(log, /commit/)
})

for (const transport of ['TCP', 'gRPC'])
  test(`over ${transport}, answerGoRollbacks answers a late rollback, but no failed commit`, async (t) => {
    const { port } = await startApp(t, { answerGoRollbacks: true })
    const go = asGo(transport === 'TCP' ? await connect(t, { port }) : grpcChannel(t, port).client())
    const { xid } = await go.begin('order', 1)
    t.true(await isAnswered(go, 'rollback', xid))
    t.false(await isAnswered(go, 'commit', xid))
  })
