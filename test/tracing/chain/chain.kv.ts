// The judge of traces: caller, gateway and three services are one trace, which names the service at fault.
//
// This sends orders through gateways with and without OpenTelemetry's SDK to three services, and plants one delay or
// refusal at a known place. Each order must be one trace, and the console must name the service at fault. The variable
// `SEED` chooses the modes of the services, and the way into the chain.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { TraceView } from '../../../plugin/admin/traces/views.ts'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { NodeProgram, ServerProcess } from '../../support/processes.ts'
import { SqlServer } from '../../support/sql-server.ts'
import { Receiver } from '../receiver.ts'
import { tracesAt } from '../shop.ts'
import { type Case, casesOf, headersOf } from './cases.ts'
import { SERVICES, type Seen, type Setup, TRACE_HEADERS } from './order.ts'

const SDK = ['--import', './examples/cluster/tracing.js']
const SECRETS = [`whsec_${btoa('x'.repeat(32))}`]

async function startChain(t: TestContext) {
  const receiver = await Receiver.start(t)
  const env = { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${receiver.httpPort}`, OTEL_BSP_SCHEDULE_DELAY: '200' }
  const origins = {} as Setup['origins']
  for (const service of SERVICES) origins[service] = `http://127.0.0.1:${await freePort()}`
  const file = join(temporaryDirectory(t), 'participants.yml')
  const participants = SERVICES.map((name) => [name, { url: `${origins[name]}/callback`, secrets: SECRETS }])
  writeFileSync(file, JSON.stringify(Object.fromEntries(participants)))
  const args = ['start', '--kv', 'memory:', '--port', '0', '--http-port', '0', '--participants', file]
  const coordinator = new ServerProcess(t, args, env)
  const sql = await SqlServer.launch('PostgreSQL', { settings: ['-F', '-c', 'max_prepared_transactions=20'] })
  t.teardown(sql.stop)
  const { port, httpPort } = await coordinator.ready()
  const setup: Setup = {
    server: `127.0.0.1:${port}`,
    coordinator: `http://127.0.0.1:${httpPort}`,
    database: sql.url(),
    origins
  }
  const run = async (flags: string[], name: string, kind = '') => {
    const program = new NodeProgram(t, [...flags, join(import.meta.dirname, name), JSON.stringify(setup), kind], env)
    return (await program.line(/listening(?: on (.*))?\n/))[1]
  }
  const gateways = (kind: string) => Promise.all([[], SDK].map((flags) => run(flags, 'gateway.ts', kind)))
  const [plain, deciding] = await Promise.all([gateways('plain'), gateways('deciding'), run(SDK, 'services.ts')])
  const urlOf = ({ proxy, hasSdk }: Case) => `${(proxy === 'plain' ? plain : deciding)[Number(hasSdk)]}/${proxy}`
  return { receiver, origins, urlOf, api: tracesAt(httpPort) }
}

interface Result extends Case, Seen {
  readonly label: string
  readonly response: Response
  readonly trace: TraceView
}

const teardowns: (() => unknown)[] = []
const results: Result[] = []
let chain: Awaited<ReturnType<typeof startChain>>

const spansOf = (xid: string) => chain.receiver.spans.filter(({ attributes }) => attributes['seata.xid'] === xid)
const rootOf = (xid: string) => spansOf(xid).find(({ name }) => name === 'seata.transaction')
const isRefused = ({ fault }: Case) => fault !== undefined && fault.kind !== 'delay'
/** The caller of a service without our client knows only its origin. */
const namedIn = (text: string) => [
  ...SERVICES.filter((service) => text.includes(service) || text.includes(chain.origins[service])),
  ...(text.includes('front') ? ['front'] : [])
]

test.before(async () => {
  chain = await startChain({ teardown: (then) => teardowns.push(then) })
  for (const one of await casesOf(Number(process.env.SEED ?? 1))) {
    const label = JSON.stringify(one)
    const headers = { 'content-type': 'application/json', ...headersOf(one) }
    const response = await fetch(chain.urlOf(one), { method: 'POST', headers, body: label })
    const body = await response.text()
    if (response.ok === isRefused(one)) throw new Error(`${label} got ${response.status}: ${body}`)
    const seen = (await (await fetch(`${chain.origins.orders}/seen/${one.id}`)).json()) as Seen
    const trace = await chain.api.trace(seen.xid)
    results.push({ ...one, ...seen, response, trace, label: `${label}: ${trace.cause.text}` })
  }
  await eventually(() => results.every(({ caller, xid }) => caller === 'unsampled' || rootOf(xid)), 'the spans')
})

test.after.always(async () => {
  for (const teardown of teardowns.reverse()) await teardown()
})

test('every hop gets each trace header once, and an order is one trace', (t) => {
  for (const result of results) {
    const { headers, label, caller } = result
    const sent = headersOf(result)
    const ids = spansOf(result.xid).map(({ traceId }) => traceId)
    if (sent.traceparent) ids.push(sent.traceparent.slice(3, 35))
    for (const [service, got] of Object.entries(headers)) {
      const isPassedOn = service === 'orders' && !result.hasSdk
      for (const name of TRACE_HEADERS.slice(isPassedOn ? 0 : 1))
        t.deepEqual(got[name], sent[name] && [sent[name]], label)
      if (isPassedOn) continue
      t.regex(
        String(got.traceparent),
        new RegExp(`^00-\\w{32}-\\w{16}-0${caller === 'unsampled' ? '[02]' : '[13]'}$`),
        label
      )
      ids.push(got.traceparent![0]!.slice(3, 35))
    }
    // Such a transaction has begun before anybody has started a trace.
    if (caller === 'no trace' && !result.hasSdk && result.proxy !== 'plain') continue
    t.is(new Set(ids).size, 1, label)
  }
})

test('a delay is charged to its service, and the sentence names no innocent one alone', (t) => {
  for (const { fault, modes, trace, delayMs, label } of results) {
    if (fault?.kind !== 'delay') continue
    // If the machine has stalled after the delay, something else has really taken most of the time.
    if (trace.ms! > 1.8 * delayMs) continue
    const named = namedIn(trace.cause.text)
    t.true(named.includes(fault.service), label)
    if (modes[fault.service] !== 'http' || fault.place === 'phase two') t.deepEqual(named, [fault.service], label)
  }
})

test('a rollback names the service that refused and its code, in the ranking, the list and the span', async (t) => {
  for (const { fault, modes, xid, trace, label } of results.filter(isRefused)) {
    const { kind, service } = fault!
    const own = kind === 'constraint' ? /check violation/ : /CARD_DECLINED/
    const code = modes[service] === 'http' ? /\b(402|500)\b/ : own
    // The shortest period is a minute, which has more rollbacks and causes than a page shows.
    const { duration } = await chain.api.record(xid)
    const alike = `minMs=${duration}&maxMs=${duration}`
    const { causes, rolledBack } = await chain.api.dashboard(`from=${Math.floor(trace.start)}&${alike}`)
    await eventually(() => rootOf(xid) !== undefined, 'the span of a rollback')
    const { 'seata.cause.reason': reason, 'seata.application.id': launcher } = rootOf(xid)!.attributes
    const ranked = causes.items.find(({ subject }) => subject === reason)
    const listed = rolledBack.find((one) => one.xid === xid)?.cause?.text
    for (const text of [`${ranked?.subject} ${ranked?.applications}`, `${listed}`, `${launcher} ${reason}`]) {
      t.regex(text, code, label)
      t.true(namedIn(text).includes(service), label)
    }
    t.deepEqual(namedIn(String(reason)), launcher === service ? [] : [service], label)
  }
  t.notRegex(JSON.stringify(results.map(({ xid, trace }) => [spansOf(xid), trace])), /card 4111/)
})

test('the outside caller learns nothing of the services', (t) => {
  for (const { response, label } of results) t.notRegex([...response.headers].join(), /seata-(work|reason)/, label)
})

test('spans have the attributes of the semantic conventions', (t) => {
  const spans = results.flatMap(({ xid }) => spansOf(xid))
  const first = (name: string) => chain.receiver.spans.find((span) => span.name === name)!.attributes
  const served = { 'rpc.status_code': 'Success', 'server.address': '127.0.0.1' }
  t.like(first('seata.client.request'), served)
  t.like(first('seata.TC/GlobalBegin'), { ...served, 'client.service.name': 'orders' })
  const call = first('seata.RM/BranchCommit')
  t.like(call, { ...served, 'rpc.status_code': 'PhaseTwo_Committed', 'server.service.name': call['peer.service'] })
  for (const { name, error, attributes } of spans) t.is('error.type' in attributes, error, name)
})
