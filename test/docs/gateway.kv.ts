// The commands of README.md start a stateless gateway, and those of docs/tutorials/gateway.md lead to the trace of a
// failover, on both of its stores. A receiver stands in for Jaeger.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { commandOf } from '../../plugin/managed-etcd/process.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { connect } from '../support/app.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { Receiver } from '../tracing/receiver.ts'
import { blocksOf, commandsOf, read } from './markdown.ts'
import { STOP, Terminal } from './terminal.ts'

const PAGE = 'docs/tutorials/gateway.md'
const steps = blocksOf(PAGE, 'sh')
const [startOfVariant, pidOfVariant] = steps.splice(-2)

const withoutInstalls = (script: string) => script.replace(/^(npm|docker) .*\n/gm, '')
const textAt = async (port: number, path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text()
const runningMembers = async (terminal: Terminal) =>
  (await Promise.all(terminal.etcdPids().map(commandOf))).filter((command) => command !== null).length

test('the page shows the gateway of the example, and both pages say how to stop the servers', (t) => {
  t.deepEqual(blocksOf(PAGE, 'js'), [read('examples/cluster/gateway.js')])
  for (const page of [PAGE, 'README.md']) t.true(read(page).includes(`\`${STOP}\``), page)
})

test.serial("the README's gateway commits on its three nodes, and its proxy keeps all paths", async (t) => {
  const terminal = new Terminal(t)
  const { ports } = terminal
  writeFileSync(join(terminal.folder, 'gateway.mjs'), await terminal.withFreePorts(blocksOf('README.md', 'js')[0]!))
  const backend = Fastify({ forceCloseConnections: true }).all('/*', () => 'backend')
  t.teardown(() => backend.close())
  await backend.listen({ host: '127.0.0.1', port: ports[8080]! })
  const script = withoutInstalls(`${commandsOf('README.md').join('\n')}\n`)
  const { stop } = await terminal.run(await terminal.withFreePorts(script))

  const isHealthy = async (port: number) => (await textAt(ports[port]!, '/health').catch(String)) === '"ok"'
  for (const port of [7191, 7192, 7193, 7091]) await eventually(() => isHealthy(port), `port ${port}`, 4 * PATIENCE_MS)
  const client = await connect(t, { port: ports[8091]! })
  await client.registerTM()
  t.is((await client.commit((await client.begin()).xid)).globalStatus, GlobalStatus.Committed)
  t.regex(await textAt(ports[7091]!, '/ui/'), /<!doctype html>/i)
  await eventually(async () => (await textAt(ports[3000]!, '/').catch(String)) === 'backend', 'the proxy')
  for (const path of ['/health', '/metrics', '/ui/', '/api/v1/transactions'])
    t.is(await textAt(ports[3000]!, path), 'backend')

  t.is(await runningMembers(terminal), 3)
  await stop()
  t.is(await runningMembers(terminal), 0)
})

/** `isAsDescribed` checks what the page says about the store after the kill. */
async function follow(t: ExecutionContext, script: string, isAsDescribed: (terminal: Terminal) => Promise<boolean>) {
  const receiver = await Receiver.start(t)
  const terminal = new Terminal(t)
  const { folder, ports } = terminal
  const local = await terminal.withFreePorts(withoutInstalls(script))
  const { output, stop } = await terminal.run(local.replace('http://127.0.0.1:4318', receiver.endpoint))
  t.regex(output, /"traceId".*order of orders/s)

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
  await eventually(() => isAsDescribed(terminal), 'the state of the killed member')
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
  await stop()
}

const isAtRisk = async ({ ports }: Terminal) =>
  (await textAt(ports[7091]!, '/api/v1/problems')).includes('store-at-risk')

test.serial("an order survives etcd's leader as one trace, and the gateways add no traces of their own", (t) =>
  follow(t, steps.join(''), async (terminal) => (await runningMembers(terminal)) === 3 && !(await isAtRisk(terminal)))
)

test.serial('so it does in the variant with the Redis protocol', (t) => {
  const script = steps.with(2, startOfVariant!).join('')
  const withPid = script.replace(/^PID=.*\n/m, () => pidOfVariant!)
  return follow(t, withPid, isAtRisk)
})
