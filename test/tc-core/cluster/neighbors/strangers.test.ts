// Peers that know a store's data, and do not use that store. The simulator has them under load.

import test from 'ava'
import { HOLD_MS, MAX_HELD_FRAMES, Strangers } from '../../../../tc-core/cluster/neighbors/strangers.ts'
import { RmGone } from '../../../../tc-core/link/link-frames.ts'
import { openMemory } from '../../../../tc-core/storage/memory.ts'
import { TestClock } from '../../../support/clock.ts'
import { recordingLog } from '../../../support/log.ts'
import { withProfile } from '../../../support/profile.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

function door(hasOnlyPeers = true) {
  const [members, clock, logger] = [new Map(), new TestClock(), recordingLog()]
  const cluster = { log: { state: { members } }, look: async () => {}, trouble: null } as never
  const strangers = new Strangers({ name: 'peer:me', cluster, clock, logger, hasOnlyPeers })
  function knock(name: string, frames = 1) {
    const seen: string[] = []
    const open = () => ({ frame: () => void seen.push('frame'), closed() {} })
    const end = strangers.admit(name, { close: () => void seen.push('closed') }, open)
    for (let n = 0; n < frames; n++) end.frame({ type: RmGone.code, clientId: 'a' })
    return seen
  }
  return { members, clock, logger, strangers, knock }
}

test('a gateway is heard when its peer is a member, and is held within limits until then', async (t) => {
  const { members, clock, logger, strangers, knock } = door()
  const [own, late, copy, loud] = [knock('me'), knock('late'), knock('copy'), knock('copy', MAX_HELD_FRAMES + 1)]
  t.deepEqual([own, late, copy, loud], [['frame'], [], [], ['closed']])
  members.set('peer:late', {})
  strangers.membersChanged()
  await clock.advance(HOLD_MS)
  t.deepEqual([late, copy], [['frame'], ['closed']])
  t.deepEqual(
    logger.lines.map(({ fields }) => fields),
    [{ peer: 'peer:copy' }]
  )
})

test('with a cluster key, gateways without a node are heard at once', (t) => {
  const { strangers, knock } = door(false)
  strangers.dialledBy('peer:copy')
  t.deepEqual([knock('separate'), knock('copy')], [['frame'], []])
})

test('a peer that starts on a store which has gone back in time learns that it is no copy', async (t) => {
  const cluster = new VirtualCluster({ fragments: 1 })
  const start = (n: number) => {
    const storage = withProfile(openMemory(cluster.data), { linearizableReads: false })
    return cluster.node(n, { name: `peer:${n}`, storage })
  }
  const first = await start(1)
  await cluster.advance(1_000)
  const goBack = cluster.backUp()
  await cluster.settle(first.changeSettings({ replicas: 3 }))
  goBack()
  const second = await start(2)
  await cluster.advance(6_000)
  t.regex(second.troubles.join(), /lost data/)
  t.is(second.leads(), 0)
})
