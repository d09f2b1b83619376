// The report of a repair whose end meets a second failover, or a wrong clock.
import test from 'ava'
import { REPORTED_MS, RollCall } from '../../../tc-core/node/store-repair/roll-call.ts'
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
  for (const peer of peers) await peer.noteEnd(call)
  t.deepEqual((await first.storedReport())!.xids.toSorted(), ['xid of peer:a', 'xid of peer:b'])
})

for (const hours of [8, -8])
  test(`a repair is reported for an hour, although the clock is then corrected by ${hours} hours`, async (t) => {
    const [lane, keys, clock] = [openMemory().lane('0'), new Keys('test', 'meta'), new TestClock()]
    const start = (node: string) => new RollCall({ lane, keys, node, writer: 1n, clock })
    const peer = start('peer:a')
    peer.noteLoss(['peer:a'], 0)
    const call = (await peer.join(null, true))!
    await peer.noteEnd(call)
    clock.today += hours * 3_600_000
    clock.pass(REPORTED_MS - 1)
    t.is(peer.report?.at, call.at)
    clock.pass(1)
    t.is(peer.report, null)

    const later = start('peer:b')
    await later.noteEnd(call)
    clock.today = call.at + REPORTED_MS - 1
    t.is(later.report?.at, call.at)
    clock.pass(1)
    t.is(later.report, null)
  })
