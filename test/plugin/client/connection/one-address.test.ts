// A failover behind a load balancer: for a while, the only address still leads to the lost server.
import test, { type ExecutionContext } from 'ava'
import type { ClientOptions } from '../../../../plugin/client/common/options.ts'
import { MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { turns } from '../../../support/eventually.ts'
import { declareResource } from '../../../support/node-client.ts'
import { failed, type ScriptedServer, scripted } from '../scripted-server.ts'

async function startShop(t: ExecutionContext, options: Partial<ClientOptions> = {}) {
  const { api, client, clock, server } = await scripted(t, { connectTimeout: undefined, ...options })
  const stock = declareResource(client, 'stock')
  await turns()
  const register = () => api.join('10.0.0.1:8091:7', () => stock.register())
  return { clock, server, register, order: () => api.transaction({}, () => stock.register()) }
}

const crash = (server: ScriptedServer) => server.crash()

test('begins and branches wait until the address leads to another server', async (t) => {
  const { clock, server, order, register } = await startShop(t)
  server.crash()
  await turns()
  clock.timer(12_000, () => (server.isUp = true))
  await clock.run(Promise.all([order(), register()]))
  t.is(server.named('BranchRegister').length, 2)
})

test('a begin outlasts a silent connection, and no branch is sent into one', async (t) => {
  const { clock, server, order, register } = await startShop(t)
  for (const { stream } of server.peers) stream.pause()
  const first = order()
  await clock.advance(6_000)
  await clock.run(Promise.all([first, register()]))
  t.is(server.named('BranchRegister').length, 2)
})

const LIMITS: Record<string, [seconds: number, happen: (server: ScriptedServer) => void, Partial<ClientOptions>?]> = {
  'no server comes': [30, crash],
  'connectTimeout is set': [5, crash, { connectTimeout: 5_000 }],
  'the server is overloaded': [5, (server) => (server.script.GlobalBegin = () => failed('FailedStore'))],
  'the address refuses connections': [5, (server) => server.refuseConnections()],
  'the server refuses the client': [
    5,
    (server) => {
      server.script.RegisterTM = () => ({ identified: false })
      for (const { stream } of server.peers) stream.destroy()
    }
  ]
}

for (const [when, [seconds, happen, options]] of Object.entries(LIMITS))
  test(`limit: a begin fails after ${seconds} s if ${when}`, async (t) => {
    const { clock, server, order } = await startShop(t, options)
    happen(server)
    const since = clock.steady()
    const failure = t.throwsAsync(order(), { code: 'SEATA_UNAVAILABLE' })
    t.is(await clock.run(failure.then(() => Math.round((clock.steady() - since) / 1_000))), seconds)
  })

test('limit: only maxRequests begins wait for a failover', async (t) => {
  const { clock, server, order } = await startShop(t, { maxRequests: 2 })
  server.crash()
  const waiting = Promise.all([order(), order()])
  await clock.advance(10_000)
  await t.throwsAsync(order(), { message: /maxRequests/ })
  server.isUp = true
  await clock.run(waiting)
})

test('a begin goes on waiting if a server that is cut off fails it late, and sends the client away', async (t) => {
  const { clock, server, order } = await startShop(t)
  server.script.GlobalBegin = ({ type }, peer, id) => {
    server.script = {}
    clock.timer(5_500, () => {
      peer.send({ type: type + 1, ...failed('FailedStore') }, { messageType: MessageType.Response, id })
      server.crash()
    })
    return 'silence'
  }
  clock.timer(12_000, () => (server.isUp = true))
  await clock.run(order())
  t.is(server.named('GlobalBegin').length, 2)
})
