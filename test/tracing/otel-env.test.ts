// OpenTelemetry's environment variables, value by value.
import test from 'ava'
import { type Env, OtelEnv } from '../../plugin/telemetry/otel-env.ts'
import { readSdkSettings } from '../../plugin/telemetry/telemetry.ts'
import { MAX_I32 } from '../../tc-core/base/limits.ts'
import { redacted } from '../../tc-core/base/secrets.ts'
import { recordingLog } from '../support/log.ts'

const OTEL_EXPORTER_OTLP_ENDPOINT = 'http://127.0.0.1:4318'

test('traces are wanted with an endpoint or an exporter, unless they are turned off', (t) => {
  const wanted = (env: Env) => new OtelEnv(env).wanted
  t.false(wanted({}))
  t.false(wanted({ OTEL_EXPORTER_OTLP_ENDPOINT: '' }))
  t.true(wanted({ OTEL_EXPORTER_OTLP_ENDPOINT }))
  t.true(wanted({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: OTEL_EXPORTER_OTLP_ENDPOINT }))
  for (const exporter of ['otlp', 'OTLP', 'console,otlp']) t.true(wanted({ OTEL_TRACES_EXPORTER: exporter }), exporter)
  for (const exporter of ['none', 'None'])
    t.false(wanted({ OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_TRACES_EXPORTER: exporter }), exporter)
  for (const [value, expected] of [
    ['TRUE', false],
    ['false', true],
    ['', true],
    ['1', true]
  ] as const)
    t.is(wanted({ OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_SDK_DISABLED: value }), expected, value)
})

test('the protocol for traces takes precedence over the general one, and names are case-insensitive', (t) => {
  const protocol = (own?: string, general?: string) =>
    new OtelEnv({ OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: own, OTEL_EXPORTER_OTLP_PROTOCOL: general }).protocol
  t.is(protocol(), 'http/protobuf')
  t.is(protocol('', 'GRPC'), 'grpc')
  t.is(protocol('HTTP/JSON', 'grpc'), 'http/json')
  t.is(protocol('smoke', 'grpc'), 'grpc')
})

test('samplers', (t) => {
  const sampling = (sampler: string, share = '') =>
    new OtelEnv({ OTEL_TRACES_SAMPLER: sampler, OTEL_TRACES_SAMPLER_ARG: share }).sampling
  t.deepEqual(sampling(''), { followsClients: true, ratio: 1 })
  t.deepEqual(sampling('ParentBased_Always_Off'), { followsClients: true, ratio: 0 })
  t.deepEqual(sampling('parentbased_traceidratio', '0.25'), { followsClients: true, ratio: 0.25 })
  t.deepEqual(sampling('traceidratio', '1.5'), { followsClients: false, ratio: 1 })
  t.deepEqual(sampling('always_on', '0.1'), { followsClients: false, ratio: 1 })
  t.is(sampling('always_off'), null)
})

test('a size of zero is ignored with a warning, and a timeout of zero means no limit', (t) => {
  const logger = recordingLog()
  const names = ['MAX_QUEUE_SIZE', 'MAX_EXPORT_BATCH_SIZE', 'SCHEDULE_DELAY', 'EXPORT_TIMEOUT']
  const { batching } = readSdkSettings(Object.fromEntries(names.map((name) => [`OTEL_BSP_${name}`, '0'])), logger)
  t.deepEqual(batching, {
    maxQueueSize: 16_384,
    maxExportBatchSize: 1_024,
    scheduledDelayMillis: 0,
    exportTimeoutMillis: MAX_I32
  })
  t.deepEqual(
    logger.lines.map(({ text }) => text.split(' is ')[0]),
    ['OTEL_BSP_MAX_QUEUE_SIZE', 'OTEL_BSP_MAX_EXPORT_BATCH_SIZE']
  )
  t.is(readSdkSettings({ OTEL_BSP_EXPORT_TIMEOUT: '9999999999' }, logger).batching.exportTimeoutMillis, MAX_I32)
})

test('unknown values cause a warning', (t) => {
  const env = new OtelEnv({ OTEL_BSP_SCHEDULE_DELAY: '1s', OTEL_BSP_MAX_QUEUE_SIZE: '', OTEL_TRACES_SAMPLER: 'xray' })
  t.is(env.number('OTEL_BSP_SCHEDULE_DELAY', 7), 7)
  t.is(env.number('OTEL_BSP_MAX_QUEUE_SIZE', 8), 8)
  t.deepEqual(env.sampling, { followsClients: true, ratio: 1 })
  t.deepEqual(
    env.warnings.map((warning) => warning.split(' is ')[0]),
    ['OTEL_BSP_SCHEDULE_DELAY', 'OTEL_TRACES_SAMPLER']
  )
})

test("a collector's refusal loses its token, and stays readable", (t) => {
  const { secrets } = new OtelEnv({
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${OTEL_EXPORTER_OTLP_ENDPOINT}/v1/traces`,
    OTEL_EXPORTER_OTLP_HEADERS: 'x-scope-orgid=1,authorization=Bearer%20hunter2'
  })
  t.is(redacted('401: hunter2 may not write traces', secrets), '401: … may not write traces')
})
