// Transactions of Java servers behind gateways: one trace for each, whose spans all come from the gateways.

import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import { transactionIds } from '../../plugin/telemetry/trace-ids.ts'
import { traceIdOf } from '../../tc-core/base/trace-context.ts'
import { CountedNames } from '../../tc-core/telemetry/counted-names.ts'
import { SpanBuffer } from '../../tc-core/telemetry/span-buffer.ts'
import { Tracing, type TracingOptions } from '../../tc-core/telemetry/tracing.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { RETRY_ROLLBACK } from '../gateway/java/fake-server.ts'
import { type Client, World } from '../gateway/java/world.ts'
import { slowTest } from '../support/slow-test.ts'
import { Buyers, javaWithRow } from '../tc-core/load-control/buyers.ts'
import { complaints, edges, stories } from './judge.ts'
import type { ReceivedSpan, Values } from './receiver.ts'

const CLIENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const UNSAMPLED = CLIENT.replace(/01$/, '00')
const BEGIN = { type: 1, timeout: 60_000, transactionName: 'transfer' }

/** A world whose gateways are traced, with what they exported. Each gateway needs a tracing of its own, as in processes of their own. */
function traced(options: Omit<TracingOptions, 'provider'> = {}) {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor({ exporter })]
  const provider = new TracerProvider({ idGenerator: transactionIds, spanProcessors })
  const world = new World()
  const gateway = (urls: string) => {
    world.tracing = new Tracing({ provider, ids: transactionIds, ...options })
    return world.gateway(urls, undefined, { loadControl: 'buy' })
  }
  /** RMs are registered at the servers before their first request, which does not have to wait then. */
  const connect = async (options: Parameters<World['client']>[0]) => {
    const connected = await world.client({ resources: ['tcc'], ...options })
    await world.advance(50)
    return connected
  }
  const ms = ([seconds, nanos]: [number, number]) => seconds * 1000 + nanos / 1e6
  const spans = (): ReceivedSpan[] =>
    exporter.getFinishedSpans().map((span) => ({
      ...span.spanContext(),
      parentId: span.parentSpanContext?.spanId ?? '',
      name: span.name,
      kind: span.kind + 1,
      start: ms(span.startTime),
      end: ms(span.endTime),
      attributes: span.attributes as Values,
      events: span.events.map(({ name, time, attributes }) => ({
        name,
        at: ms(time),
        attributes: attributes as Values
      })),
      links: span.links.map(({ context }) => context),
      error: span.status.code === 2,
      from: 'gateway'
    }))
  const named = (name: string) => spans().filter((span) => span.name === name)
  return { world, gateway, connect, spans, named, wrong: () => complaints({ spans: spans(), delay: 0 }) }
}

const rollback = (client: Client, xid: string) => client.ask({ type: 9, xid, extraData: '' })

test('a transaction is one trace with all its requests, hops and calls, also if they pass through different gateways', async (t) => {
  const { world, gateway, connect, spans, named, wrong } = traced()
  const java = world.java()
  const [first, second] = [await gateway(`java:file://${java.address}`), await gateway(`java:file://${java.address}`)]
  const tm = await connect({ gateway: first, app: 'tm' })
  const rm = await connect({ gateway: second })
  const xids = []
  for (let i = 0; i < 20; i++) {
    const xid = await tm.begin()
    xids.push(xid)
    await rm.branch(xid)
    await world.settle(java.end(java.branches[i]!))
    await (i % 2 ? tm : rm).commit(xid)
  }
  t.deepEqual(wrong(), [])
  const told = stories({ spans: spans(), delay: 0 })
  t.deepEqual(
    told.map(({ xid, traceId }) => [xid, traceId]),
    xids.map((xid) => [xid, traceIdOf(xid)])
  )
  for (const story of told)
    t.deepEqual([...edges(story)].sort(), [
      ' > seata.transaction',
      'seata.TC/BranchRegister > seata.link',
      'seata.TC/GlobalBegin > seata.link',
      'seata.TC/GlobalCommit > seata.link',
      'seata.transaction > seata.RM/BranchCommit',
      'seata.transaction > seata.TC/BranchRegister',
      'seata.transaction > seata.TC/GlobalBegin',
      'seata.transaction > seata.TC/GlobalCommit'
    ])
  t.like(told[0]!.root!.attributes, {
    'seata.transaction.name': 'tx',
    'seata.application.id': 'tm',
    'seata.transaction.group': 'orders'
  })
  t.true(named('seata.link').every(({ attributes }) => attributes['seata.node'] === java.address))
  t.is(named('seata.RM/BranchCommit')[0]!.attributes['seata.node'], java.address)
  t.is(named('seata.TC/GlobalCommit')[0]!.attributes['seata.status'], 'Committed')
})

