// Which disks a process watches.
import test from 'ava'
import { Resources } from '../../../plugin/alerts/resources.ts'
import { TestClock } from '../../support/clock.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'

test('the disks of stores in folders are measured, and no others', async (t) => {
  const [own, etcd] = [temporaryDirectory(t), temporaryDirectory(t)]
  const clock = new TestClock()
  const urls = [`sqlite:${own}`, `etcd:${etcd}`, `lmdb:${own}/missing`, 'etcd://tmp', 'shared:/', 'memory:', '']
  const resources = new Resources(() => urls, clock)
  t.teardown(resources.stop)
  await clock.advance(5_000)
  await eventually(() => resources.disks.length > 0)
  t.deepEqual(
    resources.disks.map(({ folder }) => folder),
    [own, etcd]
  )
  t.true(resources.disks.every(({ freeBytes, sizeBytes }) => freeBytes > 0 && freeBytes <= sizeBytes))
})
