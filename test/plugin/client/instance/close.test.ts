// The orderly close of a client.
import test from 'ava'
import type { PhaseTwoResult } from '../../../../plugin/client/connection/resource.ts'
import { turns } from '../../../support/eventually.ts'
import { declareResource } from '../../../support/node-client.ts'
import { scripted } from '../scripted-server.ts'

const closed = { code: 'SEATA_CLIENT_CLOSED' }

test('it refuses new transactions, waits for running ones and for phase two, and leaves no timer', async (t) => {
  const { api, client, server, clock } = await scripted(t, { closeTimeout: 5_000 })
  const [work, handler] = [Promise.withResolvers<void>(), Promise.withResolvers<PhaseTwoResult>()]
  const stock = declareResource(client, 'stock', () => handler.promise)
  // Its begin is still under way.
  const running = api.transaction({}, () => work.promise.then(() => api.transaction({}, () => stock.register())))
  const closing = api.close()
  await t.throwsAsync(
    api.transaction({}, () => t.fail()),
    closed
  )
  await t.throwsAsync(
    api.join('a:1:2', () => t.fail()),
    closed
  )
  await turns()
  server.rm.send({ type: 3, xid: 'a:1:2', branchType: 1, resourceId: 'stock' }, { id: 1 })
  work.resolve()
  await running
  await turns()
  t.false(server.rm.isClosed)
  handler.resolve('done')
  await closing
  await turns()
  t.is(server.rm.answers.get(1)!.branchStatus, 5)
  t.true(server.peers.every(({ isClosed }) => isClosed))
  t.is(clock.timers, 0)
  t.is(api.close(), closing)
})

test('after closeTimeout, running work is rolled back, and a commit without an answer is unknown', async (t) => {
  const { api, server, clock } = await scripted(t, { closeTimeout: 300 })
  server.script.GlobalCommit = () => 'silence'
  const hanging = t.throwsAsync(api.transaction({}, () => new Promise(() => {})))
  const committing = t.throwsAsync(api.transaction({}, () => {}))
  await clock.run(api.close())
  t.like(await hanging, { code: 'SEATA_ROLLED_BACK', cause: closed })
  t.like(await committing, { code: 'SEATA_OUTCOME_UNKNOWN' })
  t.is(server.named('GlobalRollback').length, 1)
  t.is(clock.timers, 0)
})

test('a transaction whose begin is answered after closeTimeout is rolled back without running', async (t) => {
  const { api, server, clock } = await scripted(t, { closeTimeout: 300 })
  server.script.GlobalBegin = (_, peer, id) => {
    clock.timer(400, () => peer.send({ type: 2, resultCode: 1, xid: 'a:1:2' }, { messageType: 1, id }))
    return 'silence'
  }
  const late = t.throwsAsync(api.transaction({}, () => t.fail()))
  await clock.run(api.close())
  t.like(await late, { code: 'SEATA_ROLLED_BACK', cause: closed })
  t.deepEqual([server.names, clock.timers], [['GlobalBegin', 'GlobalRollback'], 0])
})