test('a rollback that was not sampled gets an outline for the console, which is not exported', async (t) => {
  const buffer = new SpanBuffer()
  const { world, gateway, connect, spans } = traced({ ratio: 0, buffer })
  const client = await connect({ gateway: await gateway(`java:file://${world.java().address}`), app: 'tm' })
  const xid = await client.begin()
  await rollback(client, xid)
  t.like(buffer.heads, [{ xid, name: 'tx', application: 'tm', status: 'Rollbacked', isOutline: true }])
  t.deepEqual(spans(), [])
})

for (const [what, options] of Object.entries({ all: {}, none: { provider: null } })) {
  test(`each transaction is counted once if ${what} are traced`, async (t) => {
    const names = new CountedNames()
    const { world, gateway, connect } = traced({ ...options, names })
    const client = await connect({ gateway: await gateway(`java:file://${world.java().address}`), app: 'tm' })
    for (let i = 0; i < 10; i++) {
      const xid = await client.begin()
      for (const _ of ['first', 'repeated']) await (i < 3 ? rollback(client, xid) : client.commit(xid))
    }
    t.like(names.families('java')[0]!.samples(), [
      { labels: { application: 'tm', name: 'tx', outcome: 'committed' }, value: 7 },
      { labels: { outcome: 'rolled-back' }, value: 3 }
    ])
  })
}

slowTest('the ratio decides by XID, equally at all gateways', async (t) => {
  for (const ratio of [0, 0.5, 1]) {
    const { world, gateway, connect, spans, wrong } = traced({ ratio })
    const java = world.java()
    const [first, second] = [await gateway(`java:file://${java.address}`), await gateway(`java:file://${java.address}`)]
    const tm = await connect({ gateway: first })
    const other = await connect({ gateway: second })
    const count = 100
    for (let i = 0; i < count; i++) await other.commit(await tm.begin())
    t.deepEqual(wrong(), [], `at ${ratio}`)
    const told = stories({ spans: spans(), delay: 0 })
    t.true(
      told.every((story) => story.spans.length === 5),
      'no transaction is traced by one gateway only'
    )
    t.true(Math.abs(told.length / count - ratio) < (ratio % 1 && 0.2) + 0.001, `${told.length} at ${ratio}`)
  }
})

test("a client's trace is continued, also by its later requests without a traceparent", async (t) => {
  const { world, gateway, connect, spans, named } = traced({ ratio: 0 })
  const java = world.java()
  const client = await connect({ gateway: await gateway(`java:file://${java.address}`) })
  client.traceparent = CLIENT
  const xid = await client.begin()
  const told = client.told
  client.traceparent = ''
  await client.branch(xid)
  await world.settle(java.end(java.branches[0]!))
  await client.commit(xid)
  t.is(spans().length, 8)
  for (const { traceId, name } of spans()) t.is(traceId, CLIENT.slice(3, 35), name)
  const ids = new Set([CLIENT.slice(36, 52), ...spans().map(({ spanId }) => spanId)])
  for (const { parentId, name } of spans()) t.true(ids.has(parentId), name)
  t.is(named('seata.transaction')[0]!.parentId, CLIENT.slice(36, 52))
  t.is(told, `${CLIENT.slice(0, 36)}${named('seata.TC/GlobalBegin')[0]!.spanId}-01`, 'the answer contains it')
})

test('a client that is not sampled is not traced, whatever the ratio', async (t) => {
  const { world, gateway, connect, spans } = traced()
  const java = world.java()
  const client = await connect({ gateway: await gateway(`java:file://${java.address}`) })
  client.traceparent = UNSAMPLED
  const xid = await client.begin()
  t.is(client.told, UNSAMPLED)
  client.traceparent = ''
  await client.commit(xid)
  t.deepEqual(spans(), [])
})

