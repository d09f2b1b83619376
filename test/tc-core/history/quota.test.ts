// The history in a store with a quota.
import test from 'ava'
import { DEFAULT_HISTORY, HistorySettings } from '../../../tc-core/history/settings.ts'

function sizeOf(chosen: number | null, quotaBytes: number | null, shards = 1): number {
  const settings = new HistorySettings({
    days: 1,
    bytes: chosen ?? DEFAULT_HISTORY.bytes,
    isChosen: chosen !== null,
    fragments: 1
  })
  settings.fitInto({ quotaBytes, shards })
  return settings.bytes[0] + settings.bytes[1]
}

test('the default history gets a quarter of the quota if it would take more than half', (t) => {
  const { bytes } = DEFAULT_HISTORY
  t.is(sizeOf(null, null), bytes)
  t.is(sizeOf(null, 2 * bytes), bytes)
  t.is(sizeOf(null, 1.5 * bytes), (1.5 * bytes) / 4)
  t.is(sizeOf(bytes, 1.5 * bytes), bytes, 'the same size, but chosen')
})

test('a chosen size is cut only if it cannot fit into all shards', (t) => {
  t.is(sizeOf(700, 1_000), 700)
  t.is(sizeOf(2_000, 1_000, 3), 2_000)
  t.is(sizeOf(900, 1_000), 250)
})
