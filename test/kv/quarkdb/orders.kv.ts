// The whole architecture: the apps of examples/cluster, three nodes, and a real QuarkDB whose leader is killed.
import { LOGIN_TOKEN, order } from '../../../examples/cluster/customers.ts'
import { Cluster } from '../../e2e/cluster.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { NodeProgram } from '../../support/processes.ts'
import { type ReceivedSpan, Receiver } from '../../tracing/receiver.ts'
import { QuarkDbServers } from './servers.ts'
import { withQuarkDb } from './with-quarkdb.ts'

const CUSTOMERS = 4
/** Before the kill, and again after it. */
const ORDERS = 200
const HOPS = ['transaction', 'TC/GlobalBegin', 'TC/BranchRegister', 'TC/GlobalCommit', 'RM/BranchCommit', 'log.append']

/**
 * What the trace of an order lacks.
 * @param stored the spans to which a span of the store has a link
 */
function flawsOf(spans: readonly ReceivedSpan[], stored: ReadonlySet<string>): string[] {
  const ids = new Set(spans.map(({ spanId }) => spanId))
  const tops = spans.filter(({ parentId }) => !ids.has(parentId))
  const named = (hop: string) => spans.filter(({ name }) => name === `seata.${hop}`)
  const served = spans.filter(({ kind, attributes }) => kind === 2 && attributes['http.request.method'] === 'POST')
  return [
    ...(tops.length === 1 ? [] : [`spans without a parent: ${tops.map(({ name }) => name)}`]),
    ...HOPS.filter((hop) => named(hop).length === 0).map((hop) => `no ${hop}`),
    ...(named('transaction').every(({ attributes }) => attributes['seata.status'] === 'Committed')
      ? []
      : ['no commit']),
    ...(served.length >= 2 ? [] : ['no HTTP spans of the gateway and the service']),
    ...(named('log.append').every(({ spanId }) => stored.has(spanId)) ? [] : ['an append without a span of the store'])
  ]
}

withQuarkDb("orders go through a kill of the store's leader, and each has one whole trace", async (t) => {
  const receiver = await Receiver.start(t)
  const tracing = { OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint, OTEL_BSP_SCHEDULE_DELAY: '100' }
  const store = await QuarkDbServers.start(t)
  const cluster = new Cluster(t, store.url, ['--fragments', '8'], tracing)
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  await cluster.settled()
  const startApp = async (name: string, env: NodeJS.ProcessEnv) => {
    const imports = ['--import', './examples/from-source.ts', '--import', './examples/cluster/tracing.js']
    const app = new NodeProgram(t, [...imports, `examples/cluster/${name}.js`], { ...tracing, ...env })
    return { app, url: (await app.line(/listening on (\S+)/))[1]! }
  }
  const [seata, consolePort, service] = (await Promise.all([freePort(), freePort(), freePort()])).map(String)
  const gateway = await startApp('gateway', {
    GATEWAY_NAME: 'g1',
    PORT: '0',
    TC_PORT: seata,
    CONSOLE_PORT: consolePort,
    NODES: [...cluster.nodes.values()].map(({ link }) => link).join(),
    ORDERS_URL: `http://127.0.0.1:${service}`,
    LOGIN_TOKEN
  })
  await eventually(async () => (await fetch(`http://127.0.0.1:${consolePort}/health`)).ok, 'a healthy gateway')
  const shop = await startApp('orders', { PORT: service, GATEWAYS: `127.0.0.1:${seata}` })

  const placed: { xid: string; traceId?: string; ms: number }[] = []
  const failures: string[] = []
  let goal = Number.POSITIVE_INFINITY
  const customers = Array.from({ length: CUSTOMERS }, async () => {
    while (placed.length < goal && failures.length === 0) {
      const since = performance.now()
      await order(gateway.url).then(
        (one) => placed.push({ ...one, ms: performance.now() - since }),
        (error) => failures.push(String(error))
      )
    }
  })
  await eventually(() => placed.length >= ORDERS || failures.length > 0, 'the first orders')
  await store.kill(await store.leader())
  const before = placed.length
  goal = before + ORDERS
  await Promise.all(customers)
  t.deepEqual(failures, [])
  await cluster.empty()

  const flaws = () => {
    const { traces, spans } = receiver
    const calls = spans.filter(({ attributes }) => attributes['db.system.name'] === 'redis')
    const stored = new Set(calls.flatMap(({ links }) => links.map(({ spanId }) => spanId)))
    return placed.flatMap(({ xid, traceId }) =>
      flawsOf(traces.get(traceId!) ?? [], stored).map((it) => `${xid}: ${it}`)
    )
  }
  await eventually(() => flaws().length === 0, 'the last spans').catch(() => {})
  const warnings = [...cluster.nodes.values()].flatMap(
    ({ process }) => process.stderr.match(/OpenTelemetry: .*/g) ?? []
  )
  t.deepEqual(flaws().slice(0, 10), [], warnings.join('\n'))
  const traceOf = new Map(placed.map(({ xid, traceId }) => [xid, traceId]))
  const ofOrders = receiver.spans.filter(({ attributes }) => attributes['seata.xid'] !== undefined)
  t.is(ofOrders.filter(({ attributes, traceId }) => traceOf.get(`${attributes['seata.xid']}`) !== traceId).length, 0)
  t.is(new Set(traceOf.values()).size, placed.length)
  // A node that loses its lead during the election may leave a commit to be repeated.
  t.true(shop.app.stdout.match(/taken from the shelf/g)!.length >= placed.length)
  t.notRegex(shop.app.stdout, /back on the shelf/)
  const slowest = Math.max(...placed.map(({ ms }) => ms)).toFixed()
  t.log(
    `${placed.length} orders, ${before} before the kill, ${receiver.spans.length} spans; the slowest took ${slowest} ms`
  )
})
