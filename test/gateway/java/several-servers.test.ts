// Java servers that share their transactions: a Raft group, whose leader changes, and servers with one database.
import test from 'ava'
import { COMMITTED, RETRY, RETRY_ROLLBACK } from './fake-server.ts'
import { World } from './world.ts'

async function setUp(mode: 'raft' | 'db', count: number) {
  const world = new World()
  const servers = Array.from({ length: count }, () => world.java())
  const lead = (leader: number) => {
    for (const [i, server] of servers.entries()) server.leads = i === leader
  }
  if (mode === 'raft') lead(0)
  const gateway = await world.gateway(`java:${mode}://${servers.map(({ address }) => address)}`)
  const client = await world.client({ gateway, resources: ['tcc'] })
  return { world, servers, gateway, client, lead }
}

const begins = (servers: readonly { count(type: number): number }[]) => servers.map((server) => server.count(1))

test('raft: the leader gets all requests, and every member knows the RMs', async (t) => {
  const { world, servers, client, lead, gateway } = await setUp('raft', 3)
  const [first, second, third] = servers as [(typeof servers)[0], (typeof servers)[0], (typeof servers)[0]]
  const xid = await client.begin()
  await client.branch(xid)
  t.deepEqual(begins(servers), [1, 0, 0])
  lead(1)
  t.is((await client.commit(xid)).globalStatus, 9, 'the refusal of the former leader is no answer')
  t.is(second.count(7), 1)
  t.is(await world.settle(second.end(first.branches[0]!)), COMMITTED)
  t.deepEqual(third.of('shop')[0]?.resources, ['tcc'])
  t.deepEqual(
    gateway.upstreams.java[0]!.servers.map(({ leads }) => leads),
    [false, true, false]
  )
})

test('raft: requests wait while no member leads, and no connection of a client is lost', async (t) => {
  const { world, servers, client, lead } = await setUp('raft', 3)
  const xid = await client.begin()
  servers[0]!.machine.kill()
  lead(-1)
  const requests = [
    client.request({ type: 1, timeout: 60_000, transactionName: 'tx' }),
    client.request({ type: 7, xid, extraData: '' })
  ]
  await world.advance(3_000)
  lead(2)
  const from = world.time.now
  const answers = await world.settle(Promise.all(requests))
  t.deepEqual(
    answers.map(({ resultCode }) => resultCode),
    [1, 1]
  )
  t.true(world.time.now - from < 300)
  t.false(client.isClosed)
})

test('raft: when all members are back after a long outage, requests wait until one leads', async (t) => {
  const { world, servers, client } = await setUp('raft', 3)
  await client.begin()
  for (const { machine } of servers) machine.kill()
  await world.advance(20_000)
  const begin = { type: 1, timeout: 60_000, transactionName: 'tx' }
  const from = world.time.now
  t.is((await client.ask(begin)).resultCode, 0)
  t.true(world.time.now - from < 200, 'a request waits in the middle of an outage')
  const back = servers.map(({ host }) => world.java(host))
  for (const server of back) server.leads = false
  await world.advance(2_000)
  const request = client.request(begin)
  await world.advance(2_000)
  back[1]!.leads = true
  t.is((await world.settle(request)).resultCode, 1)
})

test('raft: what waits at a frozen leader is sent to the new one, and the old one does not get the lead back when it wakes up', async (t) => {
  const { world, servers, client, lead } = await setUp('raft', 3)
  const [old] = servers
  const xid = await client.begin()
  await client.branch(xid)
  old!.machine.pause()
  const committed = client.request({ type: 7, xid, extraData: '' })
  const branch = client.request({ type: 11, xid, branchType: 1, resourceId: 'tcc', lockKey: '', applicationData: '' })
  await world.advance(3_000)
  lead(1)
  t.is((await world.settle(committed)).resultCode, 1)
  t.is((await world.settle(branch)).resultCode, 0, 'the old leader may have registered the branch')
  // It does not know yet that it was replaced.
  old!.leads = true
  old!.machine.resume()
  await world.advance(10)
  t.is(await world.settle(old!.end(old!.branches[0]!, 'rollback')), RETRY_ROLLBACK, 'nor may it call RMs')
  const before = begins(servers)
  for (let i = 0; i < 20; i++) {
    await client.begin()
    await world.advance(50)
    if (i === 15) old!.leads = false
  }
  t.deepEqual(begins(servers), [before[0], before[1]! + 20, 0])
  t.is(client.calls.length, 0)
})

