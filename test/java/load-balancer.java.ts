// The load balancer of the examples, as Seata's real clients load it. The drill counts its failed calls.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { healthRoutes } from '../../plugin/telemetry/health.ts'
import { buildProgram, READY_BALANCER } from '../drill/java-programs.ts'
import { ALL_VERSIONS } from '../interop/rounds.ts'
import { eventually } from '../support/eventually.ts'
import { firstOrAll } from '../support/runs.ts'

const LONG_MS = 60_000

/** `seata` answers as Seata's server does from 2.5 on. */
async function httpServer(t: ExecutionContext, kind: 'ours' | 'seata') {
  const app = Fastify({ forceCloseConnections: true })
  const server = { port: 0, refusal: null as string | null, isLeaving: false, probes: 0, close: () => app.close() }
  app.addHook('onResponse', async () => void server.probes++)
  const health = {
    troubles: () => [],
    whyNoClients: () => server.refusal,
    isLeaving: () => server.isLeaving,
    detail: () => ({})
  }
  if (kind === 'ours') app.register(healthRoutes, { health })
  else app.get('/health', (_, reply) => reply.code(server.refusal ? 503 : 200).send('"ok"'))
  server.port = Number(new URL(await app.listen({ port: 0, host: '127.0.0.1' })).port)
  t.teardown(server.close)
  return server
}

async function serverWithoutHttp(t: ExecutionContext): Promise<AddressInfo> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  return server.address() as AddressInfo
}

type Servers = readonly { port: number }[]
const portsOf = (servers: Servers) => servers.map(({ port }) => port).sort((a, b) => a - b)

function startBalancer(t: ExecutionContext, args: readonly string[], forgetMs: number) {
  const times = [`-DreadyLoadBalance.timeoutMs=${LONG_MS}`, `-DreadyLoadBalance.forgetMs=${forgetMs}`]
  const java = spawn('java', [READY_BALANCER, ...times, ...args], { stdio: ['pipe', 'pipe', 'ignore'] })
  t.teardown(() => void java.kill())
  const lines = createInterface(java.stdout)[Symbol.asyncIterator]()
  return async (servers: Servers, xid = 'order'): Promise<{ chosen: number[]; watched: number }> => {
    java.stdin.write(`${xid} ${portsOf(servers).join(' ')}\n`)
    for (;;) {
      const { value, done } = await lines.next()
      if (done) throw new Error('the program has ended')
      if (value.startsWith('{')) return JSON.parse(value)
    }
  }
}

for (const version of firstOrAll(ALL_VERSIONS.toReversed()))
  test.serial(`Java ${version} avoids only our own servers, and only while another one is ready`, async (t) => {
    const args = (await buildProgram(t, version, 'Choices'))('file', '')
    const ask = startBalancer(t, args, LONG_MS)
    const [a, b, seata] = await Promise.all([httpServer(t, 'ours'), httpServer(t, 'ours'), httpServer(t, 'seata')])
    const chooses = (expected: Servers, xid?: string) =>
      eventually(async () => `${(await ask([a, b], xid)).chosen}` === `${portsOf(expected)}`, `${portsOf(expected)}`)
    const xidOfB = `127.0.0.1:${b.port}:1`

    b.refusal = 'it is cut off'
    t.deepEqual((await ask([a, b], xidOfB)).chosen, [a.port], 'the first call')
    a.refusal = 'it is cut off'
    await chooses([a, b])
    b.refusal = null
    await chooses([b])
    a.refusal = null
    await chooses([a, b])
    await chooses(version === '1.4.2' ? [a, b] : [b], xidOfB)
    a.isLeaving = true
    await chooses([b])
    a.isLeaving = false
    await b.close()
    await chooses([a], xidOfB)

    const mixed = [a, seata, await serverWithoutHttp(t)]
    t.deepEqual((await ask(mixed)).chosen, portsOf(mixed))
    seata.refusal = 'it is busy'
    await eventually(() => seata.probes >= 3)
    t.deepEqual((await ask(mixed)).chosen, portsOf(mixed))

    const forgetful = startBalancer(t, args, 500)
    await eventually(async () => (await forgetful(mixed)).watched === 3, 'a watch for each address')
    await eventually(async () => (await forgetful([a])).watched === 1, 'the end of the other watches')
  })