test('a lost leader: waiting and retries are in the trace, also those of a begin, whose XID comes later', async (t) => {
  const { world, gateway, connect, named, wrong } = traced()
  const servers = [world.java(), world.java()]
  const [old, next] = servers
  next!.leads = false
  const client = await connect({ gateway: await gateway(`java:raft://${servers.map(({ address }) => address)}`) })
  const xid = await client.begin()
  old!.machine.pause()
  const sent = [client.request(BEGIN), client.request({ type: 7, xid, extraData: '' })]
  await world.advance(100)
  old!.machine.kill()
  await world.advance(1_000)
  next!.leads = true
  const [begun] = await world.settle(Promise.all(sent))
  t.deepEqual(wrong(), [])
  for (const [name, of] of [
    ['seata.TC/GlobalBegin', begun!.xid],
    ['seata.TC/GlobalCommit', xid]
  ]) {
    const server = named(name).find(({ attributes }) => attributes['seata.xid'] === of)!
    const inner = [...named('seata.link'), ...named('seata.park')].filter(({ parentId }) => parentId === server.spanId)
    t.deepEqual(
      inner
        .sort((a, b) => a.start - b.start)
        .map((s) => [s.name, s.attributes['seata.node'], s.attributes['error.type']]),
      [
        ['seata.link', old!.address, 'lost'],
        ['seata.park', undefined, undefined],
        ['seata.link', next!.address, undefined]
      ],
      name
    )
    t.deepEqual(
      server.events.map((event) => event.name),
      ['seata.route', 'seata.retry', 'seata.leader.changed'],
      name
    )
  }
})

test('failures: a begin without a server, a rollback, and an RM that is gone', async (t) => {
  const { world, gateway, connect, named, spans, wrong } = traced()
  const java = world.java()
  const client = await connect({ gateway: await gateway(`java:file://${java.address}`) })
  const tm = await connect({ gateway: await gateway(`java:file://${java.address}`) })
  const xid = await client.begin()
  await client.branch(xid)
  client.status = null
  const end = java.end(java.branches[0]!, 'rollback')
  await world.until(() => client.calls.length === 1, 'the call')
  client.stream.destroy()
  await world.settle(end)
  t.is((await rollback(tm, xid)).globalStatus, GlobalStatus.Rollbacked)
  t.deepEqual(wrong(), [])
  const [call] = named('seata.RM/BranchRollback')
  t.like(call, { error: true, attributes: { 'error.type': 'no-answer' } })
  const [ended] = named('seata.TC/GlobalRollback')
  t.like(ended, { error: true, attributes: { 'error.type': 'rolled-back', 'seata.status': 'Rollbacked' } })
  java.machine.kill()
  await world.advance(100)
  const before = spans().length
  t.is((await tm.ask(BEGIN)).resultCode, 0)
  const [failed, ...inner] = spans().slice(before)
  t.like(failed, { name: 'seata.TC/GlobalBegin', parentId: '', error: true })
  t.true(inner.length > 0 && inner.every(({ parentId }) => parentId === failed!.spanId))
})

slowTest('a begin that has waited for its turn names the hot row', async (t) => {
  const { world, gateway, connect, named } = traced()
  const front = await gateway(`java:file://${javaWithRow(world).address}`)
  new Buyers(world, [await connect({ gateway: front, resources: ['db'] })])
  await world.until(() => named('seata.delay').length > 0, 'a wait')
  t.like(named('seata.delay')[0]!.attributes, { 'seata.delay.row': 'stock:7', 'seata.delay.limit': 1 })
})

test('a stuck rollback has its reason, and spans for few of its calls and status requests', async (t) => {
  const { world, gateway, connect, named } = traced()
  const java = world.java()
  const at = await gateway(`java:file://${java.address}`)
  const [tm, rm] = [await connect({ gateway: at, app: 'tm', resources: [] }), await connect({ gateway: at })]
  const xid = await tm.begin()
  await rm.branch(xid)
  rm.status = RETRY_ROLLBACK
  for (let i = 0; i < 20; i++) {
    await world.settle(java.end(java.branches[0]!, 'rollback'))
    await tm.ask({ type: 15, xid, extraData: '' })
  }
  await tm.ask({ type: 9, xid, extraData: 'reason=Declined' })
  t.deepEqual([named('seata.RM/BranchRollback').length, named('seata.TC/GlobalStatus').length], [6, 6])
  t.is(named('seata.TC/GlobalRollback')[0]!.attributes['seata.cause.reason'], 'Declined')
})
