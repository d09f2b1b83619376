// The buffer of spans and what is made of it, with given times: limits, preferences, clocks and causes.
import test from 'ava'
import { waterfallOf } from '../../plugin/admin/traces/waterfall.ts'
import { Slowest } from '../../tc-core/telemetry/sampling.ts'
import type { Span, Values } from '../../tc-core/telemetry/span.ts'
import { SpanBuffer } from '../../tc-core/telemetry/span-buffer.ts'
import { Attribute, BEGIN, RM_CALL, SpanKind, SpanName } from '../../tc-core/telemetry/span-names.ts'
import { mergeHeads } from '../../tc-core/telemetry/trace-head.ts'
import { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { collectGarbage } from '../support/garbage.ts'
import { measurement } from '../support/measuring.ts'
import { slowTest } from '../support/slow-test.ts'

const T = 1_800_000_000_000
const MIB = 2 ** 20
const XID = 'h:1:1'
const REGISTER = 'seata.TC/BranchRegister'
const COMMIT = 'seata.TC/GlobalCommit'
const BEGUN = { [Attribute.Name]: 'order', [Attribute.Application]: 'shop' }
const A = { [Attribute.Resource]: 'a', [Attribute.Application]: 'bank' }
const COMMITTED = { [Attribute.Status]: 'Committed' }

function recorder(max?: number) {
  const buffer = new SpanBuffer(max)
  const tracing = new Tracing({ provider: null, buffer })
  const span = (above: string | Span, name: string, from: number, to: number, values: Values = {}) => {
    const [xid, parent] =
      typeof above === 'string' ? [above, tracing.localContextOf(above)] : [above.xid, above.context]
    const made = tracing.startSpan(xid, name, SpanKind.INTERNAL, parent, T + from)
    for (const [key, value] of Object.entries(values)) made.setAttribute(key, value)
    made.end(T + to)
    return made
  }
  const transaction = (xid: string, at: number, ms: number, status = 'Committed') => {
    span(xid, BEGIN, at, at + 1, BEGUN)
    span(xid, COMMIT, at + ms - 1, at + ms, { [Attribute.Status]: status })
  }
  return { buffer, span, transaction }
}

function waterfall(...buffers: SpanBuffer[]) {
  const spans = buffers.flatMap((buffer, i) => buffer.spansOf(XID).map((span) => ({ ...span, process: `p${i}` })))
  return waterfallOf({ head: buffers.flatMap(({ heads }) => heads).reduce(mergeHeads), spans }, [])
}

slowTest('a full buffer keeps old slow and failed traces', (t) => {
  const { buffer, transaction } = recorder(2 * MIB)
  const count = 10_000
  for (let i = 0; i < count; i++)
    transaction(`h:1:${i}`, i * 10, i % 500 === 0 ? 900 : 10, i % 50 === 1 ? 'Rollbacked' : 'Committed')
  t.true(buffer.bytes <= 2 * MIB && buffer.heads.length < count / 5)
  for (let i = 0; i < count; i += 500)
    t.deepEqual([buffer.spansOf(`h:1:${i}`).length, buffer.spansOf(`h:1:${i + 1}`).length], [2, 2])
})

test('one trace cannot fill the buffer, and long texts are cut', (t) => {
  const { buffer, span, transaction } = recorder(MIB)
  transaction('h:1:2', 0, 10)
  for (let i = 0; i < 1_000; i++) span(XID, REGISTER, i, i + 1, { [Attribute.Resource]: '库\n'.repeat(10_000) })
  span('x'.repeat(1_000), REGISTER, 0, 1)
  const spans = buffer.spansOf(XID)
  t.deepEqual(
    buffer.heads.map(({ dropped }) => dropped),
    [0, 1_000 - spans.length]
  )
  t.true(buffer.bytes < MIB / 4)
  t.is(spans.at(-1)!.attributes[Attribute.Resource], `${'库\n'.repeat(199)}库…`)
})

measurement('a buffer takes less than 32 MiB, whatever it is filled with', (t) => {
  const used = () => {
    collectGarbage()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return (heapUsed + arrayBuffers) / MIB
  }
  const before = used()
  const { buffer, span } = recorder()
  for (const [perTrace, length] of [
    [1, 30_000],
    [16, 300],
    [30, 10],
    [5_000, 1_000]
  ] as const) {
    for (let i = 0; i < 100_000; i++) {
      const text = String(i).padEnd(length, '库')
      span(`h:${perTrace}:${Math.floor(i / perTrace)}`, BEGIN, i, i + 1, {
        [Attribute.Name]: text,
        [Attribute.Application]: text
      })
    }
    const mib = used() - before
    t.log(`${buffer.heads.length} traces of ${perTrace} spans: ${mib.toFixed(1)} MiB`)
    t.true(mib < 32)
  }
})

test('the console samples everything at a low load, and little at a high one or of large transactions', (t) => {
  const tracedAt = (perSecond: number, requests: number) => {
    const tracing = new Tracing({ provider: null, buffer: new SpanBuffer() })
    let traced = 0
    for (let i = 0; i < 20 * perSecond; i++) {
      const now = T + Math.floor(i / perSecond) * 1000
      for (let n = 0; n < requests; n++) tracing.requests.add(now)
      if (tracing.sample(now) && i >= perSecond) traced++
    }
    return traced / 19
  }
  t.is(tracedAt(30, 6), 30)
  for (const few of [tracedAt(4_000, 3), tracedAt(30, 24)]) t.true(few > 0.3 && few < 5, `${few} a second`)
})

test('of a flood of slow durations few are taken, and a slower one always', (t) => {
  const slowest = new Slowest()
  t.false(slowest.take(99, T))
  const taken = Array.from({ length: 10_000 }, (_, i) => slowest.take(200, T + i)).filter(Boolean)
  t.true(taken.length > 50 && taken.length < 100, `${taken.length} in 10 s`)
  t.true(slowest.take(250, T + 10_000))
})

for (const skew of [0, 5_000, -5_000]) {
  test(`the store is blamed if the clock of the node is off by ${skew} ms`, (t) => {
    const [gateway, node] = [recorder(), recorder()]
    gateway.span(XID, BEGIN, 0, 1, BEGUN)
    const link = gateway.span(gateway.span(XID, COMMIT, 10, 100, COMMITTED), SpanName.Link, 10, 100)
    node.span(link, SpanName.Step, skew + 11, skew + 12)
    node.span(link, SpanName.Append, skew + 12, skew + 99)
    t.is(waterfall(gateway.buffer, node.buffer).cause.text, 'The store took 87 of 100 ms')
    t.is(waterfall(gateway.buffer).cause.text, 'Missing spans: 90 of 100 ms')
    t.deepEqual(
      waterfall(node.buffer).spans.map(({ missing }) => missing),
      [false, true, false, false]
    )
  })
}

test('pauses between attempts count for what failed, and of parallel calls the last one counts', (t) => {
  const { buffer, span } = recorder()
  span(XID, BEGIN, 0, 1, BEGUN)
  span(XID, REGISTER, 10, 11, { 'error.type': 'LockKeyConflict' })
  span(XID, REGISTER, 60, 61)
  span(XID, RM_CALL.commit, 70, 80, { ...A, 'error.type': 'no-answer' })
  t.is(waterfall(buffer).cause.text, 'bank has not finished phase two of a: no-answer')
  span(XID, RM_CALL.commit, 1_000, 1_030, A)
  span(XID, RM_CALL.commit, 1_000, 1_010, { [Attribute.Resource]: 'b' })
  span(XID, COMMIT, 1_029, 1_030, COMMITTED)
  const { shares, cause } = waterfall(buffer)
  t.deepEqual(
    shares.map(({ kind, resource, ms }) => `${resource || kind} ${ms}`),
    ['a 960', 'locks 50', 'application 18', 'gateway 2']
  )
  t.is(cause.text, 'bank took 960 of 1,030 ms for a, with retries after no-answer')
})

test('only a parked request waits for a leader, because a lost one may have waited for anything', (t) => {
  const { buffer, span } = recorder()
  span(XID, BEGIN, 0, 1, BEGUN)
  const commit = span(XID, COMMIT, 1, 1_000, COMMITTED)
  span(commit, SpanName.Link, 1, 900, { 'error.type': 'lost' })
  span(commit, SpanName.Park, 900, 1_000)
  t.deepEqual(
    waterfall(buffer).shares.map(({ kind, ms }) => `${kind} ${ms}`),
    ['unknown 899', 'leader 100', 'gateway 1']
  )
})

test('a commit without a clear answer is no failure, but a refused begin is', (t) => {
  const outcomeAfter = (name: string, values: Values) => {
    const { buffer, span } = recorder()
    span(XID, name, 0, 1, values)
    return waterfall(buffer).outcome
  }
  t.is(outcomeAfter(COMMIT, { 'error.type': 'FailedStore' }), 'open')
  t.is(outcomeAfter(COMMIT, { [Attribute.Status]: 'UnKnown' }), 'open')
  t.is(outcomeAfter(BEGIN, { 'error.type': 'BeginFailed' }), 'failed')
})

test('a commit whose end no buffer has seen is not called failed, and a finished saga is not open', (t) => {
  const outcomes = ['CommitRetrying', 'CommitFailed', 'RollbackRetrying', 'Finished'].map((status) => {
    const { buffer, span } = recorder()
    span(XID, SpanName.Transaction, 0, 10, { [Attribute.Status]: status })
    return waterfall(buffer).outcome
  })
  t.deepEqual(outcomes, ['stuck', 'stuck', 'failed', 'finished'])
})

test('the end at the leader counts, whatever a late client is told', (t) => {
  for (const status of ['TimeoutRollbacked', 'Finished']) {
    const [gateway, node] = [recorder(), recorder()]
    node.span(XID, SpanName.Transaction, 0, 10, { [Attribute.Status]: status })
    gateway.span(XID, 'seata.TC/GlobalReport', 20, 21, COMMITTED)
    t.is(waterfall(gateway.buffer, node.buffer).status, status)
    t.is(waterfall(node.buffer, gateway.buffer).status, status)
  }
})

test('the reason for a rollback comes before what was slow', (t) => {
  const textOf = (cause: string, status: string, ms: number) => {
    const { buffer, span } = recorder()
    const root = new Tracing({ provider: null, buffer }).transactionSpan(XID, '', T)
    root.setAttribute(Attribute.Status, status).setAttribute(Attribute.Cause, cause)
    root.setAttribute(Attribute.Application, 'shop').end(T + ms)
    span(XID, SpanName.Append, 0, ms)
    return waterfall(buffer).cause.text
  }
  t.is(textOf('requested', 'Rollbacked', 200), 'shop asked for the rollback. The store took 200 of 200 ms')
  t.is(textOf('refused-commit', 'TimeoutRollbacked', 9), 'Rolled back because a branch failed')
  t.is(textOf('operator', 'TimeoutRollbacked', 9), 'An operator asked for the rollback')
})
