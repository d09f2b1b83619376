// The SDK of the commands: enabled by OpenTelemetry's variables, over each protocol of OTLP. All spans are sent before the end.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, connect as dial } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { ServerCredentials } from '@grpc/grpc-js'
import test from 'ava'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { Receiver } from './receiver.ts'

async function run(t: Parameters<typeof connect>[0], env: NodeJS.ProcessEnv, traceparent = ''): Promise<ServerProcess> {
  const args = ['start', '--kv', 'memory:', '--port', '0', '--http-port', '0']
  const server = new ServerProcess(t, args, env)
  const { port } = await server.ready()
  const tm = await connect(t, { port })
  await tm.registerTM()
  tm.traceparent = traceparent
  const { xid } = await tm.begin()
  await tm.commit(xid)
  await server.kill('SIGTERM')
  return server
}

for (const protocol of ['grpc', 'http/protobuf', 'http/json'] as const) {
  longUnless(protocol === 'grpc')(
    `spans are sent over ${protocol}, the last ones when the process stops`,
    async (t) => {
      const receiver = await Receiver.start(t)
      const { httpPort, grpcPort } = receiver
      await run(t, {
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${protocol === 'grpc' ? grpcPort : httpPort}`,
        OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
        OTEL_SERVICE_NAME: 'coordinator',
        OTEL_RESOURCE_ATTRIBUTES: 'service.instance.id=one'
      })
      t.deepEqual(Object.keys(receiver.requests), [protocol])
      t.is(receiver.spans.filter(({ name, from }) => name === 'seata.transaction' && from === 'one').length, 1)
    }
  )
}

/** A collector that speaks gRPC over TLS and asks for a client's certificate, with the variables that fit it. */
async function secureReceiver(t: Parameters<typeof connect>[0], names: string[]) {
  const by = createCertificate({ name: 'authority', names: [] })
  const [own, client] = [createCertificate({ names, by }), createCertificate({ by })]
  const pair = { cert_chain: Buffer.from(own.cert), private_key: Buffer.from(own.key) }
  const receiver = await Receiver.start(t, ServerCredentials.createSsl(Buffer.from(by.cert), [pair], true))
  const folder = temporaryDirectory(t)
  const save = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const env = {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_ENDPOINT: `https://127.0.0.1:${receiver.grpcPort}`,
    OTEL_EXPORTER_OTLP_CERTIFICATE: save('ca.pem', by.cert),
    OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: save('client.pem', client.cert),
    OTEL_EXPORTER_OTLP_CLIENT_KEY: save('client.key', client.key)
  }
  return { receiver, env }
}

const transactionsIn = ({ spans }: Receiver) => spans.filter(({ name }) => name === 'seata.transaction').length

test('gRPC reaches an IP address over TLS, with any scheme but http, or none', async (t) => {
  const { receiver, env } = await secureReceiver(t, ['127.0.0.1'])
  // The scheme counts more than this variable.
  await run(t, { ...env, OTEL_EXPORTER_OTLP_INSECURE: 'true' })
  await run(t, { ...env, OTEL_EXPORTER_OTLP_ENDPOINT: `127.0.0.1:${receiver.grpcPort}` })
  await run(t, { ...env, OTEL_EXPORTER_OTLP_ENDPOINT: `grpc://127.0.0.1:${receiver.grpcPort}` })
  t.is(transactionsIn(receiver), 3)
})

test('gRPC reaches a Unix socket', async (t) => {
  const receiver = await Receiver.start(t)
  const path = join(temporaryDirectory(t), 'collector')
  const relay = createServer((socket) => pipeline(socket, dial(receiver.grpcPort, '127.0.0.1'), socket, () => {}))
  await once(relay.listen(path), 'listening')
  t.teardown(() => relay.close())
  await run(t, {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_ENDPOINT: `unix://${path}`,
    OTEL_EXPORTER_OTLP_INSECURE: 'true'
  })
  t.is(transactionsIn(receiver), 1)
})

longTest('gRPC reaches an IP address without TLS if a variable says so', async (t) => {
  const receiver = await Receiver.start(t)
  await run(t, {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_ENDPOINT: `127.0.0.1:${receiver.grpcPort}`,
    OTEL_EXPORTER_OTLP_INSECURE: 'True'
  })
  t.is(transactionsIn(receiver), 1)
})

test('gRPC sends nothing to a collector whose certificate lacks its IP address', async (t) => {
  const { receiver, env } = await secureReceiver(t, ['collector', 'localhost'])
  t.regex((await run(t, env)).stderr, /OpenTelemetry: .*127\.0\.0\.1 is not in the cert's list/)
  t.deepEqual(receiver.spans, [])
})

longTest('a bad or missing key for gRPC stops nothing, and the log says so', async (t) => {
  const { env } = await secureReceiver(t, ['127.0.0.1'])
  const { stderr } = await run(t, { ...env, OTEL_EXPORTER_OTLP_CLIENT_KEY: env.OTEL_EXPORTER_OTLP_CERTIFICATE })
  t.regex(stderr, /OpenTelemetry: .*DECODER/)
  t.regex((await run(t, { ...env, OTEL_EXPORTER_OTLP_CLIENT_KEY: '' })).stderr, /needs both its file and its key/)
})

test('the variables decide: no traces, or a share of them', async (t) => {
  const receiver = await Receiver.start(t)
  const OTEL_EXPORTER_OTLP_ENDPOINT = receiver.endpoint
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_SDK_DISABLED: 'True' })
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_EXPORTER: 'None' })
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_SAMPLER: 'parentbased_always_off' })
  const OTEL_TRACES_SAMPLER = 'parentbased_traceidratio'
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_SAMPLER, OTEL_TRACES_SAMPLER_ARG: '0' })
  t.deepEqual(receiver.spans, [])
})

longTest("a sampler that is not parent-based ignores the client's decision", async (t) => {
  const receiver = await Receiver.start(t)
  const client = (sampled: boolean) => `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0${Number(sampled)}`
  const OTEL_EXPORTER_OTLP_ENDPOINT = receiver.endpoint
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_SAMPLER: 'always_off' }, client(true))
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT }, client(false))
  t.deepEqual(receiver.spans, [])
  await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_SAMPLER: 'Always_On' }, client(false))
  t.true(receiver.spans.some(({ name }) => name === 'seata.TC/GlobalBegin'))
})

test('variables without a value are ignored, and unknown values cause a warning', async (t) => {
  const receiver = await Receiver.start(t)
  const { stderr } = await run(t, {
    OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: '',
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: '',
    OTEL_EXPORTER_OTLP_PROTOCOL: 'carrier-pigeon',
    OTEL_TRACES_EXPORTER: '',
    OTEL_TRACES_SAMPLER: ''
  })
  t.regex(stderr, /OTEL_EXPORTER_OTLP_PROTOCOL is ignored: \\"carrier-pigeon\\" is not supported, use /)
  t.deepEqual(Object.keys(receiver.requests), ['http/protobuf'])
})

test('a missing collector stops nothing, and the log says so', async (t) => {
  const down = createServer((socket) => void socket.destroy()).listen(0, '127.0.0.1')
  await once(down, 'listening')
  t.teardown(() => down.close())
  const endpoint = `http://127.0.0.1:${(down.address() as AddressInfo).port}`
  const server = await run(t, { OTEL_EXPORTER_OTLP_ENDPOINT: endpoint, OTEL_EXPORTER_OTLP_TIMEOUT: '300' })
  t.regex(server.stderr, /OpenTelemetry: /)
})
