// Claims and transfers that must not count. The titles name the safety rules of docs/ARCHITECTURE.md.
import test from 'ava'
import { claim } from '../../../tc-core/replication/claim.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { replica, snapshot } from './replicas.ts'

test('safety rule 1: a claim at exactly the index of a snapshot is void', async (t) => {
  const data = new MemoryData()
  const [leader, frozen] = [replica(data, 'a'), replica(data, 'b')]
  await claim(leader)
  // A manifest is never deleted, so the anchor of the claim gives no warning.
  await snapshot(leader, ['one'])
  await catchUp(frozen)
  t.is(await snapshot(leader, ['two']), frozen.position.index + 1)
  t.false(await claim(frozen))
  await catchUp(frozen)
  t.deepEqual(frozen.history, ['one', 'two'])
})
