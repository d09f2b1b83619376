// The example app of docs/guides/operate/tracing.md, run as a program.
import { symlinkSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { connect, NodeProgram } from '../support/processes.ts'
import { Receiver } from './receiver.ts'

const CALLER = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const [TRACE, SPAN] = [CALLER.slice(3, 35), CALLER.slice(36, 52)]
const ROOT = join(import.meta.dirname, '../..')

test('the app in docs/guides/operate/tracing.md works as described', async (t) => {
  const receiver = await Receiver.start(t)
  const page = await readFile(join(ROOT, 'docs/guides/operate/tracing.md'), 'utf8')
  const [, app] = /```ts\n([\s\S]*?)```/.exec(page)!
  const folder = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const here = app!.replace("'fastify-seata'", `'${join(ROOT, 'plugin/index.ts')}'`).replace(/port: \d+/g, 'port: 0')
  const told = `console.log(app.seata.address.port, app.server.address().port)\n`
  writeFileSync(join(folder, 'app.ts'), here + told)
  const program = new NodeProgram(
    t,
    [join(folder, 'app.ts')],
    { OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint },
    folder
  )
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