test('raft: a member that says that it leads, and refuses requests, fills neither the log nor that of the others', async (t) => {
  const { world, servers, gateway, lead } = await setUp('raft', 3)
  const [stuck, next] = servers
  // Seen with a member that was frozen several times.
  stuck!.on.set(1, (_, id, from) => from.answer(id, { type: 2, resultCode: 0, msg: '', transactionExceptionCode: 19 }))
  const client = await world.client({ gateway })
  const before = next!.queries
  for (let i = 0; i < 2; i++)
    t.is((await client.ask({ type: 1, timeout: 60_000, transactionName: 'tx' })).resultCode, 0)
  const lines = world.log.lines.filter(({ text }) => /leads/.test(text))
  t.true(lines.length <= 7, `${lines.length} lines in 26 s`)
  t.true(next!.queries - before <= 325, `${next!.queries - before} questions in 26 s`)
  lead(1)
  t.true((await client.begin()).startsWith(next!.address))
})

test('raft: a branch is not registered again if the leader was replaced while it registered it', async (t) => {
  const { servers, client, lead } = await setUp('raft', 3)
  const [old, next] = servers
  const xid = await client.begin()
  const msg = 'TransactionException[seata raft state machine exception: Is not leader.]'
  old!.on.set(11, (_, id, from) => {
    lead(1)
    from.answer(id, { type: 12, resultCode: 0, msg, transactionExceptionCode: 19 })
  })
  t.is((await client.branch(xid)).resultCode, 0)
  t.is(next!.count(11), 0, 'the new leader may know the branch already')
  t.is((await client.branch(xid)).resultCode, 1)
})

test('raft: a leader whose answers are late keeps the lead', async (t) => {
  const { world, servers, client } = await setUp('raft', 3)
  servers[0]!.machine.pause()
  await world.advance(2_500)
  servers[0]!.machine.resume()
  await world.advance(500)
  t.is((await client.ask({ type: 1, timeout: 60_000, transactionName: 'tx' })).resultCode, 1)
  t.false(world.log.lines.some(({ text }) => text.startsWith('no Java server leads')))
})

test('db: begins are spread, each transaction stays at its server, and another one takes over when it is gone', async (t) => {
  const { world, servers, client, gateway } = await setUp('db', 2)
  const xids = [await client.begin(), await client.begin(), await client.begin(), await client.begin()]
  t.deepEqual(begins(servers), [2, 2])
  for (const xid of xids) await client.branch(xid)
  for (const server of servers) t.true(server.branches.every(({ xid }) => xid.startsWith(server.address)))
  const [gone, left] = servers
  gone!.machine.kill()
  const from = world.time.now
  for (const xid of xids) t.is((await client.commit(xid)).globalStatus, 9)
  t.true(world.time.now - from < 100)
  t.is(left!.count(7), 4)
  t.is(await world.settle(left!.end(gone!.branches[0]!)), COMMITTED, 'it can also call the RM')
  t.true(gateway.upstreams.java[0]!.serves)
  t.deepEqual(gateway.upstreams.java[0]!.troubles, [])
  client.stream.destroy()
  await world.advance(10)
  t.is(await world.settle(left!.end(gone!.branches[0]!)), RETRY)
})

test('db: transactions no longer begin at a server that answers nothing', async (t) => {
  const { world, servers, client } = await setUp('db', 2)
  const [hangs, serves] = servers
  hangs!.on.set(1, () => {})
  const lost = [1, 2].map(() => client.request({ type: 1, timeout: 60_000, transactionName: 'tx' }))
  await world.advance(1_100)
  const from = world.time.now
  for (let i = 0; i < 10; i++) t.true((await client.begin()).startsWith(serves!.address))
  t.true(world.time.now - from < 1_000)
  hangs!.on.clear()
  await world.settle(Promise.all(lost))
  await client.begin()
  await client.begin()
  t.is(hangs!.count(1), 2, 'it gets transactions again')
})

test('db: a gateway that has just started knows whose transactions have the address of a server, also with IPv6', async (t) => {
  const world = new World()
  const servers = [world.java(), world.java('fd00::1')]
  const gateway = await world.gateway(`java:db://${servers[0]!.address},[fd00::1]:8091`)
  const client = await world.client({ gateway })
  for (let i = 0; i < 4; i++) await client.commit(`fd00::1:8091:${i}`)
  t.deepEqual(
    servers.map((server) => server.count(7)),
    [0, 4]
  )
})

test('raft: members that do not lead are only asked when the leader is silent, because each question fills their logs', async (t) => {
  const { world, servers, client } = await setUp('raft', 3)
  await client.begin()
  const before = servers.map(({ queries }) => queries)
  await world.advance(10_000)
  t.deepEqual(
    servers.slice(1).map(({ queries }) => queries),
    before.slice(1)
  )
  t.true(servers[0]!.queries - before[0]! <= 10)
  for (let i = 0; i < 50; i++) {
    await world.advance(100)
    await client.begin()
  }
  t.true(servers[0]!.queries - before[0]! <= 11, 'and the leader is not asked if it answers clients')
})
