// Connections: the start, the choice of a server, heartbeats, reconnects, limits, and what a server may send.
import test from 'ava'
import { MAX_UNSENT_BYTES } from '../../../../plugin/client/connection/connection.ts'
import { errorMessage } from '../../../../tc-core/base/errors.ts'
import { Compressor } from '../../../../tc-core/wire/compression/compress.ts'
import { MAX_FRAME_BYTES } from '../../../../tc-core/wire/frame.ts'
import { GlobalStatus, MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { turns } from '../../../support/eventually.ts'
import { longTest } from '../../../support/long-test.ts'
import { declareResource } from '../../../support/node-client.ts'
import { failed, NOT_LEADER, type Peer, scripted, scriptedServers } from '../scripted-server.ts'

const nothing = () => {}
const XID = '10.0.0.1:8091:7'
const BRANCH = { xid: XID, branchType: 1, resourceId: 'stock' }

test('the start waits for a server, and says why there is none', async (t) => {
  const { server, clock, connect } = await scriptedServers(t)
  server.isUp = false
  const message = new RegExp(`no coordinator can be reached \\(${server.address}: .*closed`)
  await t.throwsAsync(connect({ connectTimeout: 300 }), { code: 'SEATA_UNAVAILABLE', message })
  t.is(clock.timers, 0)

  const { api } = await connect({ failFast: false, connectTimeout: 300 })
  await t.throwsAsync(clock.run(api.transaction({}, nothing)), { code: 'SEATA_UNAVAILABLE', message })
  clock.timer(1_000, () => (server.isUp = true))
  await connect()
  await clock.advance(2_000)
  await api.transaction({}, nothing)
})

test('a refusal ends the start at once', async (t) => {
  const { server, clock, connect } = await scriptedServers(t)
  server.script.RegisterTM = () => ({ identified: false, version: 'no rule allows it' })
  const start = clock.steady()
  await t.throwsAsync(connect(), { code: 'SEATA_REFUSED', message: /refuses the TM: no rule allows it/ })
  t.true(clock.steady() - start < 100)
})

test('begins go to the servers in turn, and later requests to the server of their XID', async (t) => {
  const { api, servers, client } = await scripted(t, {}, 3)
  // It knows itself by another address than the client does.
  let id = 0
  servers[2]!.script.GlobalBegin = () => ({ xid: `tc-2:8091:${++id}` })
  const stock = declareResource(client, 'stock')
  await turns()
  for (let i = 0; i < 3; i++) await api.transaction({}, nothing)
  for (const server of servers) t.deepEqual(server.names, ['GlobalBegin', 'GlobalCommit'])
  for (let i = 0; i < 3; i++) await api.join(`${servers[1]!.address}:5`, () => stock.register())
  t.is(servers[1]!.named('BranchRegister').length, 3)
  await api.join('tc-2:8091:1', () => Promise.all([stock.register(), stock.register(), stock.register()]))
  t.is(servers[2]!.named('BranchRegister').length, 3)
  // An unknown address is not dialled.
  await api.join(XID, () => stock.register())
})

test('followers are passed over, and the next leader is found', async (t) => {
  const { api, servers, clock, client } = await scripted(t, {}, 3)
  const stock = declareResource(client, 'stock')
  const following = { GlobalBegin: () => NOT_LEADER, BranchRegister: () => NOT_LEADER, GlobalCommit: () => NOT_LEADER }
  servers[0]!.script = servers[1]!.script = following
  for (let i = 0; i < 10; i++) await clock.run(api.transaction({}, () => stock.register()))
  t.true(servers[0]!.names.length + servers[1]!.names.length <= 4)
  const work = async () => {
    servers[2]!.crash()
    clock.timer(2_000, () => (servers[0]!.script = {}))
  }
  await clock.run(api.transaction({}, work))
  t.is(servers[0]!.names.at(-1), 'GlobalCommit')
})

test('after a lost connection the client registers again, with all resources', async (t) => {
  const { api, server, clock, client } = await scripted(t, { applicationId: 'shop', transactionGroup: 'g' })
  t.is(server.peers.length, 1, 'no RM without resources')
  declareResource(client, 'a')
  await turns()
  declareResource(client, 'b')
  declareResource(client, 'c')
  await turns()
  server.crash()
  await clock.advance(20_000)
  server.isUp = true
  await clock.advance(2_000)
  t.deepEqual(
    server.named('RegisterRM').map(({ resourceIds }) => resourceIds),
    ['a', 'a,b,c', 'a,b,c']
  )
  t.like(server.named('RegisterTM')[1], { applicationId: 'shop', transactionServiceGroup: 'g' })
  await api.transaction({}, nothing)
  t.true(client.lines.filter(({ level }) => level === 'warn').length <= 4, 'each reason is logged once')
})

test('a ping every five seconds, and a silent server is given up', async (t) => {
  const { server, clock } = await scripted(t)
  const peer = server.peers[0]!
  await clock.advance(30_100)
  t.is(peer.pings, 6)
  server.answersPings = false
  await clock.advance(15_000)
  t.false(peer.isClosed)
  await clock.advance(6_000)
  t.true(peer.isClosed)
  t.is(server.peers.length, 2)
})

test('a registration of a branch is never sent twice, and its error says whether the branch may exist', async (t) => {
  const { server, clock, client } = await scripted(t, { requestTimeout: 500 })
  declareResource(client, 'stock')
  const cases = [
    ['silence', 'SEATA_NO_ANSWER'],
    ['hang up', 'SEATA_NO_ANSWER'],
    [failed('FailedStore'), 'SEATA_NO_ANSWER'],
    [failed('NotRaftLeader'), 'SEATA_NO_ANSWER'],
    [failed('BranchRegisterFailed'), 'SEATA_NO_ANSWER'],
    [failed('LockKeyConflict'), 'SEATA_LOCK_CONFLICT'],
    [failed('LockKeyConflictFailFast'), 'SEATA_LOCK_CONFLICT'],
    [failed('GlobalTransactionNotActive'), 'SEATA_TRANSACTION_ENDED'],
    // Java's server, when its database has failed: the INSERT may have lost only its answer.
    [
      failed('FailedToAddBranch', { msg: `TransactionException[Failed to store branch xid = ${XID} branchId = 8]` }),
      'SEATA_NO_ANSWER'
    ],
    [failed('FailedToAddBranch', { msg: errorMessage('SEATA_RM_BEHIND', 'shop', 'stock') }), 'SEATA_UNAVAILABLE'],
    [failed('FailedToAddBranch'), 'SEATA_REFUSED']
  ] as const
  for (const [answer, code] of cases) {
    server.script.BranchRegister = () => answer
    t.like(await t.throwsAsync(clock.run(client.resources.register(BRANCH))), { code, xid: XID })
  }
  t.is(server.names.length, cases.length)
})

test('maxRequests refuses new work, but no commit', async (t) => {
  const { api, server, clock } = await scripted(t, { maxRequests: 2, requestTimeout: 100, connectTimeout: 100 })
  const waiting: Promise<unknown>[] = []
  await api.transaction({}, async () => {
    server.script.GlobalBegin = () => 'silence'
    const begin = () => api.transaction({ propagation: 'requiresNew' }, nothing)
    waiting.push(
      t.throwsAsync(begin, { message: /did not answer/ }),
      t.throwsAsync(begin, { message: /did not answer/ })
    )
    await t.throwsAsync(begin, { code: 'SEATA_UNAVAILABLE', message: /maxRequests/ })
  })
  await clock.run(Promise.all(waiting))
  server.script = {}
  await api.transaction({}, nothing)
})

longTest('a request that fits into no frame is refused, and a server that does not read is given up', async (t) => {
  const { server, client } = await scripted(t)
  declareResource(client, 'stock')
  const register = (bytes: number) => client.resources.register({ ...BRANCH, applicationData: 'x'.repeat(bytes) })
  await t.throwsAsync(register(MAX_FRAME_BYTES), { code: 'SEATA_REFUSED', message: /cannot be sent/ })
  await register(1)
  server.rm.stream.pause()
  const refused = []
  for (let sent = 0; sent <= MAX_UNSENT_BYTES + 8e6; sent += 8e6) {
    refused.push(t.throwsAsync(register(8e6), { code: 'SEATA_NO_ANSWER', message: /does not read/ }))
    await turns(2)
  }
  await Promise.all(refused)
})

test('answers may be compressed or merged; useless ones are no success', async (t) => {
  const { api, server, clock } = await scripted(t)
  const committed = { type: 8, resultCode: 1, globalStatus: GlobalStatus.Committed }
  const messageType = MessageType.Response
  const commits = async (...sends: ((peer: Peer, id: number) => void)[]) => {
    server.requests.length = 0
    server.script.GlobalCommit = (_, peer, id) => {
      sends.shift()!(peer, id)
      return 'silence'
    }
    await clock.run(api.transaction({}, nothing))
    return server.named('GlobalCommit').length
  }
  for (const compressor of [Compressor.Gzip, Compressor.Zip, Compressor.Deflater, Compressor.Zstd])
    t.is(await commits((peer, id) => peer.send(committed, { messageType, id, compressor })), 1)
  t.is(await commits((peer, id) => peer.send({ type: 60, messages: [committed] }, { messageType, id })), 1)
  t.is(await commits((peer, id) => peer.send({ type: 121, messages: [committed], msgIds: [id] }, { messageType })), 1)
  const useless: Parameters<typeof commits> = [
    (peer, id) => peer.send({ ...committed, type: 10 }, { messageType, id }),
    (peer, id) => peer.send(committed, { messageType, id, codec: 22 }),
    (peer, id) => peer.send(Buffer.from([0, 8, 1]), { messageType, id }),
    (peer, id) => peer.send(Buffer.alloc(MAX_FRAME_BYTES + 1), { messageType, id, compressor: Compressor.Zstd }),
    (peer) => peer.stream.write(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')),
    (peer) => peer.stream.write(Buffer.from('dada017fffffff001001010000000001', 'hex'))
  ]
  t.is(await commits(...useless, (peer, id) => peer.send(committed, { messageType, id })), useless.length + 1)
})
