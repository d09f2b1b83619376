// An app with its own SDK and @fastify/otel. It prints its Seata port and its HTTP port.
import { FastifyOtelInstrumentation } from '@fastify/otel'
import { propagation, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto'
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import Fastify from 'fastify'
import seata from '../../plugin/index.ts'

const spanProcessors = [new BatchSpanProcessor({ exporter: new OTLPTraceExporter(), scheduledDelayMillis: 500 })]
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }))
propagation.setGlobalPropagator(new W3CTraceContextPropagator())

const app = Fastify()
await app.register(new FastifyOtelInstrumentation().plugin())
await app.register(seata, { port: 0, kv: 'memory:', routes: 'health' })
app.post('/transfers', async (request) => {
  const head: { traceparent?: string } = {}
  request.opentelemetry().inject(head)
  // A Seata client that sends these frame headers makes its transactions children of the request.
  return head
})
const url = await app.listen({ port: 0 })
console.log(app.seata.address!.port, new URL(url).port)
