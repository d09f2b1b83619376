// The commands of docs/tutorials/gateway.md lead to the trace of a failover. A receiver stands in for Jaeger.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import test from 'ava'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { Receiver } from '../tracing/receiver.ts'
import { Guide } from './guide.ts'
import { blocksOf, commandsOf, ROOT, read } from './markdown.ts'

const PAGE = 'docs/tutorials/gateway.md'
const PORT = /\b[3679]\d{3}\b|\b809\d\b/g

test('the page shows the gateway of the example', (t) => {
  t.deepEqual(blocksOf(PAGE, 'js'), [read('examples/cluster/gateway.js')])
})

test("an order survives the store's leader as one trace, and the gateways add no traces of their own", async (t) => {
  const receiver = await Receiver.start(t)
  const { folder } = new Guide(t)
  // In the place of npm.
  mkdirSync(join(folder, 'node_modules'))
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  symlinkSync(ROOT, join(folder, 'node_modules/fastify-seata'))
  for (const name of ['fastify', '@fastify', '@opentelemetry'])
    symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))

  const commands = commandsOf(PAGE)
    .filter((line) => !/^(npm|docker) /.test(line))
    .join('\n')
  const ports: Record<string, string> = {}
  for (const port of commands.match(PORT)!) ports[port] ??= String(await freePort())
  const script = commands.replace(PORT, (port) => ports[port]!).replace('http://127.0.0.1:4318', receiver.endpoint)
  const PATH = [join(folder, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)
  const NODE_OPTIONS = `--import ${import.meta.resolve('../../examples/from-source.ts')}`
  const env = { ...process.env, PATH, NODE_OPTIONS, GOFLAGS: '-buildvcs=false', OTEL_BSP_SCHEDULE_DELAY: '200' }
  const shell = spawn('bash', ['-ec', `trap 'echo ended with $?; wait' EXIT\n${script}`], {
    cwd: folder,
    env,
    detached: true
  })
  const closed = once(shell, 'close')
  t.teardown(async () => {
    if (shell.exitCode === null) process.kill(-shell.pid!, 'SIGKILL')
    await closed
  })
  let output = ''
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk))
  await eventually(() => output.includes('ended with'), 'the last command', 10 * PATIENCE_MS)
  t.regex(output, /"traceId".*order of orders.*ended with 0/s)

  const { traceId } = JSON.parse(readFileSync(join(folder, 'order.json'), 'utf8'))
  const shown = blocksOf(PAGE, 'text')
    .at(-1)!
    .match(/(?<=^ *)(seata\.\S+|setIfAbsent \w+)/gm)!
  await eventually(() => {
    const spans = receiver.traces.get(traceId) ?? []
    const named = (wanted: string) => spans.filter(({ name }) => name === wanted).length
    const roots = spans.filter(({ parentId }) => !spans.some(({ spanId }) => spanId === parentId))
    return shown.every(named) && named('POST') === 3 && roots.length === 1
  }, 'the whole trace')

  // For this, the gateway asks the nodes and the other gateway.
  const problems = async () => (await fetch(`http://127.0.0.1:${ports[7091]}/api/v1/problems`)).text()
  await eventually(async () => (await problems()).includes('store-at-risk'), 'the lost member')
  const paths = () => receiver.spans.flatMap(({ attributes }) => attributes['url.path'] ?? [])
  for (const port of [3001, 3002]) t.is((await fetch(`http://127.0.0.1:${ports[port]}/last`)).status, 401)
  await eventually(() => paths().filter((path) => path === '/last').length === 2, 'the last spans')
  t.deepEqual([...new Set(paths())].sort(), [
    '/',
    '/api/v1/problems',
    '/health',
    '/last',
    '/orders/book',
    '/orders/lamp'
  ])
})
