// What a real OpenTelemetry Collector derives from our spans, with the settings of examples/tracing.
import { execFileSync, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto'
import { NodeSDK } from '@opentelemetry/sdk-node'
import { ParentBasedSampler, SamplingDecision } from '@opentelemetry/sdk-trace'
import { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { Cluster } from '../e2e/cluster.ts'
import { accepts } from '../interop/processes.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { declareResource, startClient } from '../support/node-client.ts'
import { freePort } from '../support/ports.ts'
import { Prometheus } from './prometheus.ts'

async function startCollector(t: TestContext) {
  const folder = temporaryDirectory(t)
  const [program, config] = [join(folder, 'collector'), join(folder, 'collector.yaml')]
  // Without optimization, the first build takes less long.
  execFileSync('go', ['build', '-gcflags=all=-N -l', '-o', program], {
    cwd: join(import.meta.dirname, 'collector'),
    env: { ...process.env, CGO_ENABLED: '0' }
  })
  const ports = { 4318: await freePort(), 8889: await freePort() }
  const example = readFileSync(new URL('../../examples/tracing/collector.yaml', import.meta.url), 'utf8')
  writeFileSync(
    config,
    example.replace(/0\.0\.0\.0:(\d+)/g, (_, port) => `127.0.0.1:${Reflect.get(ports, port)}`)
  )
  const child = spawn(program, ['--config', config], { stdio: 'ignore' })
  t.teardown(() => child.kill('SIGKILL'))
  await eventually(() => accepts(ports[4318]), 'the collector')
  return { otlp: `http://127.0.0.1:${ports[4318]}`, metrics: `127.0.0.1:${ports[8889]}` }
}

longTest('the service graph shows each hop, and the dashboard the true share of rollbacks', async (t) => {
  t.timeout(2_000_000)
  const { otlp, metrics } = await startCollector(t)
  const cluster = new Cluster(t, undefined, ['--trace-limit', '10000'], { OTEL_EXPORTER_OTLP_ENDPOINT: otlp })
  await cluster.node('n1')
  const { port } = await cluster.gateway()
  await cluster.settled()
  const scrape = { job_name: 'spans', static_configs: [{ targets: [metrics] }] }
  const prometheus = await Prometheus.start(t, { global: { scrape_interval: '1s' }, scrape_configs: [scrape] })

  // A tenth of the orders is sampled, and a tenth of each kind rolls back.
  let order = 0
  const root = {
    shouldSample: () => ({ decision: order < 20 ? SamplingDecision.RECORD_AND_SAMPLED : SamplingDecision.NOT_RECORD })
  }
  const traceExporter = new OTLPTraceExporter({ url: `${otlp}/v1/traces` })
  const sdk = new NodeSDK({
    serviceName: 'orders',
    traceExporter,
    sampler: new ParentBasedSampler({ root }),
    resourceDetectors: [],
    metricReaders: [],
    logRecordProcessors: []
  })
  sdk.start()
  const client = await startClient(t, port, { applicationId: 'orders' })
  const stock = declareResource(client, 'stock')
  for (; order < 200; order++) {
    const work = () => stock.register().then(() => order % 10 === 0 && Promise.reject(new RangeError()))
    await client.api.transaction({}, work).catch((error) => t.true(error instanceof RangeError))
  }
  await sdk.shutdown()

  const count = async (expr: string) => (await prometheus.values(`sum(${expr})`))[0]
  await eventually(
    async () => (await count('traces_span_metrics_calls_total{span_name="seata.transaction"}')) === 38,
    'the sample and all rollbacks'
  )
  const panel = (title: string) => {
    const { expr } = DASHBOARDS.spans.panels.find((one) => one.title === title)!.targets![0] as { expr: string }
    // Counts instead of rates.
    return count(expr.replace(/rate(?=\()|\[\$__rate_interval\]/g, '').replace('$service', 'fastify-seata-node'))
  }
  t.deepEqual([await panel('Traced transactions'), await panel('Of these, rolled back')], [20, 2])

  const edges = () =>
    prometheus.labels('label_join(traces_service_graph_request_total, "edge", " > ", "client", "server")', 'edge')
  const expected = [
    'fastify-seata-gateway > fastify-seata-node',
    'fastify-seata-gateway > orders',
    // The store has the name of the cluster.
    'fastify-seata-node > default',
    'fastify-seata-node > orders',
    'orders > fastify-seata-gateway'
  ]
  await eventually(async () => (await edges()).length >= expected.length, 'the edges')
  t.deepEqual(await edges(), expected)
  t.is(await count('traces_service_graph_request_total{client="orders"}'), 60)
})
