// The recipe of docs/guides/java/tracing.md, with Seata's Java client, OpenTelemetry's agent and a receiver of OTLP.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import test from 'ava'
import { findTool } from '../interop/processes.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { IS_LONG } from '../support/runs.ts'
import { Receiver } from '../tracing/receiver.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'

const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8')
const LIBRARIES = [
  'io.opentelemetry:opentelemetry-api:1.50.0',
  'io.opentelemetry.javaagent:opentelemetry-javaagent:2.16.0'
]

test('the spans of a transaction are in the trace of its Java service', async (t) => {
  const page = read('../../docs/guides/java/tracing.md')
  const [hook, service, tree] = Array.from(page.matchAll(/```\w+\n(.*?)```/gs), ([, code]) => code!)
  const folder = temporaryDirectory(t)
  for (const [path, text] of Object.entries({
    'src/main/java/tracing/TraceHook.java': hook!,
    'src/main/java/TracedOrder.java': read('TracedOrder.java'),
    [/`(src\/main\/resources\S+)`/.exec(page)![1]!]: service!
  })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  const classPath = await buildJavaClient(folder, LIBRARIES)
  const agent = classPath.split(delimiter).find((jar) => jar.includes('opentelemetry-javaagent'))
  const receiver = await Receiver.start(t)
  const args = ['start', '--kv', 'memory:', '--port', '0', '--http-port', '0']
  const { port } = await new ServerProcess(t, args, { OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint }).ready()
  const settings = [
    `exporter.otlp.endpoint=${receiver.endpoint}`,
    'metrics.exporter=none',
    'logs.exporter=none',
    'bsp.schedule.delay=100',
    'javaagent.logging=none'
  ]

  for (const isBatched of IS_LONG ? [true, false] : [true]) {
    const java = new Dialogue(findTool('java'), [
      ...['-Xshare:off', '-XX:TieredStopAtLevel=1', `-javaagent:${agent}`, ...settings.map((one) => `-Dotel.${one}`)],
      ...[
        `-Dtransport.enableRmClientBatchSendRequest=${isBatched}`,
        '-cp',
        classPath,
        'TracedOrder',
        `127.0.0.1:${port}`
      ]
    ])
    t.teardown(() => java.child.kill('SIGKILL'))
    const traceId = await java.ask('POST /orders')
    const spanOf = (line: string) =>
      receiver.spans.find((span) => span.traceId === traceId && span.name === line.trim())
    const lines = tree!.trimEnd().split('\n')
    await eventually(() => lines.every(spanOf), 'all spans in one trace')
    for (const line of lines.slice(1)) {
      const isInner = line.startsWith('    ') && (isBatched || !line.includes('BranchRegister'))
      t.is(spanOf(line)!.parentId, spanOf(isInner ? 'seata.transaction' : lines[0]!)!.spanId, line)
    }
    java.child.kill('SIGKILL')
  }
})
