// The history in a store with a quota.
import test from 'ava'
import { HistorySettings } from '../../../tc-core/history/settings.ts'

test('a history that would take more than half of the quota gets a quarter', (t) => {
  const settings = new HistorySettings({ days: 1, bytes: 800, fragments: 1 })
  const sizes = [null, 1_600, 1_000].map((quota) => {
    settings.fitInto(() => quota)
    return settings.bytes[0] + settings.bytes[1]
  })
  t.deepEqual(sizes, [800, 800, 250])
})
