// Sets up tracing: starts an SDK if OpenTelemetry's variables ask for it, or joins the SDK that the process already
// has.

import { hasTracerProvider } from '../../tc-core/base/app-sdk.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import { redacted } from '../../tc-core/base/secrets.ts'
import { CountedNames } from '../../tc-core/telemetry/counted-names.ts'
import { BUFFER_BYTES, SpanBuffer } from '../../tc-core/telemetry/span-buffer.ts'
import { KEEPS, type Keep, openTelemetry, startWithIds, Tracing } from '../../tc-core/telemetry/tracing.ts'
import type { Config } from '../config/config.ts'
import type { Command } from '../config/options/options.ts'
import { withTimeout } from '../system/shutdown.ts'
import { appSampler } from './app-sampler.ts'
import { type Env, OtelEnv } from './otel-env.ts'
import { transactionIds } from './trace-ids.ts'

/**
 * Limits for spans that wait for their export: their number, the size of a batch, and the times (ms). OpenTelemetry's
 * defaults are a queue of 2048 spans and a delay of 5000 ms.
 */
const QUEUE = 16_384
const BATCH = 1_024
const DELAY_MS = 1_000
const EXPORT_MS = 30_000
const DIAG_MS = 10_000
/** A message of the SDK may quote a whole answer of the collector. */
const MAX_DIAG = 4_000
const NOT_HTTP =
  'the collector does not answer in HTTP/1. If that is its gRPC port, usually 4317, use its HTTP port, usually 4318, or set OTEL_EXPORTER_OTLP_PROTOCOL=grpc. '
/** How long a stop waits for the collector to accept the last spans (ms). */
const SHUTDOWN_MS = 2_000
/**
 * The attributes of the process that are exported. Its arguments may hold secrets, and so may whatever the SDK adds
 * later.
 */
const HARMLESS = /^process\.(pid|owner|command|executable\.(name|path)|runtime\.\w+)$/

/**
 * Whether one of our commands has started this process's SDK. Its sampler takes everything, so it need not be asked.
 */
let isOwnSdk = false

/** Reads the SDK's settings, and warns of ignored values even if tracing stays off: one of them may be the reason. */
export function readSdkSettings(env: Env, logger: Logger) {
  const otel = new OtelEnv(env)
  const { wanted, protocol, sampling, secrets } = otel
  const maxLength = otel.number('OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT', Number.POSITIVE_INFINITY)
  const spanLimits = { attributeValueLengthLimit: otel.number('OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT', maxLength) }
  const batching = {
    maxQueueSize: otel.number('OTEL_BSP_MAX_QUEUE_SIZE', QUEUE, 1),
    maxExportBatchSize: otel.number('OTEL_BSP_MAX_EXPORT_BATCH_SIZE', BATCH, 1),
    scheduledDelayMillis: otel.number('OTEL_BSP_SCHEDULE_DELAY', DELAY_MS),
    exportTimeoutMillis: otel.timeout('OTEL_BSP_EXPORT_TIMEOUT', EXPORT_MS)
  }
  for (const warning of otel.warnings) logger.warn({}, warning)
  return { wanted, protocol, sampling, spanLimits, batching, secrets }
}

/**
 * Starts the SDK of a command if the variables ask for one, and loads its packages only then. Resolves with a function
 * that sends the last spans and stops the SDK.
 */
