// A Java server that restarts, refuses, keeps silent or sends garbage: every request gets an answer, and the gateway serves on.
import test from 'ava'
import { FIRST_JAVA_FRAGMENT } from '../../../gateway/migration/upstreams.ts'
import type { LinkRequest, Refusal } from '../../../tc-core/link/contract.ts'
import { longTest } from '../../support/long-test.ts'
import { COMMITTED } from './fake-server.ts'
import { World } from './world.ts'

async function setUp() {
  const world = new World()
  const java = world.java()
  const gateway = await world.gateway(`java:file://${java.address}`)
  return { world, java, gateway }
}

test('a killed server: begins and ends are repeated when it is back, and the branch that may exist is not registered twice', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  const xid = await client.begin()
  for (const type of [1, 7, 11]) java.on.set(type, () => {})
  const begun = client.request({ type: 1, timeout: 60_000, transactionName: 'tx' })
  const committed = client.request({ type: 7, xid, extraData: '' })
  const branch = client.request({ type: 11, xid, branchType: 1, resourceId: 'tcc', lockKey: '', applicationData: '' })
  await world.until(() => java.requests.length === 4, 'the requests')
  java.machine.kill()
  const answer = await world.settle(branch)
  t.is(answer.resultCode, 0)
  t.regex(answer.msg, /Branch register failed, the connection to the Seata server was lost/)
  await world.advance(1_000)
  t.false(gateway.upstreams.java[0]!.serves)
  const again = world.java(java.host)
  t.is((await world.settle(begun)).xid, `${again.address}:1`)
  t.is((await world.settle(committed)).globalStatus, 9)
  t.deepEqual([again.count(1), again.count(7), again.count(11)], [1, 1, 0])
  await world.until(() => again.of('shop')[0]?.resources.join() === 'tcc', 'the registration of the resource')
  t.false(client.isClosed)
})

test('a server that is away for long: requests fail clearly, and each change is logged once', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway })
  java.machine.kill()
  const from = world.time.now
  const answer = await client.ask({ type: 1, timeout: 60_000, transactionName: 'tx' })
  t.is(answer.resultCode, 0)
  t.regex(answer.msg, /no leader serves fragment java:file:\/\/10\.0\.1\.1:8091, try again later/)
  t.true(world.time.now - from < 14_000)
  t.regex(gateway.upstreams.java[0]!.troubles.join(), /^java:file:\/\/10\.0\.1\.1:8091: 10\.0\.1\.1:8091: /)
  await world.advance(60_000)
  const warnings = () => world.log.lines.filter(({ text }) => text === 'a Java server cannot be reached')
  t.is(warnings().length, 1)
  world.java(java.host)
  await world.advance(2_000)
  t.true((await client.begin()).startsWith(java.address))
  t.is(warnings().length, 1)
})

test('a server that was never there is logged too', async (t) => {
  const world = new World()
  const { upstreams } = await world.gateway('java:file://10.0.1.9:8091')
  await world.advance(5_000)
  t.deepEqual(
    world.log.lines.map(({ text }) => text),
    ['a Java server cannot be reached']
  )
  t.false(upstreams.java[0]!.serves)
})

test('an application that the server refuses: its requests fail, the reason is logged once, and others are served', async (t) => {
  const { world, java, gateway } = await setUp()
  java.refuses = (applicationId) => (applicationId === 'bad' ? 'who are you?' : undefined)
  const bad = await world.client({ gateway, app: 'bad', resources: ['tcc'] })
  const good = await world.client({ gateway, app: 'good' })
  const refused = bad.request({ type: 1, timeout: 60_000, transactionName: 'tx' })
  t.true((await good.begin()).startsWith(java.address))
  t.is((await world.settle(refused)).resultCode, 0)
  const before = java.opened
  await world.advance(20_000)
  t.true(java.opened - before <= 21, `${java.opened - before} attempts in 20 s`)
  const lines = world.log.lines.filter(({ level }) => level === 'warn')
  t.deepEqual(
    lines.map(({ fields }) => [fields!.applicationId, fields!.reason]),
    [['bad', 'it refuses the registration: who are you?']]
  )
  java.refuses = () => undefined
  await world.advance(2_000)
  t.true((await bad.begin()).startsWith(java.address))
})

