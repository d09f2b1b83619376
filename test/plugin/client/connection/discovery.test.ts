// Discovery follows the leader and the members of a cluster.
import test from 'ava'
import Fastify from 'fastify'
import { MAX_SERVERS } from '../../../../plugin/client/connection/discovery.ts'
import { parseAddress } from '../../../../tc-core/base/address.ts'
import { connectingInProcess } from '../../../../tc-core/base/in-process.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { declareResource, startClient } from '../../../support/node-client.ts'
import { silentServer } from '../../../support/ports.ts'
import { type ScriptedServer, startScripted } from '../scripted-server.ts'

/** Pauses are a hundredth as long. */
const runtime = connectingInProcess({
  ...systemRuntime,
  timer: (ms, then) => systemRuntime.timer(ms < 1_000 ? ms / 100 : ms, then)
})

async function startRegistry(t: TestContext, prefix = '') {
  const app = Fastify({ forceCloseConnections: true })
  t.teardown(() => app.close())
  let answer: object = {}
  let term = 0
  let changed = Promise.withResolvers<void>()
  const asked: string[] = []
  app.addContentTypeParser('*', { parseAs: 'string' }, (_, body, done) => done(null, body))
  app.get(`${prefix}/metadata/v1/cluster`, async ({ url }) => {
    asked.push(url)
    return { ...answer, term }
  })
  app.post(`${prefix}/metadata/v1/watch`, async ({ body }) => {
    asked.push(body as string)
    if (body === `blue=${term}`) await changed.promise
    return ''
  })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  /** Resolves when the client has read it. */
  const publish = (nodes: unknown) => {
    answer = { nodes }
    term++
    changed.resolve()
    changed = Promise.withResolvers()
    return () => eventually(() => asked.at(-1) === `blue=${term}`)
  }
  return { app, url: url + prefix, address: new URL(url).host, asked, publish }
}

const node = ({ address }: ScriptedServer, role: string, control?: string) => {
  return { role, transaction: parseAddress(address), control: control && parseAddress(control) }
}

test('requests go to the leader, resources to all members, and changes are followed', async (t) => {
  const [a, b, learner] = await Promise.all([0, 1, 2].map(() => startScripted(t, runtime)))
  const { url, publish, asked } = await startRegistry(t, '/seata')
  publish([node(a!, 'LEADER'), node(b!, 'FOLLOWER'), node(learner!, 'LEARNER')])
  // Like Java's newer servers, this one has no login.
  const registry = { raft: [await silentServer(t), `${url}/`], group: 'blue', username: 'me', password: 'mine' }
  const client = await startClient(t, undefined, { registry }, { runtime })
  declareResource(client, 'stock')
  await eventually(() => [a!, b!].every((server) => server.requests.length === 2))
  const begins = async () => {
    for (let i = 0; i < 4; i++) await client.api.transaction({}, () => {})
    return [a!, b!].map((server) => server.named('GlobalBegin').length)
  }
  t.deepEqual(await begins(), [4, 0])
  await publish([node(a!, 'FOLLOWER'), node(b!, 'LEADER')])()
  t.deepEqual(await begins(), [4, 4])
  await publish([node(a!, 'FOLLOWER')])()
  t.deepEqual(await begins(), [8, 4])
  t.is(asked[0], '/seata/metadata/v1/cluster?group=blue')
  t.deepEqual(learner!.peers, [])
})

test('an expired login is renewed in silence, but the refusal of a new one is reported', async (t) => {
  const app = Fastify({ forceCloseConnections: true })
  t.teardown(() => app.close())
  const nodes = [node(await startScripted(t, runtime), 'LEADER')]
  let [issued, valid, accepted] = ['first', 'first', '']
  app.addContentTypeParser('*', { parseAs: 'string' }, (_, body, done) => done(null, body))
  app.post('/api/v1/auth/login', async () => ({ code: 200, data: issued }))
  app.all('/metadata/v1/*', async ({ headers }, reply) =>
    headers.authorization === valid ? { nodes, term: (accepted = valid).length } : reply.code(401).send()
  )
  const registry = { raft: [await app.listen({ host: '127.0.0.1', port: 0 })], username: 'me', password: 'mine' }
  const { lines } = await startClient(t, undefined, { registry }, { runtime })
  const isBlamed = () => lines.some(({ fields }) => /registry.password/.test(fields?.reason))
  issued = valid = 'second'
  await eventually(() => accepted === 'second')
  t.false(isBlamed())
  valid = 'none'
  await eventually(isBlamed)
})

test('useless answers keep the known servers, and the other members are asked when the first one is gone', async (t) => {
  const [a, b] = await Promise.all([0, 1].map(() => startScripted(t, runtime)))
  const [first, second] = [await startRegistry(t), await startRegistry(t)]
  first.publish([node(a!, 'LEADER', second.address)])
  second.publish([null, 7, { transaction: { host: 'a/b', port: 1 } }, { transaction: { host: 'a', port: -1 } }])
  const { api, lines } = await startClient(
    t,
    undefined,
    { registry: { raft: [first.address], group: 'blue' } },
    { runtime }
  )
  await first.app.close()
  await eventually(() => lines.some(({ fields }) => /names no servers/.test(fields!.reason)))
  await api.transaction({}, () => {})
  t.is(a!.names.length, 2)

  // Only the first entries of a long list count.
  await second.publish([...Array(MAX_SERVERS).fill(node(b!, 'LEADER')), node(a!, 'FOLLOWER')])()
  b!.crash()
  const begin = api.transaction({}, () => {})
  await eventually(() => lines.some(({ fields }) => fields!.server === b!.address && fields!.reason))
  b!.isUp = true
  await begin
  t.deepEqual([a!.names.length, b!.names.length], [2, 2])
})

test('a begin that has waited at a lost server also waits for the connection to its successor', async (t) => {
  const [a, b] = await Promise.all([0, 1].map(() => startScripted(t, runtime)))
  const { url, publish } = await startRegistry(t)
  publish([node(a!, 'LEADER')])
  let now = 0
  const options = { registry: { raft: [url], group: 'blue' }, connectTimeout: undefined }
  const { api } = await startClient(t, undefined, options, { runtime: { ...runtime, steady: () => now } })
  a!.script.GlobalBegin = () => 'silence'
  const ordered = t.notThrowsAsync(api.transaction({}, () => {}))
  await eventually(() => a!.names.length === 1)
  now = 6_000
  b!.crash()
  await publish([node(b!, 'LEADER')])()
  a!.crash()
  await turns()
  b!.isUp = true
  await ordered
  t.deepEqual(b!.names, ['GlobalBegin', 'GlobalCommit'])
})
