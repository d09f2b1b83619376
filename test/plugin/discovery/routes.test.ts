// Seata's discovery over HTTP, as clients with `registry.type: raft` use it: the list of gateways, and waiting for changes.

import { connect } from 'node:net'
import { mock } from 'node:test'
import test from 'ava'
import Fastify from 'fastify'
import { DiscoveryGroups } from '../../../gateway/discovery/groups.ts'
import { Metadata } from '../../../gateway/discovery/metadata.ts'
import { discoveryRoutes } from '../../../plugin/discovery/routes.ts'
import { Shutdown } from '../../../plugin/system/shutdown.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { captures } from '../../golden/golden.ts'
import { startApp } from '../../support/app.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { addFeature } from '../../support/feature.ts'
import { recordingLog } from '../../support/log.ts'
import { stopwatch } from '../../support/measuring.ts'
import { silentServer } from '../../support/ports.ts'

const HERE = { name: 'g1', transaction: '10.1.1.1:8091', control: '10.1.1.1:7091' }
const THERE = { name: 'g2', transaction: '[fd00::2]:8091', control: '[fd00::2]:7091' }
const FORM = { 'content-type': 'application/x-www-form-urlencoded' }

async function start(t: TestContext, metadata = new Metadata(), served: readonly string[] = []) {
  const app = Fastify()
  const logger = recordingLog()
  const groups = new DiscoveryGroups({
    served,
    logger,
    clock: systemRuntime,
    transactionGroups: () => ['shop_tx_group']
  })
  addFeature(app, discoveryRoutes, { metadata, groups, shutdown: new Shutdown(logger) })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  t.teardown(() => {
    metadata.close()
    return app.close()
  })
  metadata.set([HERE, THERE])
  const gone = new AbortController()
  const watch = async (body: string, query = '') => {
    const started = performance.now()
    const signal = gone.signal
    const response = await fetch(`${url}/metadata/v1/watch${query}`, { method: 'POST', headers: FORM, body, signal })
    return { status: response.status, body: await response.text(), ms: performance.now() - started }
  }
  return { app, metadata, url, watch, logger, leave: () => gone.abort() }
}

async function ask(url: string, group = '') {
  const response = await fetch(`${url}/metadata/v1/cluster?group=${group}`)
  return (await response.json()) as { nodes: { transaction: { port: number }; role: string }[]; term: number }
}

/** The hosts that are named as leaders. */
const leaders = (nodes: readonly { transaction: { host: string }; role: string }[]) =>
  nodes.filter(({ role }) => role === 'LEADER').map(({ transaction }) => transaction.host)

test('the cluster has exactly the properties that every Java client can read, and the requested group', async (t) => {
  const { app, metadata } = await start(t)
  for (const [query, group] of [
    ['?group=default', 'default'],
    ['', 'default'],
    ['?group=', 'default'],
    ['?group=orders', 'orders']
  ]) {
    const response = await app.inject(`/metadata/v1/cluster${query}`)
    t.is(response.statusCode, 200)
    t.regex(String(response.headers['content-type']), /^application\/json/)
    t.is(response.headers['cache-control'], 'no-store')
    const of = (host: string, role: string) =>
      `{"control":{"host":"${host}","port":7091},"transaction":{"host":"${host}","port":8091},"group":"${group}","role":"${role}","metadata":{"external":[{"host":"${host}","controlPort":7091,"transactionPort":8091}]}}`
    const either = [
      `[${of('10.1.1.1', 'LEADER')},${of('fd00::2', 'FOLLOWER')}]`,
      `[${of('10.1.1.1', 'FOLLOWER')},${of('fd00::2', 'LEADER')}]`
    ]
    t.true(either.some((nodes) => response.body === `{"nodes":${nodes},"storeMode":"raft","term":${metadata.term}}`))
  }
})

test('a learner is listed as one, with the address of the leader, because it accepts no clients', async (t) => {
  const { app, metadata } = await start(t)
  const before = metadata.term
  metadata.set([HERE, THERE], 2)
  t.true(metadata.term > before, 'who watches hears of it')
  const { nodes } = (await app.inject('/metadata/v1/cluster')).json()
  t.deepEqual(nodes.map(({ role }: { role: string }) => role).sort(), ['FOLLOWER', 'LEADER', 'LEARNER', 'LEARNER'])
  const leader = nodes.find(({ role }: { role: string }) => role === 'LEADER')
  for (const learner of nodes.slice(2)) t.deepEqual(learner, { ...leader, role: 'LEARNER' })
})