test('an application that the server refuses after a restart: the reason is logged once', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway })
  await client.begin()
  java.machine.kill()
  await world.advance(10_000)
  world.java(java.host).refuses = (applicationId) => (applicationId === 'shop' ? 'who are you?' : undefined)
  await world.advance(20_000)
  const lines = world.log.lines.filter(({ text }) => text === 'a Java server does not accept an application')
  t.deepEqual(
    lines.map(({ fields }) => fields!.reason),
    ['it refuses the registration: who are you?']
  )
})

for (const [what, act] of [
  ['closes connections after the registration', (from: { stream: { destroy(): unknown } }) => from.stream.destroy()],
  [
    'sends garbage after the registration',
    (from: { stream: { write(bytes: Uint8Array): unknown } }) => from.stream.write(Buffer.from('HTTP/1.1 400 Bad'))
  ]
] as const) {
  test(`a server that ${what} is not asked all the time`, async (t) => {
    const { world, java, gateway } = await setUp()
    java.on.set(103, (message, id, from) => {
      java.register(message, id, from)
      java.machine.timer(1, () => act(from))
    })
    for (const { stream } of [...java.connections]) stream.destroy()
    const before = java.opened
    await world.advance(20_000)
    t.true(java.opened - before <= 25, `${java.opened - before} attempts in 20 s`)
    java.on.clear()
    await world.advance(2_000)
    const client = await world.client({ gateway })
    t.true((await client.begin()).startsWith(java.address))
  })
}

test('a server that never answers a registration is given up, and asked again', async (t) => {
  const { world, java, gateway } = await setUp()
  java.on.set(103, () => {})
  const client = await world.client({ gateway })
  const answer = await client.ask({ type: 1, timeout: 60_000, transactionName: 'tx' })
  t.is(answer.resultCode, 0)
  java.on.clear()
  await world.advance(8_000)
  t.true((await client.begin()).startsWith(java.address))
})

test('a server that no longer answers pings counts as gone, but a pause of the gateway is no silence of the server', async (t) => {
  const { world, java, gateway } = await setUp()
  const before = java.opened
  gateway.machine.pause()
  await world.advance(60_000)
  gateway.machine.resume()
  await world.advance(5_000)
  t.is(java.opened, before)
  java.machine.pause()
  await world.until(() => !gateway.upstreams.java[0]!.serves, 'the notice', 15_000)
  t.is(gateway.upstreams.java[0]!.servers[0]!.trouble, 'it does not answer')
})

test('requests that the server drops get an answer after a minute', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  const xid = await client.begin()
  for (const type of [1, 7, 11, 15]) java.on.set(type, () => {})
  const requests = [
    client.request({ type: 7, xid, extraData: '' }),
    client.request({ type: 1, timeout: 60_000, transactionName: 'tx' }),
    client.request({ type: 11, xid, branchType: 1, resourceId: 'tcc', lockKey: '', applicationData: '' }),
    client.request({ type: 15, xid, extraData: '' })
  ]
  const answers = await world.settle(Promise.all(requests))
  t.deepEqual(
    answers.map(({ resultCode }) => resultCode),
    [0, 0, 0, 0]
  )
  t.is(gateway.gateway.parked, 0)
})

test('an answer that cannot be read, or that has another type: the request gets another answer', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway })
  let sent = 0
  java.on.set(1, (message, id, from) => {
    sent++
    // The result of a status, as a server may send it to another gateway at the same address.
    if (sent === 1) from.answer(id, { type: 16, resultCode: 1, globalStatus: 1 })
    if (sent === 1) from.answer(id, java.resultOf(message, from))
    // A result that ends after its type.
    if (sent === 2) from.stream.write(Buffer.from(`dada0100000012001001010000${hex(id)}0002`, 'hex'))
    if (sent === 3) from.answer(id, java.resultOf(message, from))
  })
  t.is(await client.begin(), `${java.address}:1`)
  t.is(await client.begin(), `${java.address}:2`)
  t.is(sent, 3)
})

