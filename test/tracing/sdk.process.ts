// The SDK of the commands: enabled by OpenTelemetry's variables, over each protocol of OTLP. All spans are sent before the end.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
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