test('every gateway names the same leader for a client, clients are spread, and only those of a lost gateway get another one', async (t) => {
  const names = ['g1', 'g2', 'g3']
  const place = (name: string) => ({ name, transaction: `${name}.example:8091`, control: `${name}.example:7091` })
  const named = async (places: readonly string[], client: string) => {
    const metadata = new Metadata()
    metadata.set(places.map(place))
    return leaders((metadata.cluster('default', client) as { nodes: never[] }).nodes)[0]!
  }
  const hits = new Map<string, number>()
  for (let i = 0; i < 300; i++) {
    const client = `10.0.${i >> 8}.${i & 255}`
    const leader = await named(names, client)
    t.is(await named(['g3', 'g1', 'g2'], client), leader)
    const without = await named(['g1', 'g2'], client)
    if (leader !== 'g3.example') t.is(without, leader)
    hits.set(leader, (hits.get(leader) ?? 0) + 1)
  }
  t.is(hits.size, 3)
  for (const [name, count] of hits) t.true(count > 60, `${name}: ${count}`)
})

test("requests that Seata's raft server was sent get the same answer, byte for byte or in structure", async (t) => {
  const { url, metadata } = await start(t)
  const probe = (name: string) => {
    const { frames } = captures().find((capture) => capture.name === `probes/${name}`)!
    const [asked, answered] = ['c2s', 's2c'].map((dir) => Buffer.from(frames.find((f) => f.dir === dir)!.hex!, 'hex'))
    return { asked: asked!, answered: read(answered!) }
  }
  const read = (bytes: Buffer) => {
    const [head = '', body] = bytes.toString().split('\r\n\r\n')
    const [, status, length] = /^HTTP\/1\.1 (\d+) .*\r\ncontent-length: (\d+)/is.exec(head)!
    return { status, empty: length === '0', body }
  }
  const here = (asked: Buffer) =>
    new Promise<ReturnType<typeof read>>((resolve, reject) => {
      const chunks: Buffer[] = []
      const socket = connect(Number(new URL(url).port), '127.0.0.1', () => socket.write(asked))
      socket.on('data', (chunk: Buffer) => chunks.push(chunk))
      socket.once('error', reject).once('end', () => resolve(read(Buffer.concat(chunks))))
    })

  const watch = probe('raft-watch')
  t.deepEqual(await here(watch.asked), watch.answered)

  const cluster = probe('raft-metadata')
  const [seatas, ours] = [cluster.answered.body!, (await here(cluster.asked)).body!].map((body) => JSON.parse(body))
  t.deepEqual(Object.keys(ours), Object.keys(seatas))
  t.is(ours.storeMode, seatas.storeMode)
  t.is(ours.term, metadata.term)
  for (const node of ours.nodes) {
    // The Java server also has `internal` and `version`. Clients before 2.1 know neither `internal` nor `version`.
    t.deepEqual(Object.keys(node), ['control', 'transaction', 'group', 'role', 'metadata'])
    t.true(Object.keys(node).every((key) => key in seatas.nodes[0]))
    t.deepEqual(Object.keys(node.control), Object.keys(seatas.nodes[0].control))
    t.is(node.group, seatas.nodes[0].group)
    t.true(seatas.nodes.some(({ role }: { role: string }) => role === node.role))
  }
})

test('a watch with an older term is answered at once, with 200 and no body', async (t) => {
  const { watch, metadata } = await start(t)
  for (const body of ['default=0', `default=${metadata.term - 1}`, 'default=', 'default=x', '']) {
    t.like(await watch(body), { status: 200, body: '' }, body)
  }
  t.is(metadata.watches, 0)
})

test('a watch with the current term waits, and is answered at a change', async (t) => {
  const { watch, metadata } = await start(t)
  const watching = [watch(`default=${metadata.term}`), watch(`default=${metadata.term + 5}&timeout=27000`)]
  await eventually(() => metadata.watches === 2)
  const before = metadata.term
  const within = stopwatch(t)
  metadata.set([HERE])
  for (const answer of await Promise.all(watching)) t.like(answer, { status: 200, body: '' })
  within(1000)
  t.true(metadata.term > before)
  t.is(metadata.watches, 0)
})

