// A coordinator that stops writes what it knows, and leaves no timer that keeps its process alive.
import test from 'ava'
import { DEFAULT_HISTORY } from '../../../tc-core/history/settings.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { TestClock } from '../../support/clock.ts'
import { NodeHarness } from '../../support/coordinator.ts'

test('a stop saves the history at once', async (t) => {
  const runtime = TestClock.automatic(1)
  const data = new MemoryData()
  const harness = new NodeHarness({ storage: openMemory(data), history: DEFAULT_HISTORY, runtime })
  await harness.node.start()
  const xid = await harness.begin()
  t.is(await harness.outcome(xid), GlobalStatus.Rollbacked)
  const segments = () => [...data.values.keys()].filter((key) => key.includes(':h:')).length
  t.is(segments(), 0)
  await harness.node.stop(5_000)
  t.is(segments(), 1)
  t.is(runtime.timers, 0)
})
