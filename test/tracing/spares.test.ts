// A transaction with a spare XID is not sampled, but it gets an outline if it stands out. That must have the XID which
// the client has got, and start at the begin, although the time in a spare is older.
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import { transactionIds } from '../../plugin/telemetry/trace-ids.ts'
import { SPARES_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { MemoryData, openMemory } from '../../tc-core/storage/memory.ts'
import { SLOW_MS } from '../../tc-core/telemetry/sampling.ts'
import { SpanBuffer } from '../../tc-core/telemetry/span-buffer.ts'
import { Attribute } from '../../tc-core/telemetry/span-names.ts'
import { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { siblingOf, timeOf, transactionId } from '../../tc-core/wire/xid.ts'
import { begin, begun, start } from '../gateway/fake-upstream.ts'
import { TestClock } from '../support/clock.ts'
import { type Message, NodeHarness } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'

test('the outline of a rollback starts at its begin, and not at the time in its spare XID', async (t) => {
  const exporter = new InMemorySpanExporter()
  const provider = new TracerProvider({
    idGenerator: transactionIds,
    spanProcessors: [new SimpleSpanProcessor({ exporter })]
  })
  const tracing = new Tracing({ provider, ids: transactionIds, keep: ['rollback'] })
  const runtime = new TestClock()
  runtime.today = Date.now() - 1_000
  const h = new NodeHarness({ storage: openMemory(new MemoryData()), runtime, protocol: SPARES_PROTOCOL, tracing })
  await h.node.start()
  t.teardown(() => h.node.stop(0))
  const begins = async (sequence: number) =>
    ((await h.request(begin, { xid: `127.0.0.1:8091:${transactionId(0, runtime.now(), sequence)}` })) as Message).xid
  for (const sequence of [2, 4]) await begins(sequence)
  await runtime.advance(400)

  const xid = await begins(6)
  const begunAt = runtime.now()
  t.is(timeOf(xid), begunAt - 400)
  await h.request({ type: 9, xid, extraData: '' })
  const outline = () => exporter.getFinishedSpans().find(({ attributes }) => attributes[Attribute.Outline])
  await eventually(() => outline() !== undefined)
  const { attributes, startTime } = outline()!
  t.deepEqual([attributes[Attribute.Xid], Math.round(startTime[0] * 1_000 + startTime[1] / 1e6)], [xid, begunAt])
})

test('the outline of a begin that has waited for a leader has the spare XID, and not the proposed one', async (t) => {
  const buffer = new SpanBuffer()
  const { upstream, gateway, client } = await start(t, { tracing: new Tracing({ provider: null, buffer, ratio: 0 }) })
  const c = await client()
  upstream.serving = false
  c.send(begin, { id: 1 })
  await eventually(() => gateway.parked === 1)
  let proposed = ''
  upstream.on = (request) => {
    proposed = request.proposed
    // The gateway measures requests with the real clock.
    Reflect.set(request, 'arrivedAtExact', Reflect.get(request, 'arrivedAtExact') - SLOW_MS)
    request.answer(begun(siblingOf(proposed)!))
  }
  upstream.serving = true
  gateway.servingChanged(0)
  const { xid } = (await c.answer(1)).message!
  t.is(xid, siblingOf(proposed))
  t.deepEqual(
    [xid, proposed].map((one) => buffer.spansOf(one).length > 0),
    [true, false]
  )
})
