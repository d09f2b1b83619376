// Proxy, service, callees and coordinator continue the trace of the caller. The SDK stays in the process, so this cannot share a worker.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { get } from 'node:http'
import proxy from '@fastify/http-proxy'
import { context, propagation, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import { contextManager } from '../../../../examples/shop/tracing.ts'
import { transactionIds } from '../../../../plugin/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { createService, sharedCoordinator, startCallee, TRANSACTIONAL } from './service.ts'

const exporter = new InMemorySpanExporter()
context.setGlobalContextManager(contextManager)
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
trace.setGlobalTracerProvider(
  new TracerProvider({ idGenerator: transactionIds, spanProcessors: [new SimpleSpanProcessor({ exporter })] })
)

const server = sharedCoordinator()
const TRACE_ID = 'a'.repeat(32)

test.serial('an order is one trace without any instrumentation of HTTP', async (t) => {
  const callee = await startCallee(t)
  const service = await createService(t, server(), { trust: () => true, propagateTo: [callee.origin] })
  service.app.get('/', TRANSACTIONAL, async () => {
    await Promise.all([service.work(), fetch(callee.origin), once(get(callee.origin), 'response')])
    return 'success'
  })
  const { app } = await createService(t, server())
  await app.register(proxy, app.seata.proxied({ upstream: await service.listen() }, { commitIf: 'status' }))
  await app.inject({ url: '/', headers: { traceparent: `00-${TRACE_ID}-${'b'.repeat(16)}-01` } })
  t.is(await service.fate(), 'committed')

  const spans = () =>
    exporter.getFinishedSpans().filter(({ attributes }) => attributes['seata.xid'] === service.xids[0])
  await eventually(() => spans().some(({ name }) => name === 'seata.transaction'))
  t.deepEqual(new Set(spans().map((span) => span.spanContext().traceId)), new Set([TRACE_ID]))
  const { spanId } = spans()
    .find(({ name }) => name === 'seata.client.transaction')!
    .spanContext()
  t.deepEqual(
    callee.requests.map(({ headers }) => headers.traceparent),
    Array(2).fill(`00-${TRACE_ID}-${spanId}-01`)
  )
})

test.serial('an instrumentation of undici that starts after the client does not double the traceparent', async (t) => {
  const instrument = (message: unknown) =>
    (message as { request: { addHeader(name: string, value: string): void } }).request.addHeader(
      'traceparent',
      'its own'
    )
  t.teardown(() => unsubscribe('undici:request:create', instrument))
  const { origin, requests } = await startCallee(t)
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  await app.ready()
  subscribe('undici:request:create', instrument)
  await app.seata.transaction({}, () => fetch(origin))
  t.is(requests[0]!.headers.traceparent, 'its own')
})