test('a watch without a change gets 304 after the time in the query or the form', async (t) => {
  const { watch, metadata } = await start(t)
  const known = `default=${metadata.term}`
  for (const [body, query] of [
    [known, '?timeout=150'],
    [`${known}&timeout=150`, '']
  ] as const) {
    const answer = await watch(body, query)
    t.like(answer, { status: 304, body: '' })
    t.true(answer.ms >= 145, `${answer.ms} ms`)
  }
  for (const none of ['0', '-7']) t.is((await watch(known, `?timeout=${none}`)).status, 304)
  t.is(metadata.watches, 0)
})

test('a watch lasts 28 s by default, and never longer', async (t) => {
  const times: number[] = []
  class Recorder extends Metadata {
    override watch(_known: number, ms: number, answer: (changed: boolean) => void) {
      times.push(ms)
      answer(false)
      return () => {}
    }
  }
  const { watch } = await start(t, new Recorder())
  for (const query of ['', '?timeout=', '?timeout=soon', '?timeout=60000', '?timeout=1&timeout=2', '?timeout=250']) {
    t.is((await watch('default=1', query)).status, 304)
  }
  t.deepEqual(times, [28_000, 28_000, 28_000, 28_000, 28_000, 250])
})

test('a group may have the same name as the timeout parameter', async (t) => {
  const { watch, metadata } = await start(t)
  const { term } = metadata
  t.is((await watch(`timeout=${term}`, '?timeout=50')).status, 304)
  t.is((await watch(`timeout=${term - 1}`)).status, 200)
  const watching = watch(`timeout=${term}`)
  await eventually(() => metadata.watches === 1)
  metadata.set([HERE])
  t.is((await watching).status, 200)
})

test('a watch for several groups: one older term is enough, and a change concerns all', async (t) => {
  const { watch, metadata } = await start(t)
  const { term } = metadata
  t.is((await watch(`a=${term}&b=${term - 1}&c=${term}`)).status, 200)
  t.is((await watch(`a=${term}`, `?b=${term - 1}`)).status, 200)
  t.is((await watch(`a=${term}&b=${term}`, '?timeout=50')).status, 304)
  const watching = watch(`a=${term}&b=${term}&c=${term}`)
  await eventually(() => metadata.watches === 1)
  metadata.set([HERE])
  t.is((await watching).status, 200)
})

test('every group is served by default, and the log names each once', async (t) => {
  const { app, logger } = await start(t)
  for (const query of ['', '?group=orders', '?group=ordres', '?group=orders']) {
    t.is((await app.inject(`/metadata/v1/cluster${query}`)).statusCode, 200)
  }
  t.deepEqual(
    logger.lines.map(({ fields }) => fields!.group),
    ['default', 'orders', 'ordres']
  )
  const groups = { groups: ['default', 'orders', 'ordres'], others: 'served', transactionGroups: ['shop_tx_group'] }
  t.deepEqual((await app.inject('/metadata/v1/groups')).json(), groups)
})

test('with a list, other groups are refused and named in the log, and default is always served', async (t) => {
  const { app, logger } = await start(t, new Metadata(), ['orders'])
  for (const query of ['', '?group=default', '?group=orders'])
    t.is((await app.inject(`/metadata/v1/cluster${query}`)).statusCode, 200, query)
  t.true(logger.lines.every(({ level }) => level === 'info'))
  for (let i = 0; i < 3; i++) {
    const response = await app.inject('/metadata/v1/cluster?group=ordres')
    t.is(response.statusCode, 404)
    t.deepEqual(response.json(), { error: 'there is no group ordres here, only default, orders' })
  }
  const warned = logger.lines.filter(({ level }) => level === 'warn')
  t.deepEqual(
    warned.map(({ fields }) => fields!.group),
    ['ordres'],
    'once, although the client repeats its request'
  )
  t.like((await app.inject('/metadata/v1/groups')).json(), { groups: ['default', 'orders'], others: 'refused' })
})

test('a watch for a refused group waits, because Java clients repeat it without a pause', async (t) => {
  const { watch, metadata } = await start(t, new Metadata(), ['orders'])
  t.like(await watch('ordres=0', '?timeout=150'), { status: 304 })
  t.is((await watch('ordres=0&orders=0')).status, 200, 'the right one counts')
  t.is((await watch(`ordres=0&orders=${metadata.term}`, '?timeout=50')).status, 304)
})