const hex = (id: number) => id.toString(16).padStart(8, '0').slice(-8)

test('a server whose calls are in a serializer that only Java can read', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  await client.begin()
  const call = { type: 3, xid: 'x', branchId: 1n, branchType: 1, resourceId: 'tcc', applicationData: '' }
  for (let i = 0; i < 8; i++) {
    java.of('shop')[0]?.send(0, 7, call, 22)
    await world.advance(1_500)
  }
  t.true(
    world.log.lines.some(({ fields }) => /uses the serializer hessian, but only seata/.test(fields?.reason)),
    'it is logged'
  )
  t.true((await client.begin()).startsWith(java.address))
})

test('what the server sends and nobody expects is ignored', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  const xid = await client.begin()
  await client.branch(xid)
  const { opened } = java
  for (const from of java.connections) {
    from.answer(77, { type: 8, resultCode: 1, globalStatus: 9 })
    // UndoLogDelete is the gateway's own business.
    from.send(2, 78, { type: 111, branchType: 0, resourceId: 'tcc', saveDays: 7 })
    from.send(0, 79, { type: 101, version: '', applicationId: '', transactionServiceGroup: '', extraData: '' })
    from.send(1, 80)
  }
  await world.advance(3_000)
  t.is(client.calls.length, 0)
  t.is(await world.settle(java.end(java.branches[0]!)), COMMITTED)
  t.is(java.opened, opened)
})

test('an RM that answers a call of a former gateway: the server does not hear of it', async (t) => {
  const { world, java, gateway } = await setUp()
  const client = await world.client({ gateway, resources: ['tcc'] })
  const xid = await client.begin()
  const { branchId } = await client.branch(xid)
  client.answer(0x4000_0007, { type: 4, resultCode: 1, xid, branchId, branchStatus: COMMITTED })
  await world.advance(1_000)
  // A Java server would take the empty data of the report for the branch's, which a TCC branch needs in phase two.
  t.is(java.count(13), 0)
})

longTest('the limits of requests and applications', async (t) => {
  const { world, java, gateway } = await setUp()
  for (const type of [15, 1]) java.on.set(type, () => {})
  const refused: Refusal[] = []
  const ask = (applicationId: string) =>
    gateway.upstreams.request({
      client: { applicationId, transactionServiceGroup: 'orders', clientId: `${applicationId}:10.0.0.1:1`, version: 0 },
      fragment: FIRST_JAVA_FRAGMENT,
      dialect: { version: 1, shortMsg: false },
      bytes: Buffer.from('000f0001780000', 'hex'),
      start: 0,
      end: 7,
      keep() {},
      refuse: (reason: Refusal) => void refused.push(reason)
    } as unknown as LinkRequest)
  ask('shop')
  await world.advance(100)
  t.deepEqual(refused.splice(0), ['unavailable'], 'the application is being registered')
  for (let i = 0; i < 100_000; i++) ask('shop')
  t.deepEqual(refused, [])
  ask('shop')
  t.deepEqual(refused.splice(0), ['unavailable'])
  t.true(gateway.upstreams.java[0]!.serves)
  for (let i = 0; i < 1_100; i++) ask(`app${i}`)
  await world.advance(1_000)
  t.is(new Set(java.applications).size, 1_000)
  const told = world.log.lines.filter(({ fields }) => /registered 1000 pairs/.test(fields?.reason))
  t.is(told.length, 1, 'the log says it once')
})

test('an upstream that is a gateway itself, as after a change of DNS: no request goes round in a circle', async (t) => {
  const world = new World()
  const gateway = await world.gateway('java:file://10.0.2.9:8091', '10.0.2.9')
  const client = await world.client({ gateway })
  t.is((await client.ask({ type: 1, timeout: 60_000, transactionName: 'tx' })).resultCode, 0)
  t.regex(gateway.upstreams.java[0]!.troubles.join(), /refuses the registration: .*this is a gateway/)
})
