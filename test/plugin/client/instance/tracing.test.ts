// The spans of the client and of the coordinator are one trace.
import { trace } from '@opentelemetry/api'
import { AlwaysOnSampler, InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import { BranchTrace } from '../../../../plugin/client/connection/branch-trace.ts'
import { transactionIds } from '../../../../plugin/index.ts'
import { startApp } from '../../../support/app.ts'
import { eventually } from '../../../support/eventually.ts'
import { declareResource, startClient } from '../../../support/node-client.ts'
import { slowTest } from '../../../support/slow-test.ts'

slowTest("the coordinator's spans and phase two are below the client's transaction", async (t) => {
  const exporter = new InMemorySpanExporter()
  t.teardown(() => trace.disable())
  const spanProcessors = [new SimpleSpanProcessor({ exporter })]
  trace.setGlobalTracerProvider(new TracerProvider({ idGenerator: transactionIds, spanProcessors }))
  const client = await startClient(t, (await startApp(t)).port)
  const stock = declareResource(client, 'stock')
  const xid = await client.api.transaction({ name: 'order' }, ({ xid }) => stock.register().then(() => xid))
  const named = (name: string) => exporter.getFinishedSpans().find((span) => span.name === name)
  await eventually(() => named('seata.transaction') !== undefined)

  const root = named('seata.client.transaction')!
  t.deepEqual(root.attributes, { 'seata.transaction.name': 'order', 'seata.xid': xid, 'seata.outcome': 'committed' })
  const { traceId, spanId } = root.spanContext()
  for (const name of ['seata.transaction', 'seata.client.commit']) t.is(named(name)!.parentSpanContext!.spanId, spanId)
  for (const name of ['TC/GlobalBegin', 'TC/BranchRegister', 'TC/GlobalCommit', 'RM/BranchCommit'])
    t.is(named(`seata.${name}`)!.spanContext().traceId, traceId, name)
})

test.serial('retries get spans by their logarithm, with the error, and so does the last attempt', async (t) => {
  const exporter = new InMemorySpanExporter()
  t.teardown(() => trace.disable())
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
  const client = await startClient(t, (await startApp(t, { retryPeriod: 10 })).port)
  const stock = declareResource(client, 'stock', () =>
    stock.calls.length < 11 ? Promise.reject(new RangeError('bank says 503')) : 'done'
  )
  await client.api.transaction({}, () => stock.register())
  const named = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name)
  await eventually(() => named('seata.transaction').length > 0)
  t.deepEqual(
    named('seata.RM/BranchCommit').map(({ attributes }) => attributes['seata.attempt']),
    [1, 2, 3, 4, 8, 11]
  )
  for (const name of ['seata.RM/BranchCommit', 'seata.client.commit'])
    t.deepEqual(
      named(name).map(({ status }) => status.message),
      [...Array(5).fill('bank says 503'), undefined]
    )
  t.like(named('seata.client.commit')[0], {
    attributes: { 'error.type': 'RangeError' },
    events: [{ name: 'exception' }]
  })
})

test.serial("an unsampled branch stays so with a sampler that takes everything, as a gateway's does", async (t) => {
  const exporter = new InMemorySpanExporter()
  t.teardown(() => trace.disable())
  const spanProcessors = [new SimpleSpanProcessor({ exporter })]
  trace.setGlobalTracerProvider(new TracerProvider({ sampler: new AlwaysOnSampler(), spanProcessors }))
  const branch = new BranchTrace({ traceId: '1'.repeat(32), spanId: '2'.repeat(16), traceFlags: 0 })
  await branch.run('seata.client.commit', {}, async (traceparent) => {
    t.regex(traceparent, /-00$/)
    return { result: 'done', status: 5, why: undefined }
  })
  t.is(exporter.getFinishedSpans().length, 0)
})
