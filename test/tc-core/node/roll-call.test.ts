// The report of a repair whose end meets a second failover.
import test from 'ava'
import { RollCall } from '../../../tc-core/node/store-repair/roll-call.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { TestClock } from '../../support/clock.ts'

test('a report that is lost together with the answers gets the transactions of every peer again', async (t) => {
  const [lane, keys, clock] = [openMemory().lane('0'), new Keys('test', 'meta'), new TestClock()]
  const names = ['peer:a', 'peer:b']
  const peers = names.map((node) => {
    const peer = new RollCall({ lane, keys, node, writer: 1n, clock })
    peer.noteLoss(names, 0)
    peer.xids.add(`xid of ${node}`)
    return peer
  })
  const first = peers[0]!
  const call = (await first.join(null, true))!
  for (const peer of [...peers, first]) await peer.answer(call)
  await lane.delete([keys.repaired, ...names.map((name) => keys.answer(name))])
  for (const peer of peers) await peer.reportOf(call)
  t.deepEqual((await first.storedReport())!.xids.toSorted(), ['xid of peer:a', 'xid of peer:b'])
})
