// The plugin in an app with its own SDK: it uses that SDK, follows the sampling decisions of clients, and exports nothing without an SDK.

import { mock } from 'node:test'
import { trace } from '@opentelemetry/api'
import {
  AlwaysOffSampler,
  AlwaysOnSampler,
  InMemorySpanExporter,
  ParentBasedSampler,
  SimpleSpanProcessor,
  TracerProvider
} from '@opentelemetry/sdk-trace'
import test from 'ava'
import type { TraceView } from '../../plugin/admin/traces/views.ts'
import type { SeataOptions } from '../../plugin/index.ts'
import { joinTracing } from '../../plugin/telemetry/telemetry.ts'
import { transactionIds } from '../../plugin/telemetry/trace-ids.ts'
import { rootSpanIdOf, traceIdOf } from '../../tc-core/base/trace-context.ts'
import { BranchStatus, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { startApp } from '../support/app.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'
import { slowTest } from '../support/slow-test.ts'
import { parseMetrics } from './prometheus-text.ts'

const CLIENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const UNSAMPLED = CLIENT.replace(/01$/, '00')
const CONFIG = { traceKeep: 'rollback,timeout,slow', traceSlow: 10_000, traceLimit: 100 }

/** An app with a client, in a process with or without an SDK. */
async function start(
  t: TestContext,
  sdk: 'ours' | 'foreign' | 'frugal' | 'none',
  env: Record<string, string> = {},
  options: SeataOptions = {}
) {
  const exporter = new InMemorySpanExporter()
  t.teardown(() => trace.disable())
  trace.disable()
  if (sdk !== 'none') {
    const provider = new TracerProvider({
      sampler: new ParentBasedSampler({ root: sdk === 'frugal' ? new AlwaysOffSampler() : new AlwaysOnSampler() }),
      ...(sdk === 'ours' && { idGenerator: transactionIds }),
      spanProcessors: [new SimpleSpanProcessor({ exporter })]
    })
    trace.setGlobalTracerProvider(provider)
  }
  Object.assign(process.env, env)
  const { app, client } = await startApp(t, { retryPeriod: 50, ...options })
  for (const key of Object.keys(env)) delete process.env[key]
  const tm = await client()
  await tm.registerTM()
  await tm.registerRM('db')
  const spans = () => exporter.getFinishedSpans()
  const named = (name: string) => spans().filter((span) => span.name === name)
  const root = (xid: string) => named('seata.transaction').find((span) => span.attributes['seata.xid'] === xid)
  const over = (xid: string) => eventually(() => root(xid) !== undefined, `the span of ${xid}`)
  return { app, tm, spans, named, root, over }
}

/**
 * Hardly any time passes for the coordinator during `work`, however busy the machine is. The clock does not stand still, because a record may wait
 * a few ms for further requests.
 */
async function quickly<R>(work: () => Promise<R>): Promise<R> {
  const real = performance.now.bind(performance)
  let now = real()
  const clock = mock.method(performance, 'now', () => (now = Math.min(now + 0.05, real())))
  return work().finally(() => clock.mock.restore())
}

const OFF = { OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '0' }

test.serial('without an SDK, traceparent is ignored', async (t) => {
  const { tm } = await start(t, 'none')
  tm.traceparent = CLIENT
  const { xid } = await tm.begin()
  t.is(tm.told.size, 0)
  t.is((await tm.commit(xid)).globalStatus, GlobalStatus.Committed)
  t.false(joinTracing(CONFIG, {}).enabled)
})

test.serial('a transaction is one span in one trace, with its outcome', async (t) => {
  const { tm, spans, root, over } = await start(t, 'ours')
  const { xid } = await tm.begin('transfer')
  await tm.register(xid, 'db', 0, 't:1')
  await tm.commit(xid)
  await over(xid)
  const own = root(xid)!
  t.like(own.attributes, {
    'seata.transaction.name': 'transfer',
    'seata.status': 'Committed',
    'seata.branches': 1,
    'seata.application.id': 'test-app'
  })
  t.is(own.spanContext().spanId, rootSpanIdOf(xid))
  t.is(own.parentSpanContext, undefined)
  t.deepEqual([...new Set(spans().map((span) => span.spanContext().traceId))], [traceIdOf(xid)])
  const server = spans().find((span) => span.name === 'seata.TC/BranchRegister')!
  t.like(server.attributes, { 'rpc.system.name': 'seata', 'rpc.method': 'seata.TC/BranchRegister', 'seata.xid': xid })
  t.like(server.events[0], { name: 'seata.route', attributes: { 'seata.fragment': 0 } })
})

test.serial('an SDK that generates its own ids gets the whole trace too', async (t) => {
  const { tm, spans, root, over } = await start(t, 'foreign')
  tm.traceparent = CLIENT
  const { xid } = await tm.begin()
  await tm.register(xid, 'db', 0, 't:1')
  tm.traceparent = ''
  await tm.commit(xid)
  await over(xid)
  const ids = new Set([...spans().map((span) => span.spanContext().spanId), CLIENT.slice(36, 52)])
  for (const span of spans()) {
    t.is(span.spanContext().traceId, CLIENT.slice(3, 35))
    t.true(ids.has(span.parentSpanContext!.spanId), span.name)
  }
  const own = await tm.begin()
  await tm.commit(own.xid)
  await over(own.xid)
  t.like(root(own.xid)!.spanContext(), { traceId: traceIdOf(own.xid), spanId: rootSpanIdOf(own.xid) })
})

test.serial('so does an SDK that samples no span without a parent, if the user has set our sampler', async (t) => {
  const { tm, root, over } = await start(t, 'frugal', { OTEL_TRACES_SAMPLER: 'parentbased_always_on' })
  const { xid } = await tm.begin()
  await tm.commit(xid)
  await over(xid)
  t.like(root(xid)!.spanContext(), { traceId: traceIdOf(xid), spanId: rootSpanIdOf(xid) })
})

test.serial('the console has the same spans as the SDK', async (t) => {
  const { app, tm, spans, over } = await start(t, 'foreign')
  const { xid } = await tm.begin()
  await tm.register(xid, 'db', 0, 't:1')
  await tm.commit(xid)
  await over(xid)
  const shown = (await app.inject(`/api/v1/traces/${xid}`)).json<TraceView>().spans
  t.deepEqual(
    Object.fromEntries(shown.map(({ id, name, attributes }) => [id, [name, attributes]])),
    Object.fromEntries(spans().map((span) => [span.spanContext().spanId, [span.name, { ...span.attributes }]]))
  )
})

test.serial(
  'the trace of a client is continued, also by its later requests without a traceparent, and the answers contain it',
  async (t) => {
    const { tm, spans, root, over, named } = await start(t, 'ours')
    tm.traceparent = CLIENT
    const { xid } = await tm.begin()
    const [told] = [tm.told.get('traceparent')]
    t.is(told!.slice(0, 36), CLIENT.slice(0, 36), 'the same trace')
    tm.traceparent = ''
    await tm.register(xid, 'db', 0, 't:1')
    t.is(tm.told.size, 0, 'only where the client said something')
    await tm.commit(xid)
    await over(xid)
    t.is(told!.slice(36, 52), named('seata.TC/GlobalBegin')[0]!.spanContext().spanId)
    t.is(root(xid)!.parentSpanContext!.spanId, CLIENT.slice(36, 52))
    for (const span of spans()) t.is(span.spanContext().traceId, CLIENT.slice(3, 35), span.name)
  }
)

test.serial('requests of one frame are answered with the traceparent of the frame', async (t) => {
  const { tm } = await start(t, 'ours')
  tm.traceparent = CLIENT
  await tm.merged([{ type: 1, timeout: 1000, transactionName: 'x' }])
  t.is(tm.told.get('traceparent'), CLIENT)
})

test.serial('a client that is not sampled is not traced, except for what is always kept', async (t) => {
  const { tm, spans, over, root } = await start(t, 'ours')
  tm.traceparent = UNSAMPLED
  const committed = await tm.begin()
  t.is(tm.told.get('traceparent'), UNSAMPLED)
  await tm.register(committed.xid, 'db', 0, 't:1')
  await tm.commit(committed.xid)
  const { xid } = await tm.begin()
  await tm.register(xid, 'db', 0, 't:2')
  t.is(spans().length, 0)
  await tm.rollback(xid)
  await over(xid)
  t.is(root(xid)!.parentSpanContext, undefined)
  t.true(spans().every(({ attributes }) => (attributes['seata.xid'] ?? xid) === xid))
})

test.serial(
  'a transaction that rolls back, times out or is slow is traced from that moment, whatever the sampling',
  async (t) => {
    const { tm, spans, root, over, named } = await start(t, 'ours', OFF, { traceSlow: 300 })
    const fast = await quickly(async () => {
      const begun = await tm.begin()
      await tm.commit(begun.xid)
      return begun
    })
    const back = await quickly(async () => {
      const begun = await tm.begin()
      await tm.register(begun.xid, 'db', 0, 't:1')
      t.is(spans().length, 0)
      return begun
    })
    await tm.rollback(back.xid)
    await over(back.xid)
    t.is(root(back.xid)!.attributes['error.type'], 'rolled-back')
    t.is(named('seata.RM/BranchRollback').length, 1)
    const late = await quickly(async () => {
      const begun = await tm.begin('late', 200)
      await tm.register(begun.xid, 'db', 0, 't:2')
      return begun
    })
    await over(late.xid)
    t.is(root(late.xid)!.attributes['error.type'], 'timed-out')
    const step = named('seata.fragment.step').find((s) => s.attributes['seata.trigger'] === 'tick')!
    t.is(step.events[0]!.name, 'seata.decision')
    const slow = await tm.begin('slow', 60_000)
    await tm.register(slow.xid, 'db', 1, '')
    tm.onBranch = () => new Promise((resolve) => setTimeout(resolve, 350, BranchStatus.PhaseTwo_Committed))
    await tm.commit(slow.xid)
    await over(slow.xid)
    t.is(root(slow.xid)!.attributes['seata.status'], 'Committed')
    t.falsy(root(fast.xid))
    const none = await start(t, 'ours', OFF, { traceKeep: 'none' })
    const { xid } = await none.tm.begin()
    await none.tm.rollback(xid)
    t.is(none.spans().length, 0)
  }
)

slowTest('transactions that are always kept are limited as well, and each is kept completely', async (t) => {
  const limit = 3
  const { tm, spans, named } = await start(t, 'ours', OFF, { traceLimit: limit })
  await quickly(async () => {
    for (let i = 0; i < 30; i++) {
      const { xid } = await tm.begin()
      await tm.register(xid, 'db', 1, '')
      await tm.rollback(xid)
    }
  })
  await eventually(() => named('seata.transaction').length >= limit)
  const roots = named('seata.transaction').map((span) => span.spanContext().traceId)
  t.is(roots.length, limit)
  for (const span of spans()) t.true(roots.includes(span.spanContext().traceId), span.name)
  t.is(named('seata.RM/BranchRollback').length, roots.length)
})

test.serial('OpenMetrics has the trace of an observation, if it is traced', async (t) => {
  const { app, tm, over } = await start(t, 'ours')
  const scrape = async (accept: string) => {
    const { body, headers } = await app.inject({ url: '/metrics', headers: { accept } })
    return { body, type: String(headers['content-type']), samples: parseMetrics(body) }
  }
  const open = () => scrape('application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5')
  const named = async (name: string) => (await open()).samples.filter((sample) => sample.name === name)
  tm.traceparent = UNSAMPLED
  await tm.commit((await tm.begin()).xid)
  t.false((await open()).samples.some(({ exemplar }) => exemplar))
  tm.traceparent = ''
  const { xid } = await tm.begin()
  await tm.commit(xid)
  await over(xid)
  for (const name of ['seata_gateway_request_duration_seconds_bucket', 'seata_log_append_duration_seconds_bucket']) {
    const told = (await named(name)).flatMap(({ exemplar, labels }) =>
      exemplar ? { ...exemplar, le: labels.le! } : []
    )
    t.true(told.length > 0, name)
    for (const { traceId, value, at, le } of told) {
      t.is(traceId, traceIdOf(xid))
      t.true(value > 0 && (le === '+Inf' || value <= Number(le)), `${value} in the bucket of ${le}`)
      t.true(Math.abs(at - Date.now() / 1000) < 60)
    }
  }
  const { body, type } = await open()
  t.regex(type, /^application\/openmetrics-text; version=1\.0\.0/)
  t.true(body.endsWith('\n# EOF\n'))
  const plain = await scrape('text/plain')
  t.regex(plain.type, /^text\/plain; version=0\.0\.4/)
  t.false(plain.body.includes(' # {'))
  // In OpenMetrics, the name of a counter has no `_total`, and no two families have the same name.
  const families = [...body.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, kind]) => ({ name: name!, kind: kind! }))
  t.is(new Set(families.map(({ name }) => name)).size, families.length)
  const counters = families.filter(({ kind }) => kind === 'counter')
  t.true(counters.length > 10)
  const samples = new Set((await open()).samples.map(({ name }) => name))
  t.true(counters.every(({ name }) => !name.endsWith('_total') && !samples.has(name)))
  t.true(counters.filter(({ name }) => samples.has(`${name}_total`)).length > 10)
  const names = async (scraped: typeof plain) => new Set(scraped.samples.map(({ name }) => name))
  t.deepEqual(await names(await open()), await names(plain), 'the same figures')
})

test.serial('an unreadable head map does not make a request fail', async (t) => {
  const { tm } = await start(t, 'ours')
  tm.traceparent = 'nonsense'
  const { xid } = await tm.begin()
  t.truthy(xid)
  t.is(tm.told.size, 0)
})

for (const [options, expected] of [
  [{}, false],
  [{ traceKeep: 'rollback' }, true],
  [{ traceKeep: 'rollback,timeout,slow' }, true]
] as const)
  test.serial(
    `an app that samples nothing gets a rollback: ${expected}, with ${JSON.stringify(options)}`,
    async (t) => {
      const { tm, spans, over } = await start(t, 'frugal', {}, options)
      const [committed, rolledBack] = [(await tm.begin()).xid, (await tm.begin()).xid]
      await tm.commit(committed)
      await tm.rollback(rolledBack)
      tm.traceparent = CLIENT
      const last = await tm.begin()
      await tm.commit(last.xid)
      await over(last.xid)
      const isExported = (xid: string) => spans().some((span) => span.spanContext().traceId === traceIdOf(xid))
      t.deepEqual([committed, rolledBack].map(isExported), [false, expected])
    }
  )
