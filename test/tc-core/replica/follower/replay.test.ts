// A start with a long log reports its progress, in its own logs and in its health.
import test from 'ava'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { SingleNode } from '../../../../tc-core/node/single-node.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { NodeHarness } from '../../../support/coordinator.ts'
import { eventually } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { controlled } from '../../../support/storage.ts'

test('reading a long log reports the fragment, the position and the total every few seconds', async (t) => {
  const data = new MemoryData()
  const h = new NodeHarness({ storage: openMemory(data), snapshots: { records: 1e9 } })
  await h.node.start()
  for (let i = 0; i < 400; i++) await h.begin()
  const { index } = h.node.health.fragments[0]!
  await h.node.stop(1000)

  // Every read takes a second on this clock.
  let now = 1e9
  const seen: (string | null)[] = []
  const logger = recordingLog()
  const storage = controlled(data, {
    before: (kind) => {
      const { ok, fragments } = node.health
      if (kind !== 'getMany' || fragments[0]!.role !== 'starting') return
      now += 1_000
      t.false(ok)
      seen.push(fragments[0]!.trouble)
    }
  })
  const runtime = { ...systemRuntime, steady: () => now }
  const node = new SingleNode({ storage, cluster: 'test', name: 'n1', fragments: 1, logger, runtime })
  t.teardown(() => node.stop(0))
  await node.start()
  await eventually(() => node.health.ok)

  const told = logger.lines.filter(({ text }) => /^reading the log: record \d+ of \d+ \(\d+ %\)$/.test(text))
  t.true(told.length >= 3, `${told.length} lines`)
  for (const { fields } of told) t.like(fields, { fragment: 0, of: index })
  const [first, last] = [told[0]!.fields!, told.at(-1)!.fields!]
  t.true(first.index < last.index && first.percent < last.percent)
  t.true(seen.includes('reading the log'))
  t.true(seen.includes(told[0]!.text))
  t.is(node.health.fragments[0]!.trouble, null)
  t.is(node.health.fragments[0]!.progress, null)
})
