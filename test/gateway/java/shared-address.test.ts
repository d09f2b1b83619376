// Upstreams whose XIDs have the same address, behind a gateway that has seen that address at only one of them.
import test from 'ava'
import { CountingNodes } from '../migration/upstream.ts'
import type { FakeServer } from './fake-server.ts'
import { World } from './world.ts'

const ADDRESS = '172.17.0.2:8091'

/** Like a real server, it knows only its own transactions. Their numbers follow `last`. */
function knowOwn(server: FakeServer, last: number): void {
  const live = new Set<string>()
  server.on.set(1, (_, id, from) => {
    live.add(`${ADDRESS}:${++last}`)
    from.answer(id, { type: 2, resultCode: 1, xid: `${ADDRESS}:${last}` })
  })
  server.on.set(7, ({ xid }, id, from) =>
    from.answer(id, { type: 8, resultCode: 1, globalStatus: live.delete(xid) ? 9 : 15 })
  )
  server.on.set(11, ({ xid }, id, from) =>
    from.answer(
      id,
      live.has(xid)
        ? { type: 12, resultCode: 1, branchId: 7n }
        : { type: 12, resultCode: 0, transactionExceptionCode: 10 }
    )
  )
  server.on.set(15, ({ xid }, id, from) =>
    from.answer(id, { type: 16, resultCode: 1, globalStatus: live.has(xid) ? 1 : 15 })
  )
  server.on.set(17, ({ globalStatus }, id, from) => from.answer(id, { type: 18, resultCode: 1, globalStatus }))
  server.on.set(21, ({ xid }, id, from) => from.answer(id, { type: 22, resultCode: 1, lockable: !live.has(xid) }))
}

/** A transaction at the second server, and a client of a gateway that has seen its address at the first one. */
async function setUp() {
  const world = new World()
  const [orders, payments] = [world.java(), world.java()]
  knowOwn(orders, 100)
  knowOwn(payments, 200)
  const urls = `java:file://${orders.address}?groups=orders java:file://${payments.address}`
  const xid = await (await world.client({ gateway: await world.gateway(urls), group: 'payments' })).begin()
  const gateway = await world.gateway(urls)
  const client = await world.client({ gateway, group: 'orders', resources: ['tcc'] })
  return { world, orders, payments, xid, client, own: await client.begin() }
}

const REQUESTS = {
  commit: [{ type: 7, extraData: '' }, { globalStatus: 9 }],
  status: [{ type: 15, extraData: '' }, { globalStatus: 1 }],
  registration: [{ type: 11, branchType: 1, resourceId: 'tcc', lockKey: '', applicationData: '' }, { branchId: 7n }],
  report: [{ type: 17, globalStatus: 9, extraData: '' }, { globalStatus: 9 }],
  'lock query': [
    { type: 21, branchType: 0, resourceId: 'db', lockKey: 't:1', applicationData: '' },
    { lockable: false }
  ]
} as const

for (const [name, [request, answer]] of Object.entries(REQUESTS)) {
  test(`a ${name} reaches the server that has the transaction`, async (t) => {
    const { payments, xid, client } = await setUp()
    t.like(await client.ask({ ...request, xid }), { resultCode: 1, ...answer })
    t.true(payments.count(request.type) > 0)
  })
}

test('Finished needs the word of every upstream, unless the transaction began through this gateway', async (t) => {
  const { world, orders, payments, xid, client, own } = await setUp()
  t.like(await client.commit(`${ADDRESS}:999`), { resultCode: 1, globalStatus: 15 })
  payments.machine.kill()
  await world.advance(100)
  const before = orders.count(7)
  t.is((await client.commit(xid)).resultCode, 0)
  t.is(orders.count(7), before + 1)
  await client.commit(own)
  t.like(await client.commit(own), { resultCode: 1, globalStatus: 15 })
})

test('an upstream that fails to say whether it has the transaction may have it', async (t) => {
  const { payments, xid, client } = await setUp()
  payments.on.set(15, (_, id, from) => from.answer(id, { type: 16, resultCode: 0, msg: 'the database is down' }))
  t.is((await client.commit(xid)).resultCode, 0)
})

test('the XIDs of a Java server may have the address that now leads to the gateways', async (t) => {
  const world = new World()
  const java = world.java()
  knowOwn(java, 100)
  const start = (host: string) => {
    const machine = world.machine(host)
    const unknown = { handle: ({ type }: { type: number }) => ({ type: type + 1, resultCode: 1, globalStatus: 15 }) }
    const nodes = new CountingNodes(machine, unknown as never, () => 1)
    return world.gateway(`java:file://${java.address}`, host, { nodes, ownPrefixes: () => [ADDRESS] }, machine)
  }
  const xid = await (await world.client({ gateway: await start('10.0.2.50') })).begin()
  const restarted = await world.client({ gateway: await start('10.0.2.51') })
  t.is((await restarted.commit(xid)).globalStatus, 9)
})
