// Several upstreams behind one gateway: each transaction group has its own, and each transaction stays where it began.
import test from 'ava'
import { World } from './world.ts'

async function setUp() {
  const world = new World()
  const orders = world.java()
  const others = world.java()
  const urls = `java:file://${orders.address}?groups=orders,a%2Cb+c java:file://${others.address}`
  return { world, orders, others, urls, gateway: await world.gateway(urls) }
}

test('transactions begin at the upstream of their group, also when they begin together', async (t) => {
  const { world, orders, others, gateway } = await setUp()
  const of = (group: string) => world.client({ gateway, group })
  const clients = [await of('orders'), await of('payments'), await of('a,b+c'), await of('')]
  const begin = async () => {
    const begins = clients.map((client) => client.request({ type: 1, timeout: 60_000, transactionName: 'tx' }))
    const begun = await world.settle(Promise.all(begins))
    return begun.map(({ xid }) => xid.slice(0, xid.lastIndexOf(':')))
  }
  const expected = [orders.address, others.address, orders.address, others.address]
  for (let i = 0; i < 3; i++) t.deepEqual(await begin(), expected)
})

test('an RM of one group takes part in transactions of another, and both servers know it', async (t) => {
  const { world, orders, others, gateway } = await setUp()
  const tm = await world.client({ gateway, group: 'orders' })
  const rm = await world.client({ gateway, group: 'payments', resources: ['tcc'] })
  const xid = await tm.begin()
  t.is((await rm.branch(xid)).resultCode, 1)
  t.is(orders.branches.length, 1)
  t.deepEqual(
    [orders, others].map((server) => server.connections.some(({ resources }) => resources.includes('tcc'))),
    [true, true]
  )
})

test('after a restart, the gateway finds out where transactions belong whose address it does not know', async (t) => {
  const { world, orders, others, gateway, urls } = await setUp()
  // As with a server that is reached by another address than its own.
  const own = '192.168.7.7:8091'
  for (const server of [orders, others])
    server.on.set(15, ({ xid }, id, from) =>
      from.answer(id, { type: 16, resultCode: 1, globalStatus: server === others && xid === `${own}:5` ? 1 : 15 })
    )
  const client = await world.client({ gateway, group: 'orders' })
  t.is((await client.commit(`${own}:5`)).globalStatus, 9)
  t.deepEqual([orders.count(7), others.count(7)], [0, 1])
  const queries = orders.count(15)
  await client.commit(`${own}:6`)
  t.deepEqual([orders.count(7), others.count(7), orders.count(15)], [0, 2, queries], 'now the address is known')
  // Nobody knows this one, so the server of its group answers.
  await client.commit('192.168.7.8:8091:1')
  t.is(orders.count(7), 1)

  const second = await world.gateway(urls)
  others.machine.kill()
  const late = await world.client({ gateway: second, group: 'orders' })
  const committed = late.request({ type: 7, xid: `${own}:5`, extraData: '' })
  await world.advance(2_000)
  t.true(orders.count(15) - queries < 10, 'the others are not asked again and again')
  const again = world.java(others.host)
  again.on.set(15, (_, id, from) => from.answer(id, { type: 16, resultCode: 1, globalStatus: 1 }))
  t.is((await world.settle(committed)).globalStatus, 9)
  t.is(again.count(7), 1)
})

test('the query for locks of a local transaction is answered by all upstreams: locked if one says so', async (t) => {
  const { world, orders, others, gateway } = await setUp()
  const rm = await world.client({ gateway, resources: ['jdbc:db'] })
  const ask = () =>
    rm.ask({ type: 21, xid: '', branchType: 0, resourceId: 'jdbc:db', lockKey: 't:1', applicationData: '' })
  t.true((await ask()).lockable)
  orders.on.set(21, (_, id, from) => from.answer(id, { type: 22, resultCode: 1, lockable: false }))
  t.false((await ask()).lockable)
  t.deepEqual([orders.count(21), others.count(21)], [2, 2])
  others.machine.kill()
  await world.advance(100)
  t.is((await ask()).resultCode, 0, 'nobody knows whether the other one has locked the row')
  t.is(orders.count(21), 2, 'and it is not asked again and again meanwhile')
})

test('servers whose XIDs have the same address, as in containers: each transaction stays where it began', async (t) => {
  const { world, orders, others, gateway } = await setUp()
  for (const [i, server] of [orders, others].entries()) {
    const xid = `172.17.0.2:8091:${i}`
    server.on.set(1, (_, id, from) => from.answer(id, { type: 2, resultCode: 1, xid }))
    const statusOf = (asked: string) => (asked === xid ? 1 : 15)
    server.on.set(15, (message, id, from) =>
      from.answer(id, { type: 16, resultCode: 1, globalStatus: statusOf(message.xid) })
    )
  }
  const clients = [await world.client({ gateway }), await world.client({ gateway, group: 'payments' })]
  const xids = [await clients[0]!.begin(), await clients[1]!.begin()]
  // An RM of the other group takes part.
  for (const [i, xid] of xids.entries()) t.is((await clients[1 - i]!.branch(xid)).resultCode, 1)
  for (const [i, xid] of xids.entries()) await clients[i]!.commit(xid)
  for (const [i, { requests }] of [orders, others].entries()) {
    const ends = requests.filter(({ type }) => type === 7 || type === 11)
    t.deepEqual(
      ends.map(({ xid }) => xid),
      [xids[i], xids[i]]
    )
  }
  t.is(orders.count(15), 0, 'the gateway remembers where they began')
})

test('an XID that is longer than those of any server is not searched for, and not remembered', async (t) => {
  const { world, orders, others, gateway } = await setUp()
  const client = await world.client({ gateway })
  await client.commit('x'.repeat(20_000))
  t.deepEqual([orders.count(7), orders.count(15), others.count(15)], [1, 0, 0])
})
