// The causes for the first line of `status` and the console, from a leader that answers from a list.
import test from 'ava'
import { nameSources } from '../../../plugin/admin/traces/name-sources.ts'
import { countIn, newTally } from '../../../tc-core/counts/tally.ts'

const MINUTE = 1_800_000_000_000

test('the causes are those of the rollbacks that were counted, also if they began before the period', async (t) => {
  const rollback = (reason: string, ended: number, ms: number) => ({
    xid: `tc:1:${ended}`,
    name: 'buy',
    application: 'shop',
    status: 'Rollbacked',
    stage: 'ended',
    cause: { kind: 'requested', reason },
    begun: ended - ms,
    ended
  })
  const counted = Array.from({ length: 20 }, (_, i) =>
    i < 4 ? rollback('SOLD_OUT', MINUTE + 100 + i, 10) : rollback('ETIMEDOUT', MINUTE + 100 + i, 30_000)
  )
  const history = [...counted, rollback('EARLIER', MINUTE - 1, 10)]
  const tally = newTally({ application: 'shop', name: 'buy', outcome: 'rolled-back' })
  for (const { xid, begun, ended } of counted) countIn(tally, ended - begun, begun, xid)
  const counts = { names: [tally], steps: [], examples: [], since: 0, minutesSince: 0, inMemory: false }
  const askAll = async ({ ask, filter }: any) => ({
    answers: [
      ask === 'counts' ? { counts, reach: [0, 0] } : { items: history.filter(({ begun }) => begun >= filter.from) }
    ]
  })
  const sources = {
    leaders: { askAll },
    operations: { overview: async () => null },
    gather: async () => ({ traces: [], unavailable: [] }),
    gateways: async () => ({ reports: [], unavailable: [] })
  }
  const { items } = await nameSources(sources as never, () => 90, MINUTE + 5_000).causes('buy', 1, counted.length)
  t.deepEqual(
    items.map(({ subject, count }) => `${count} ${subject}`),
    ['16 ETIMEDOUT', '4 SOLD_OUT']
  )
})
