// The plugin inside an app that traces its HTTP requests with @fastify/otel.
import { join } from 'node:path'
import test from 'ava'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { connect, NodeProgram } from '../support/processes.ts'
import { Receiver } from './receiver.ts'

const CALLER = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const [TRACE, SPAN] = [CALLER.slice(3, 35), CALLER.slice(36, 52)]

test('a transaction becomes a child of the span that @fastify/otel has made for a request', async (t) => {
  const receiver = await Receiver.start(t)
  const app = join(import.meta.dirname, 'instrumented-app.ts')
  const program = new NodeProgram(t, [app], { OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint })
  const [, port, httpPort] = await program.line(/^(\d+) (\d+)$/m)
  const response = await fetch(`http://127.0.0.1:${httpPort}/transfers`, {
    method: 'POST',
    headers: { traceparent: CALLER },
    signal: AbortSignal.timeout(PATIENCE_MS)
  })
  const { traceparent } = (await response.json()) as { traceparent: string }
  const tm = await connect(t, { port: Number(port) })
  await tm.registerTM()
  tm.traceparent = traceparent
  await tm.commit((await tm.begin()).xid)
  await eventually(() => receiver.spans.some(({ name }) => name === 'seata.transaction'))
  await eventually(() => receiver.spans.some(({ name }) => name === 'request'))
  const [request] = receiver.spans.filter(({ name }) => name === 'request')
  const [transaction] = receiver.spans.filter(({ name }) => name === 'seata.transaction')
  t.is(request!.parentId, SPAN)
  t.is(transaction!.parentId, request!.spanId)
  for (const { traceId, name } of receiver.spans) t.is(traceId, TRACE, name)
})
