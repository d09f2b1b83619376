// A sample of the history gives each part of a period the share of its transactions.
import test from 'ava'
import { systemRuntime as clock } from '../../../tc-core/base/runtime.ts'
import { ORDINARY, type Row } from '../../../tc-core/history/catalog.ts'
import { mergeSamples, sample } from '../../../tc-core/history/sample.ts'

/** One transaction begins in each ms. Old segments are merged, and so larger. */
const ROWS = Array.from({ length: 60 }, (_, n): Row => {
  const [from, count] = n < 20 ? [n * 200, 200] : [4_000 + (n - 20) * 50, 50]
  return { n, kind: ORDINARY, level: 0, count, from, to: from + count - 1, bytes: 1, unpacked: 1 }
})
const lineOf = (begun: number) => JSON.stringify({ xid: `x:1:${begun}`, begun, branchList: [], events: [] })

for (const [from, to, segments, expectedReads] of [
  [0, 6_000, 12, 12],
  [3_900, 4_200, 12, 6],
  [0, 6_000, 999, 16]
] as const)
  test(`a third of the sample is from the first third of ${from} to ${to}, with ${expectedReads} reads`, async (t) => {
    let reads = 0
    const read = async ([row]: readonly Row[]) => {
      reads++
      return [Buffer.from(Array.from({ length: row!.count }, (_, i) => lineOf(row!.from + i)).join('\n'))]
    }
    const source = { rows: ROWS, read, unwritten: [], fragment: 0, clock, until: Number.POSITIVE_INFINITY }
    const { items, total } = await sample({ ...source, filter: { from, to }, limit: 96, segments, view: (one) => one })
    t.deepEqual([items.length, Math.round(total!), reads], [96, to - from, expectedReads])
    t.true(Math.abs(items.filter(({ begun }) => begun < from + (to - from) / 3).length - 32) <= 4)
  })

test('a busy fragment has more of the merged sample than a quiet one', (t) => {
  const parts = [{ items: [...'aaaaa'], total: 400 }, { items: [...'bbbbb'], total: 100 }, { items: [] }]
  t.is(mergeSamples(parts, 5).items.join(''), 'aaaab')
})
