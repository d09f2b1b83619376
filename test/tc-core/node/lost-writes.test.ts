// Which writes a store has lost, if its chain of manifests has a gap.
import test from 'ava'
import { LostWrites } from '../../../tc-core/node/store-repair/lost-writes.ts'
import { ANY_VALUE, explainMissing } from '../../../tc-core/replication/anchor.ts'
import { Journal } from '../../../tc-core/replication/journal.ts'
import { encodeManifest } from '../../../tc-core/replication/snapshots.ts'
import type { Primary, StorageError } from '../../../tc-core/storage/common/port.ts'
import { storeWith } from '../../support/profile.ts'
import { keysOf, WrittenStore } from '../backup/loss/written-store.ts'

test('what a snapshot has trimmed is not lost, although the first manifest is missing', async (t) => {
  const { values, storage, calls, clock } = new WrittenStore()
  const keys = keysOf()
  for (const k of [2, 3])
    values.set(keys.manifest(k), encodeManifest({ k, index: 10 * k, term: 1, chunks: 1, checksum: 0 }))
  values.set(keys.chunk(30, 0), Buffer.from('chunk'))
  const access = calls.access(storage, 0)
  const primary = { read: (names) => access.lane.getMany(names) } as Primary
  const journal = new Journal(clock, storeWith({ primary }))
  journal.keep('record', keys, 25, Buffer.from('trimmed'))
  t.deepEqual(await new LostWrites(journal, primary, access).find(), [])
  // The witness in another store asks this at each start.
  const anchor = { key: keys.entry(25), prefix: ANY_VALUE, trimmedAt: 25 }
  const onTrouble = (error: StorageError | null) => void t.is(error, null)
  const witness = { storage, lane: access.lane, keys, sleep: clock.sleep, abandoned: () => true, onTrouble }
  t.like(await explainMissing(witness, anchor), { k: 3 })
})