test('limit: a thousand names of groups are remembered, and long ones in part', (t) => {
  const logger = recordingLog()
  let now = 1
  const groups = new DiscoveryGroups({
    ...{ served: ['orders'], logger, clock: { steady: () => now } },
    transactionGroups: () => []
  })
  for (let i = 0; i < 1_100; i++) t.regex(groups.ask(`${'x'.repeat(50)}${i}`, '')!, /there is no group/)
  t.is(logger.lines.length, 1_000)
  t.true(groups.ask('y'.repeat(10_000), '')!.length < 200)
  now += 60_000
  groups.ask(`${'x'.repeat(50)}1`, '')
  groups.ask(`${'x'.repeat(50)}1`, '')
  t.is(logger.lines.length, 1_001, 'again after a minute')
})

test('a client that disconnects leaves no watch behind', async (t) => {
  const { watch, metadata, leave } = await start(t)
  const watching = Array.from({ length: 20 }, () => watch(`default=${metadata.term}`))
  await eventually(() => metadata.watches === 20, 'all clients waiting')
  leave()
  for (const { status } of await Promise.allSettled(watching)) t.is(status, 'rejected')
  await eventually(() => metadata.watches === 0)
})

test('limit: watches; one more gets 304 soon, and one above twice the limit at once', async (t) => {
  const { watch, metadata } = await start(t, new Metadata(3))
  const known = `default=${metadata.term}`
  const watching = Array.from({ length: 3 }, () => watch(known))
  await eventually(() => metadata.watches === 3)
  const arrived = mock.method(metadata, 'watch')
  const more = Array.from({ length: 3 }, () => watch(known))
  await eventually(() => arrived.mock.callCount() === 3)
  const within = stopwatch(t)
  const beyond = await watch(known)
  t.like(beyond, { status: 304, body: '' })
  within(900)
  for (const answer of await Promise.all(more)) {
    t.like(answer, { status: 304, body: '' })
    t.true(answer.ms > 900, `${answer.ms} ms: who asks again at once must not spin`)
  }
  t.is(metadata.watches, 3)
  t.is((await watch('default=0')).status, 200)
  metadata.set([HERE])
  for (const answer of await Promise.all(watching)) t.is(answer.status, 200)
})

test('close answers all watches, and later ones do not wait', async (t) => {
  const { watch, metadata } = await start(t)
  const watching = Array.from({ length: 5 }, () => watch(`default=${metadata.term}`))
  await eventually(() => metadata.watches === 5)
  metadata.close()
  for (const answer of await Promise.all(watching)) t.is(answer.status, 200)
  t.is((await watch(`default=${metadata.term}`)).status, 200)
  t.is(metadata.watches, 0)
})

test('a single process names itself with its own ports, and nothing before it can be reached', async (t) => {
  const { app, port } = await startApp(t)
  const early = await app.inject('/metadata/v1/cluster?group=default')
  t.is(early.statusCode, 503)
  t.deepEqual(early.json(), { error: 'this gateway is not ready yet' })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await eventually(async () => (await app.inject('/metadata/v1/cluster')).statusCode === 200)
  const place = (at: number) => ({ host: '127.0.0.1', port: at })
  const node = { control: place(Number(new URL(url).port)), transaction: place(port), group: 'default', role: 'LEADER' }
  const external = [{ host: '127.0.0.1', controlPort: node.control.port, transactionPort: node.transaction.port }]
  t.deepEqual((await ask(url)).nodes as unknown, [{ ...node, metadata: { external } }])
})

test('the transaction groups of connected clients are listed', async (t) => {
  const { app, client } = await startApp(t)
  const groups = async () => (await app.inject('/metadata/v1/groups')).json().transactionGroups
  t.deepEqual(await groups(), [])
  const shop = await client({ group: 'shop_tx_group' })
  await shop.registerTM()
  t.deepEqual(await groups(), ['shop_tx_group'])
  shop.close()
  await eventually(async () => (await groups()).length === 0)
})

test('a gateway names itself while no node can be reached', async (t) => {
  const { app, port } = await startApp(t, { nodes: await silentServer(t) })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await eventually(async () => (await app.inject('/metadata/v1/cluster')).statusCode === 200)
  t.deepEqual((await ask(url)).nodes.map(({ transaction, role }) => [transaction.port, role]) as unknown, [
    [port, 'LEADER']
  ])
})
