// A gateway in front of one Java server: what passes through, and how clients share connections.
import test from 'ava'
import { COMMITTED, RETRY } from './fake-server.ts'
import { World } from './world.ts'

async function setUp() {
  const world = new World()
  const java = world.java()
  const gateway = await world.gateway(`java:file://${java.address}`)
  return { world, java, gateway }
}

test('a transaction with a branch passes through, and phase two reaches the client that registered the branch', async (t) => {
  const { world, java, gateway } = await setUp()
  const other = await world.client({ gateway, resources: ['tcc'] })
  const client = await world.client({ gateway, resources: ['tcc'] })
  const xid = await client.begin()
  t.is(xid, `${java.address}:1`, 'the XID is that of the server')
  t.is((await client.branch(xid)).branchId, 2n)
  t.is(await world.settle(java.end(java.branches[0]!)), COMMITTED)
  t.deepEqual([client.calls.length, other.calls.length], [1, 0])
  t.is((await client.commit(xid)).globalStatus, 9)
  t.deepEqual(java.applications, ['shop'], 'both clients share one connection')
})

test('the provider of a remote action gets the call that a server sends to its application', async (t) => {
  const { world, java, gateway } = await setUp()
  const provider = await world.client({ gateway, app: 'stock', resources: ['tcc'], version: '1.6.1' })
  const caller = await world.client({ gateway, resources: ['db'], version: '1.6.1' })
  await caller.branch(await caller.begin())
  t.is(await world.settle(java.end({ ...java.branches[0]!, applicationId: 'stock' })), COMMITTED)
  t.deepEqual([provider.calls.length, caller.calls.length], [1, 0])
})

test('each pair of application and transaction group has a connection, whatever characters are in the names', async (t) => {
  const { world, java, gateway } = await setUp()
  const names = ['shop', 'shop:10.0.0.1:8091', 'a,b', '"a"', 'ä b/c?d=e&f#g', '__proto__']
  const resource = 'jdbc:mysql://db:3306/shop?a=1&b=2#c|d'
  for (const app of names) {
    for (const group of names) {
      const client = await world.client({ gateway, app, group, resources: [resource] })
      const { branchId } = await client.branch(await client.begin(), resource)
      const branch = java.branches.find((one) => one.branchId === branchId)!
      t.is(await world.settle(java.end(branch)), COMMITTED)
      t.is(client.calls.length, 1)
    }
  }
  const pairs = new Set(java.connections.map(({ applicationId, group }) => JSON.stringify([applicationId, group])))
  t.is(pairs.size, names.length ** 2 + 1, 'and one for the gateway')
  t.is(java.connections.length, pairs.size)
})

test('an application with many requests gets up to four connections, and registers branches over the one with its resources', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  await client.begin()
  const sent = new Map<unknown, number>()
  java.on.set(1, (_message, _id, from) => void sent.set(from, (sent.get(from) ?? 0) + 1))
  const begin = () => void client.request({ type: 1, timeout: 60_000, transactionName: 'tx' })
  for (let i = 0; i < 8; i++) begin()
  await world.advance(100)
  t.is(java.of('shop').length, 1)
  for (let i = 0; i < 100; i++) {
    begin()
    await world.advance(50)
  }
  t.deepEqual(
    java.of('shop').map(({ resources }) => resources),
    [['tcc'], [], [], []]
  )
  t.deepEqual([...sent.values()], [27, 27, 27, 27])
  java.on.clear()
  java.on.set(11, (message, id, from) => {
    t.deepEqual(from.resources, ['tcc'])
    from.answer(id, java.resultOf(message, from))
  })
  for (let i = 0; i < 4; i++) await client.branch(await client.begin())
  t.is(java.branches.length, 4)
  client.stream.destroy()
  await world.advance(15_000)
  t.deepEqual(java.applications, [])
})

test('no request is sent before the server has accepted the registration', async (t) => {
  const { world, java, gateway } = await setUp()
  java.on.set(103, (message, id, from) => void java.machine.timer(300, () => java.register(message, id, from)))
  const client = await world.client({ gateway })
  t.is(await client.begin(), `${java.address}:1`)
  t.is(java.opened, 2)
})

test('a client that registers one resource after the other does not delay the others of its application', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway })
  await client.begin()
  java.on.set(103, (message, id, from) => void java.machine.timer(1_000, () => java.register(message, id, from)))
  const from = world.time.now
  for (let i = 0; i < 20; i++) {
    await world.client({ gateway, resources: [`resource ${i}`] })
    await client.begin()
  }
  t.true(world.time.now - from < 500, `20 transactions began in ${world.time.now - from} ms`)
  await world.advance(2_000)
  t.is(java.of('shop')[0]!.resources.length, 20)
})

