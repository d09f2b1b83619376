// Servers that stop, vanish or take no clients: only calls that were under way there may fail.
import test from 'ava'
import { MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { NO_CLIENTS } from '../../../../tc-core/wire/own-client.ts'
import { turns } from '../../../support/eventually.ts'
import { declareResource } from '../../../support/node-client.ts'
import { inTurn, scripted, scriptedServers } from '../scripted-server.ts'

const silence = () => 'silence' as const

test('a vanished server gets nothing new after a second, and its begins go to another one', async (t) => {
  const { api, servers, clock, client } = await scripted(t, {}, 2)
  const stock = declareResource(client, 'stock')
  await turns()
  const gone = Object.assign(servers[0]!, { answersPings: false })
  gone.script = { GlobalBegin: silence, BranchRegister: silence, RegisterTM: silence }
  const two = () => Promise.all([1, 2].map(() => api.transaction({}, () => stock.register())))
  const start = clock.steady()
  const early = two()
  await clock.advance(1_100)
  await clock.run(two())
  await clock.run(api.join(`${gone.address}:1`, () => stock.register()))
  await clock.run(early)
  t.deepEqual(gone.names, ['GlobalBegin'])
  t.true(clock.steady() - start < 6_000)
})

test('a slow server that answers pings is waited for', async (t) => {
  const { api, servers, clock } = await scripted(t, {}, 2)
  for (const server of servers) server.script.GlobalCommit = silence
  api.transaction({}, () => {}).catch(() => {})
  await clock.advance(10_000)
  t.deepEqual(
    servers.flatMap(({ names }) => names),
    ['GlobalBegin', 'GlobalCommit']
  )
})

test('after a goodbye, earlier requests still get their answers, and later ones take a new connection', async (t) => {
  const { api, server, clock, client } = await scripted(t)
  const stock = declareResource(client, 'stock')
  await turns()
  const old = server.rm
  let answer = () => {}
  server.script.BranchRegister = ({ type }, peer, id) => {
    if (peer !== old) return { branchId: 2n }
    answer = () => peer.send({ type: type + 1, resultCode: 1, branchId: 1n }, { messageType: MessageType.Response, id })
    peer.send(Buffer.alloc(0), { messageType: MessageType.Ping })
    return 'silence'
  }
  const register = () => api.join(`${server.address}:1`, () => stock.register())
  const first = register()
  await clock.until(() => old.pongs === 1)
  t.is(await clock.run(register()), 2n)
  answer()
  t.is(await first, 1n)
})

test('the start waits for a server that takes no clients yet', async (t) => {
  const { server, connect } = await scriptedServers(t)
  server.script.RegisterTM = inTurn({ identified: false, version: `refused: ${NO_CLIENTS}: why` }, {})
  await connect()
  t.is(server.named('RegisterTM').length, 2)
})
