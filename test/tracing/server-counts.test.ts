// What a gateway counts of transactions at Java servers, also of those whose end it never sees.
import test from 'ava'
import { MAX_SLOW, ServerCounts } from '../../gateway/tracing/server-counts.ts'
import { HOUR_MS } from '../../tc-core/counts/tally.ts'
import { CountedNames } from '../../tc-core/telemetry/counted-names.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'

function gateway() {
  const clock = { time: 0, now: () => clock.time, steady: () => clock.time, defer: queueMicrotask.bind(globalThis) }
  const counts = new ServerCounts(new CountedNames(), clock)
  const names = { application: 'shop', group: '', name: 'pay', services: [] }
  // All XIDs end alike, so they compete for one slot.
  const begin = (n: number) => {
    const xid = `host${n}:8091:1234567890`
    counts.began({ ...names, xid, since: 0, timeout: 60_000, called: null, calledAt: 0, hasOutline: false })
    return xid
  }
  const outcomes = async () => {
    const { names, open } = await counts.report({ from: 0, to: HOUR_MS, step: HOUR_MS })
    return { ...Object.fromEntries(names.map(({ outcome, count }) => [outcome, count])), open: open.length }
  }
  return { clock, counts, begin, outcomes }
}

test('each is counted once: as its TM is told, or after its timeout as its RMs were', async (t) => {
  const { clock, counts, begin, outcomes } = gateway()
  const xids = [0, 1, 2, 3].map(begin)
  counts.told(counts.find(xids[0]!)!, GlobalStatus.Committed)
  counts.told(counts.find(xids[3]!)!, GlobalStatus.RollbackFailed)
  t.deepEqual(await outcomes(), { committed: 1, stuck: 1, open: 2 })
  counts.called(xids[1]!, 'rollback')
  clock.time = 80_000
  t.deepEqual(await outcomes(), { committed: 1, stuck: 1, 'rolled-back': 1, finished: 1, open: 0 })
})

test('limit: above 50,000 open ones, the outcome of further ones is not known', async (t) => {
  const { begin, outcomes } = gateway()
  for (let n = 0; n <= MAX_SLOW + 3; n++) begin(n)
  t.deepEqual(await outcomes(), { finished: 3, open: 200 })
})