test('a phase-two call is answered at once if the RM is gone, or leaves before it answers', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  client.status = null
  await client.branch(await client.begin())
  const [branch] = java.branches
  const from = world.time.now
  const silent = java.end(branch!)
  await world.until(() => client.calls.length === 1, 'the call')
  client.stream.destroy()
  t.is(await world.settle(silent), RETRY)
  t.is(await world.settle(java.end(branch!)), RETRY)
  t.true(world.time.now - from < 100)
})

test('when the last RM of a resource has left, the server finds the RMs of another gateway', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc', 'other'] })
  const tm = await world.client({ gateway })
  await client.branch(await tm.begin())
  const second = await world.gateway(`java:file://${java.address}`)
  const rm = await world.client({ gateway: second, resources: ['tcc'] })
  await world.advance(10)
  client.stream.destroy()
  await world.advance(10)
  const [branch] = java.branches
  t.is(await world.settle(java.end(branch!)), RETRY, 'the first gateway is still registered for the resource')
  await world.advance(5_000)
  t.is(await world.settle(java.end(branch!)), COMMITTED)
  t.is(rm.calls.length, 1)
  t.is(java.of('shop').length, 2)
  t.true((await tm.begin()).startsWith(java.address), 'and the TM of the first gateway is still served')
})

test('an RM that is slow keeps the connection over which it was called', async (t) => {
  const { world, java, gateway } = await setUp()
  const slow = await world.client({ gateway, resources: ['tcc'] })
  const other = await world.client({ gateway, resources: ['other'] })
  slow.status = null
  await slow.branch(await slow.begin())
  const answer = java.end(java.branches[0]!)
  await world.until(() => slow.calls.length === 1, 'the call')
  // The connection is replaced by one without this resource.
  other.stream.destroy()
  await world.advance(10_000)
  slow.reply(slow.calls[0]!, slow.lastId, COMMITTED)
  t.is(await world.settle(answer), COMMITTED)
  await world.advance(10_000)
  t.is(java.of('shop').length, 1)
})

test('a client that registers again under another name is called under that name, and nothing is left of the old one', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, app: 'before', resources: ['tcc'] })
  await client.branch(await client.begin())
  java.on.set(103, () => {})
  // This request is parked while the registration has no answer, and is sent after the client has changed its name.
  const late = await world.client({ gateway, app: 'late' })
  const begun = late.request({ type: 1, timeout: 60_000, transactionName: 'tx' })
  await world.advance(100)
  java.on.clear()
  await late.register({ app: 'after' })
  await client.register({ app: 'after' })
  await world.settle(begun)
  await world.advance(30_000)
  t.deepEqual(java.applications, ['after'])
  const xid = await client.begin()
  await client.branch(xid)
  t.is(await world.settle(java.end(java.branches.at(-1)!)), COMMITTED)
})

test('two connections with the same client id: the resources stay when the older one is closed', async (t) => {
  const { world, java, gateway } = await setUp()
  const names = { applicationId: 'shop', transactionServiceGroup: 'orders', clientId: 'shop:10.0.0.1:5000' }
  const [older, newer] = [1, 2].map(() => ({ ...names, version: 2_000_000 }))
  gateway.upstreams.rmServes(older!, ['tcc'])
  gateway.upstreams.rmServes(newer!, ['tcc'])
  gateway.upstreams.clientGone(older!)
  await world.advance(20_000)
  t.deepEqual(
    java.of('shop').map(({ resources }) => resources),
    [['tcc']]
  )
})

test('very many resources are registered in several messages', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = {
    applicationId: 'shop',
    transactionServiceGroup: 'orders',
    clientId: 'shop:10.0.0.1:5000',
    version: 0
  }
  const resources = Array.from({ length: 1_500 }, (_, i) => `${i}`.padStart(2_000, 'x'))
  gateway.upstreams.rmServes(client, resources)
  await world.until(() => java.of('shop')[0]?.resources.length === resources.length, 'all resources')
  t.true(java.registrations > 3)
})

test('nothing is left when the gateway stops: no connection and no timer', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  await client.begin()
  // The connection is just being replaced, and another application was just left by its last client.
  const other = await world.client({ gateway, resources: ['other'] })
  const last = await world.client({ gateway, app: 'last' })
  await last.begin()
  for (const one of [other, last]) one.stream.destroy()
  await world.advance(1_500)
  await world.settle(gateway.gateway.stop(0))
  gateway.upstreams.close()
  const from = world.time.now
  await world.time.run(() => world.time.now > from + 100_000)
  t.true(world.time.now < from + 2_000, `the last event was ${world.time.now - from} ms later`)
  t.is(java.connections.length, 0)
})
