// Commits and rollbacks during an outage: Seata's clients never repeat one that has failed.
import test, { type ExecutionContext } from 'ava'
import { UNATTENDED } from '../../../gateway/clients/wait-policy.ts'
import type { Limits } from '../../../tc-core/base/limits.ts'
import { DECISION_MS, OUTAGE_WAIT_MS, PARK_MS } from '../../../tc-core/link/failover-times.ts'
import { failedResult } from '../../../tc-core/wire/failed-result.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import { eventually } from '../../support/eventually.ts'
import { bodyOf, start } from '../fake-upstream.ts'

const xid = '10.1.1.1:8091:1'
const commit = { type: m.GlobalCommit.code, xid }
const rollback = { type: m.GlobalRollback.code, xid }

/** The outage has lasted so long that other requests fail at once. */
async function outage(t: ExecutionContext, limits: Partial<Limits> = {}, version?: string) {
  const { upstream, gateway, client, clock } = await start(t, limits)
  const c = await client(version)
  const executed: number[] = []
  upstream.on = (request) => {
    const type = request.bytes.readUInt16BE(request.start)
    executed.push(type)
    request.answer(bodyOf({ type: type + 1, resultCode: 1, globalStatus: GlobalStatus.Committed }))
  }
  const serve = (serving: boolean) => {
    upstream.serving = serving
    gateway.servingChanged(0)
  }
  /** The client stays connected meanwhile. */
  const pass = async (ms: number) => {
    clock.skip(ms - 50)
    for (const session of gateway.clients.sessions) session.receivedAt = clock.steady()
    await clock.advance(50)
  }
  const parked = (count: number) => eventually(() => gateway.parked === count)
  serve(true)
  serve(false)
  await pass(OUTAGE_WAIT_MS + 100)
  return { upstream, gateway, c, executed, serve, pass, parked }
}

test('decisions wait as long as their client does', async (t) => {
  const { c, serve, pass, parked } = await outage(t)
  for (const [id, message] of [commit, rollback, { type: m.GlobalReport.code, xid }].entries()) c.send(message, { id })
  await parked(3)
  await pass(DECISION_MS - 100)
  serve(true)
  for (const id of [0, 1, 2]) t.is((await c.answer(id)).message!.resultCode, 1)
})

test('a decision that the store of its leader has not confirmed is sent again', async (t) => {
  const { upstream, c, serve, pass, parked } = await outage(t)
  const { on } = upstream
  upstream.on = (request) =>
    request.answer(bodyOf({ ...failedResult(commit.type, 0, 'SEATA_STORE_UNAVAILABLE', ['why']) }))
  serve(true)
  c.send(commit, { id: 1 })
  await parked(1)
  upstream.on = on
  await pass(2 * PARK_MS)
  t.is((await c.answer(1)).message!.resultCode, 1)
  t.like(upstream.requests.at(-1), { isRetry: true, waited: 0 })
})

for (const end of ['is told that they have failed', 'is gone'])
  test(`a rollback goes on, and a commit does not, if the client ${end}`, async (t) => {
    const { gateway, c, executed, serve, pass, parked } = await outage(t)
    for (const [id, message] of [commit, rollback].entries()) c.send(message, { id })
    await parked(2)
    if (end === 'is gone') {
      c.destroy()
      await eventually(() => gateway.clients.connections === 0)
    } else {
      await pass(DECISION_MS + 100)
      for (const id of [0, 1]) t.regex((await c.answer(id)).message!.msg, /no leader/)
    }
    serve(true)
    t.deepEqual(executed, [rollback.type])
    t.true([...gateway.clients.sessions].every(({ inFlight }) => inFlight === 0))
  })

test('rollbacks that nobody waits for take half of the room, for an hour', async (t) => {
  const { gateway, c, pass, parked } = await outage(t, { maxParked: 4 })
  for (let id = 0; id < 4; id++) c.send({ ...rollback, xid: xid + id }, { id })
  await parked(4)
  t.regex((await c.request(commit, { id: 4 })).msg, /too many requests/)
  await pass(DECISION_MS + 100)
  t.is(gateway.parked, 2)
  await pass(UNATTENDED.patience!)
  t.is(gateway.parked, 0)
})

test('the retries of a rollback take the room of one, in each outage', async (t) => {
  const { gateway, c, executed, serve, pass, parked } = await outage(t)
  for (const outages of [1, 2]) {
    serve(false)
    for (const [id, end] of ['1', '1', '1', '2'].entries()) c.send({ ...rollback, xid: xid + end }, { id })
    await parked(4)
    await pass(DECISION_MS + 100)
    t.is(gateway.parked, 2)
    serve(true)
    t.is(executed.length, 2 * outages)
  }
})

test('Java before 1.7 gets a failed commit as a result that it cannot use, also in a merged request', async (t) => {
  const types = { '1.4.2': m.GlobalStatusResult, '1.6.1': m.GlobalStatusResult, '1.7.0': m.GlobalCommitResult }
  for (const [version, { code }] of Object.entries(types)) {
    const { c, pass, parked } = await outage(t, {}, version)
    c.send(commit, { id: 1 })
    c.send({ type: m.MergedWarp.code, messages: [commit], msgIds: [3] }, { id: 2 })
    await parked(2)
    await pass(DECISION_MS + 100)
    t.deepEqual(
      [(await c.answer(1)).message!.type, (await c.answer(2)).message!.messages[0].type],
      [code, code],
      version
    )
  }
})
