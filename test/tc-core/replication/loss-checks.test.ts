// A reader and a claimant of a log trust no record that a snapshot covers, and no claim that the store has lost.

import test from 'ava'
import { claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { storeWith } from '../../support/profile.ts'
import { controlled } from '../../support/storage.ts'
import { keys, type Replica, replica, snapshot, write } from './replicas.ts'

test('records that were read together with a new manifest are read again', async (t) => {
  const data = new MemoryData()
  const leader = replica(data, 'a')
  await claim(leader)
  const covered = await snapshot(leader, ['one'])
  const first = new Map(data.values)
  await snapshot(leader, ['two', 'three'])

  // The reader has the records up to the first snapshot from its link, and so knows no manifest.
  let isStale = false
  const second = data.values.get(keys.manifest(2))!
  const before = (call: string, key: string) => {
    if (!isStale) return
    // Only the search for further manifests gets an old answer.
    if (call === 'get' && key === keys.manifest(2)) data.values.delete(key)
    else data.values.set(keys.manifest(2), second)
  }
  const reader = replica(data, 'b', controlled(data, { before }).lane('0'))
  const newest = new Map(data.values)
  const show = (values: Map<string, Buffer>) => {
    data.values.clear()
    for (const entry of values) data.values.set(...entry)
  }
  show(first)
  await catchUp(reader)
  Object.assign(reader.position, { manifest: 0, snapshot: 0, chunks: 0 })
  show(newest)

  // A late attempt of another writer fills an index that the second snapshot has freed.
  const late = { kind: RecordKind.Data, index: covered + 1, term: 1, writer: 9n, node: 'c', payload: Buffer.from('x') }
  data.values.set(keys.entry(late.index), encodeRecord(late))
  isStale = true
  await catchUp(reader)
  t.deepEqual(reader.history, ['one', 'two', 'three'])
})

for (const linearizableReads of [true, false]) {
  const outcome = linearizableReads ? 'fences the process' : 'is only waited for if reads may be stale'
  test(`a claim that is confirmed and cannot be read ${outcome}`, async (t) => {
    const data = new MemoryData()
    const leader = replica(data, 'a')
    await claim(leader)
    const key = keys.entry((await write(leader, ['one'])) + 1)
    const before = (call: string) => void (call === 'getMany' && data.values.delete(key))
    const losses: string[] = []
    let hasTrouble = false
    const log: Replica = {
      ...replica(data, 'b', controlled(data, { before }).lane('0')),
      storage: storeWith({ linearizableReads }),
      onLoss: (error) => void losses.push(error.message),
      onTrouble: (error) => void (hasTrouble ||= error !== null),
      abandoned: () => hasTrouble
    }
    await catchUp(log)
    await t.throwsAsync(claim(log), { instanceOf: Abandoned })
    t.deepEqual(
      losses.map((loss) => loss.includes(`${key} is missing`)),
      linearizableReads ? [true] : []
    )
  })
}