export async function startSdk(
  env: Env,
  command: Command,
  name: string,
  version: string,
  logger: Logger
): Promise<() => Promise<void>> {
  const { wanted, protocol, sampling, spanLimits, batching, secrets } = readSdkSettings(env, logger)
  if (!wanted || !sampling) return async () => {}
  const { DiagLogLevel, diag, trace } = openTelemetry()
  const logLimit = new RateLimited(DIAG_MS)
  // The collector's reason for refusing a part of the spans is in the second argument.
  const warn = (...parts: unknown[]) =>
    logLimit.pass(performance.now(), (held) => {
      const text = redacted(parts.join(' '), secrets)
      const hint = text.includes('Parse Error: Expected HTTP/') ? NOT_HTTP : ''
      logger.warn({ held }, `OpenTelemetry: ${hint}${text.slice(0, MAX_DIAG)}`)
    })
  const ignore = () => {}
  diag.setLogger({ error: warn, warn: warn, info: ignore, debug: ignore, verbose: ignore }, DiagLogLevel.WARN)
  const sdk = await import('./sdk.ts')
  const { AlwaysOnSampler, BatchSpanProcessor, TracerProvider } = sdk
  const { defaultResource, detectResources, envDetector, hostDetector, processDetector, resourceFromAttributes } = sdk
  const { exporterOf } = await import('./trace-exporter.ts')
  const exporter = await exporterOf(protocol, env, warn)
  const harmless = Object.entries(processDetector.detect().attributes ?? {}).filter(([key]) => HARMLESS.test(key))
  const ofProcess = { detect: () => ({ attributes: Object.fromEntries(harmless) }) }
  const detected = detectResources({ detectors: [hostDetector, ofProcess, envDetector] })
  const service = command === 'start' ? 'fastify-seata' : `fastify-seata-${command}`
  const own = { 'service.name': service, 'service.version': version, 'service.instance.id': name }
  const provider = new TracerProvider({
    resource: defaultResource().merge(resourceFromAttributes(own)).merge(detected),
    // Whether a transaction is traced is decided before its first span: see joinTracing.
    sampler: new AlwaysOnSampler(),
    idGenerator: transactionIds,
    spanLimits,
    spanProcessors: [new BatchSpanProcessor({ exporter, ...batching })]
  })
  isOwnSdk = trace.setGlobalTracerProvider(provider)
  logger.info({ protocol, ratio: sampling.ratio }, 'transactions are traced')
  const end = async () => {
    // The process may start again, under another name.
    trace.disable()
    isOwnSdk = false
    await provider.shutdown().catch((error: Error) => warn(error.message))
  }
  return () => withTimeout(SHUTDOWN_MS, 'sending the last spans', end(), logger)
}

/** @param isShared whether this process has both a gateway and a node, which get half of the space each */
export function spanBufferOf({ consoleTraces }: Pick<Config, 'consoleTraces'>, isShared: boolean): SpanBuffer | null {
  return consoleTraces ? new SpanBuffer(isShared ? BUFFER_BYTES / 2 : BUFFER_BYTES) : null
}

/**
 * Returns the tracing by the SDK of this process, which is the command's or the host app's. Without an SDK, spans go
 * only to the buffer.
 */
export function joinTracing(
  config: Pick<Config, 'traceKeep' | 'traceSlow' | 'traceLimit'> &
    Partial<Pick<Config, 'consoleUrl' | 'countedNames' | 'sources'>>,
  env: Env,
  buffer: SpanBuffer | null = null
): Tracing {
  const names = config.countedNames ? new CountedNames(config.countedNames) : null
  const withoutSdk = () => new Tracing({ provider: null, buffer, names, perSecond: config.traceLimit })
  const { sampling, sampler } = new OtelEnv(env)
  if (!sampling || !hasTracerProvider()) return withoutSdk()
  const { isSpanContextValid, ROOT_CONTEXT, trace } = openTelemetry()
  // These spans test whether the SDK works, and whether it uses our ids. They are never ended, so they are never
  // exported.
  const start = (context = ROOT_CONTEXT) => trace.getTracer('fastify-seata').startSpan('probe', {}, context)
  if (!isSpanContextValid(start().spanContext())) return withoutSdk()
  const chosen = { traceId: '1'.repeat(32), spanId: '1'.repeat(16) }
  // An SDK may treat the ids of a span differently if it does not sample it.
  const sampled = trace.setSpanContext(ROOT_CONTEXT, {
    ...chosen,
    spanId: '2'.repeat(16),
    traceFlags: 1,
    isRemote: true
  })
  const probe = startWithIds(transactionIds, chosen, () => start(sampled)).spanContext()
  const keep = config.traceKeep.split(',').filter((what): what is Keep => KEEPS.includes(what as Keep))
  return new Tracing({
    provider: trace.getTracerProvider(),
    buffer,
    names,
    ...sampling,
    appSampler: sampler || isOwnSdk ? null : appSampler(config.sources?.traceKeep !== undefined),
    perSecond: config.traceLimit,
    keep,
    slowMs: config.traceSlow,
    consoleUrl: config.consoleUrl ?? '',
    ids: probe.spanId === chosen.spanId ? transactionIds : null
  })
}
