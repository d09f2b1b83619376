// The history in a backup, while its leader merges and deletes segments.
import test from 'ava'
import { StoreCalls } from '../../../tc-core/backup/store-calls.ts'
import { withSegment } from '../../../tc-core/history/catalog.ts'
import { type Chain, Segments } from '../../../tc-core/history/segments.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { controlled } from '../../support/storage.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf, restoreTo } from './virtual-backup.ts'

function segmentsOf(cluster: VirtualCluster, chain: Chain = 'history'): Segments {
  const access = new StoreCalls('test', cluster.machine('10.0.9.2')).access(openMemory(cluster.data), 0)
  return new Segments(access, access.keys, syncPacker, chain)
}

test('the restored history has the newest catalog, all of its segments, and no others', async (t) => {
  const source = new VirtualCluster({ fragments: 1 })
  ;(await source.node(1)).kill()
  const segments = segmentsOf(source)
  const add = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const row = { kind: 0, level: 0, count: 1, from: 1, to: 1, bytes: 1, unpacked: 1 } as const
      await segments.add(Buffer.of(i), (catalog, n) =>
        withSegment(catalog, { ...row, n }, [], { bytes: [6, 6], since: 0 })
      )
      await segments.sweep()
    }
  }
  await add(70)
  let isOvertaken = false
  const first = controlled(source.data, {
    async before(kind, key) {
      if (isOvertaken || kind !== 'getMany' || key !== '{test:0}:h:00000000000067') return
      isOvertaken = true
      await add(30)
    }
  })
  const target = new VirtualCluster()
  await restoreTo(target, await backupOf(t, source, { first }))
  t.true(isOvertaken)
  const restored = segmentsOf(target)
  await restored.find()
  const numbers = restored.catalog.rows.map(({ n }) => n)
  t.deepEqual(numbers, [95, 96, 97, 98, 99, 100])
  t.deepEqual(await restored.read(numbers), await segments.read(numbers))
  t.is([...target.data.values].filter(([key, value]) => key.includes(':h:') && value.length > 1).length, 6)

  const warnings: string[] = []
  const warn = (text: string) => void warnings.push(text)
  source.data.values.delete('{test:0}:h:00000000000097')
  await backupOf(t, source, { warn })
  source.data.values.get('{test:0}:h:00000000000100')!.fill(9)
  await backupOf(t, source, { warn })
  t.deepEqual(warnings, [
    'the history of fragment 0 lacks segments',
    'the history of fragment 0 is left out: format 9 of the history is not known to this version'
  ])
})

test('the counts are restored too', async (t) => {
  const [source, target] = [new VirtualCluster({ fragments: 1 }), new VirtualCluster()]
  ;(await source.node(1)).kill()
  const counts = segmentsOf(source, 'counts')
  const row = { n: 1, kind: 0, level: 0, count: 1, from: 1, to: 1, bytes: 1, unpacked: 1 } as const
  await counts.add(Buffer.of(7), (catalog) => ({ ...catalog, rows: [row] }))
  await restoreTo(target, await backupOf(t, source, {}))
  const [restored] = await segmentsOf(target, 'counts').read([1])
  t.is(restored?.at(-1), 7)
})
