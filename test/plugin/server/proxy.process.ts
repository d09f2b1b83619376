// Requests to outside services go through the proxy that Node.js was told to use. Those within the cluster do not.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createPlainServer, type Server } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { connect, NodeProgram, ServerProcess } from '../../support/processes.ts'
import { Receiver } from '../../tracing/receiver.ts'
import { startJava } from '../backend/java-server.ts'
import { accessFile } from '../security/access-files.ts'
import { createCertificate } from '../security/tls/certificates.ts'
import { ForwardProxy } from './forward-proxy.ts'

const START = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:']

async function listen(t: ExecutionContext, server: Server, status = 200, answer = '') {
  const paths: string[] = []
  server.on('request', (request, response) => {
    paths.push(request.url!)
    request.resume().on('end', () => response.writeHead(status).end(answer))
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { port: (server.address() as AddressInfo).port, paths }
}

/** A server with TLS that accepts every request. `ca` is the file of its authority. */
async function secureService(t: ExecutionContext) {
  const authority = createCertificate({ name: 'authority', names: [] })
  const ca = join(temporaryDirectory(t), 'ca.pem')
  writeFileSync(ca, authority.cert)
  const { cert, key } = createCertificate({ by: authority })
  const { port, paths } = await listen(t, createServer({ cert, key }))
  return { port, paths, ca, url: `https://127.0.0.1:${port}` }
}

async function testAlert(t: ExecutionContext, url: string, env: NodeJS.ProcessEnv) {
  const command = new ServerProcess(t, ['test-alert', '--alert-url', url], env)
  const { code } = await command.exited
  return { code, text: command.stdout + command.stderr }
}

test('alerts use the proxy only if Node.js is told to, and not for hosts in NO_PROXY', async (t) => {
  const [proxy, { url, port, ca }] = [await ForwardProxy.start(t), await secureService(t)]
  const cases: [NodeJS.ProcessEnv, number[]][] = [
    [{}, [port]],
    [{ NODE_USE_ENV_PROXY: undefined, NODE_OPTIONS: '--use-env-proxy' }, [port]],
    [{ NODE_USE_ENV_PROXY: undefined }, []],
    [{ NO_PROXY: 'example.com 127.0.0.1' }, []]
  ]
  for (const [env, ports] of cases) {
    proxy.ports.clear()
    const { code, text } = await testAlert(t, url, { ...proxy.env, NODE_EXTRA_CA_CERTS: ca, ...env })
    t.is(code, 0, text)
    t.deepEqual([...proxy.ports], ports, JSON.stringify(env))
  }
})

test('a name in NO_PROXY includes its subdomains', async (t) => {
  const proxy = await ForwardProxy.start(t)
  const { port } = await listen(t, createPlainServer())
  const url = `http://alerts.localhost:${port}`
  // Not every system resolves this name by itself.
  const resolver = `import dns from 'node:dns'; const { lookup } = dns; dns.lookup = (_, ...rest) => lookup('127.0.0.1', ...rest)`
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(resolver)}`
  t.is((await testAlert(t, url, { ...proxy.env, NO_PROXY: 'localhost', NODE_OPTIONS })).code, 0)
  t.is(proxy.ports.size, 0)
  t.is((await testAlert(t, url, proxy.env)).code, 0)
  t.deepEqual([...proxy.ports], [port])
})

test('a proxy that refuses or stays silent is reported, without its login', async (t) => {
  const [proxy, { url }] = [await ForwardProxy.start(t), await secureService(t)]
  proxy.tunnels = 'refuse'
  const { text } = await testAlert(t, url, proxy.env)
  t.regex(text, /tunnel.*403 Forbidden/)
  t.false(text.includes('Qm7proxy'))
  proxy.tunnels = 'ignore'
  t.regex((await testAlert(t, url, proxy.env)).text, /no answer within 5000 ms; it was sent through the proxy 127/)
  const { port } = await listen(t, createPlainServer())
  const HTTP_PROXY = proxy.url.replace('Qm7proxy', 'wrong')
  const plain = await testAlert(t, `http://127.0.0.1:${port}`, { ...proxy.env, HTTP_PROXY })
  t.regex(plain.text, /HTTP 407; it was sent through the proxy 127\.0\.0\.1:\d+\n/)
})

test('registries and the provider of OpenID Connect are reached through it', async (t) => {
  const proxy = await ForwardProxy.start(t)
  const [registry, provider] = [await listen(t, createPlainServer()), await secureService(t)]
  const access = accessFile(t, { oidc: { issuer: provider.url, clientId: 'seata', roles: {} } })
  const args = [...START, '--access', access, '--registry', `consul://127.0.0.1:${registry.port}`]
  const server = new ServerProcess(t, args, { ...proxy.env, NODE_EXTRA_CA_CERTS: provider.ca })
  const base = `http://127.0.0.1:${(await server.ready()).httpPort}`
  const headers = { 'content-type': 'application/json' }
  await fetch(`${base}/api/v1/auth/oidc`, { method: 'POST', headers, body: JSON.stringify({ base }) })
  await eventually(() => registry.paths.length > 0, 'the registration')
  t.deepEqual(provider.paths, ['/.well-known/openid-configuration'])
  t.deepEqual(proxy.ports, new Set([registry.port, provider.port]))
})

test('the console of a Java server is reached through it, and a refusal of the proxy is named', async (t) => {
  const proxy = await ForwardProxy.start(t)
  const upstream = await startJava(t)
  const program = `
    import { ConsoleClient } from './gateway/java/console-client.ts'
    import { parseJavaUrl } from './gateway/java/java-url.ts'
    const client = new ConsoleClient({ url: parseJavaUrl('${upstream}'), servers: [{ up: true }], version: 0 })
    console.log(await client.sessions({}, 1, 1).then(({ total }) => total, ({ message }) => message))`
  const ask = async (env = {}) => {
    const child = new NodeProgram(t, ['--input-type=module', '-e', program], { ...proxy.env, ...env })
    await child.exited
    return child.stdout
  }
  t.is(await ask(), '0\n')
  t.is(proxy.ports.size, 1)
  const HTTP_PROXY = proxy.url.replace('me:', 'stranger:')
  t.regex(await ask({ HTTP_PROXY }), /Proxy Authentication Required \(407\)/)
  t.is(await ask({ HTTP_PROXY, NO_PROXY: '127.0.0.0/8' }), '0\n')
})

test('a network in NO_PROXY counts for all requests', async (t) => {
  const proxy = await ForwardProxy.start(t)
  const [registry, collector, provider] = [
    await listen(t, createPlainServer()),
    await listen(t, createPlainServer()),
    await secureService(t)
  ]
  const access = accessFile(t, { oidc: { issuer: provider.url, clientId: 'seata', roles: {} } })
  const env = { ...proxy.env, NO_PROXY: '.svc,127.0.0.0/8', NODE_EXTRA_CA_CERTS: provider.ca }
  const otel = { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.port}` }
  const args = ['--access', access, '--registry', `consul://127.0.0.1:${registry.port}`]
  const server = await traceOne(t, { ...env, ...otel }, args)
  const base = `http://127.0.0.1:${(await server.ready()).httpPort}`
  const headers = { 'content-type': 'application/json' }
  await fetch(`${base}/api/v1/auth/oidc`, { method: 'POST', headers, body: JSON.stringify({ base }) })
  await eventually(() => [registry, collector, provider].every(({ paths }) => paths.length > 0), 'the requests')
  t.deepEqual([...proxy.ports], [])
})

test('spans avoid the proxy unless Node.js is told to use it', async (t) => {
  const [proxy, collector] = [await ForwardProxy.start(t), await listen(t, createPlainServer())]
  const otel = { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.port}` }
  await traceOne(t, { ...proxy.env, NODE_USE_ENV_PROXY: undefined, ...otel })
  await eventually(() => collector.paths.length > 0, 'the spans')
  t.deepEqual([...proxy.ports], [])
})

async function traceOne(t: ExecutionContext, env: NodeJS.ProcessEnv, args: string[] = []): Promise<ServerProcess> {
  const server = new ServerProcess(t, [...START, ...args], { OTEL_BSP_SCHEDULE_DELAY: '10', ...env })
  const tm = await connect(t, { port: (await server.ready()).port })
  await tm.registerTM()
  await tm.commit((await tm.begin()).xid!)
  return server
}

for (const [status, answer] of [
  [403, { message: 'quota used up' }],
  [200, { partialSuccess: { rejectedSpans: 1, errorMessage: 'quota used up' } }]
] as const)
  test(`the log has the reason of a collector that refuses spans with HTTP ${status}`, async (t) => {
    const { port } = await listen(t, createPlainServer(), status, JSON.stringify(answer))
    const server = await traceOne(t, {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json'
    })
    await eventually(() => server.stderr.includes('OpenTelemetry: '), 'the warning')
    t.regex(server.stderr, /OpenTelemetry: .*quota used up/)
  })

test('traces go through it over HTTPS, with the authority from their own variable', async (t) => {
  const [proxy, { url, port, ca, paths }] = [await ForwardProxy.start(t), await secureService(t)]
  await traceOne(t, { ...proxy.env, OTEL_EXPORTER_OTLP_ENDPOINT: url, OTEL_EXPORTER_OTLP_CERTIFICATE: ca })
  await eventually(() => paths.includes('/v1/traces'), 'the spans')
  t.deepEqual([...proxy.ports], [port])
})

for (const NO_PROXY of ['27.0.0.1', '*'])
  test(`traces over gRPC follow NO_PROXY=${NO_PROXY}`, async (t) => {
    const [proxy, { grpcPort, spans }] = [await ForwardProxy.start(t), await Receiver.start(t)]
    const otel = { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${grpcPort}`, OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }
    await traceOne(t, { ...proxy.env, NO_PROXY, ...otel })
    await eventually(() => spans.length > 0, 'the spans')
    t.deepEqual([...proxy.ports], NO_PROXY === '*' ? [] : [grpcPort])
  })

test('processes of a cluster reach each other directly, and commands only on this machine', async (t) => {
  const proxy = await ForwardProxy.start(t)
  const [peer, local, remote] = [
    await listen(t, createPlainServer()),
    await listen(t, createPlainServer()),
    await listen(t, createPlainServer())
  ]
  const program = `import { peerFetch } from './gateway/http/peer-fetch.ts'; await peerFetch('http://127.0.0.1:${peer.port}/')`
  await new NodeProgram(t, ['--input-type=module', '-e', program], proxy.env).exited
  for (const at of [`127.0.0.1:${local.port}`, `gateway.localhost:${remote.port}`])
    await new ServerProcess(t, ['locks', '--at', at], proxy.env).exited
  t.true([peer, local, remote].every(({ paths }) => paths.length > 0))
  t.deepEqual([...proxy.ports], [remote.port])
})
