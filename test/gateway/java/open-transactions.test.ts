// A group may move only if all fragments were asked for its open transactions, while a cluster adds some.
import test from 'ava'
import { openAtNodes } from '../../../gateway/java/open-transactions.ts'
import type { GroupRecord } from '../../../tc-core/link/group-state.ts'
import { FakeUpstream } from '../fake-upstream.ts'

/** A GlobalStatusResult: success, no error, Finished. */
const FINISHED = Buffer.from('001001000f', 'hex')

function start(fragments: number) {
  const cluster = { fragments, led: fragments, whileConfirming: () => {} }
  const nodes = new FakeUpstream()
  nodes.exists = (fragment) => fragment < cluster.fragments
  nodes.on = (request) => {
    cluster.whileConfirming()
    request.answer(FINISHED)
  }
  const none = { term: 1, open: 0, oldest: 0, wait: 0, xids: [] }
  const openTransactions = async () => Array.from({ length: cluster.led }, (_, fragment) => ({ fragment, ...none }))
  return { cluster, nodes, ask: openAtNodes(nodes, { openTransactions } as unknown as GroupRecord) }
}

test('all fragments have answered, and none was added meanwhile', async (t) => {
  const { cluster, ask } = start(2)
  t.is((await ask(['shop'])).open, 0)
  cluster.led = 1
  await t.throwsAsync(ask(['shop']), { message: 'some fragments have no leader' })
  t.is((await ask(['shop'], 'forecast')).open, 0, 'a change of leader does not refuse a move before it has begun')
  cluster.led = 2
  cluster.whileConfirming = () => void (cluster.fragments = 3)
  await t.throwsAsync(ask(['shop']), { message: 'the cluster has added or removed a fragment' })
})

test('the reason is named if a leader refuses to confirm its count', async (t) => {
  const { nodes, ask } = start(1)
  nodes.on = (request) => request.refuse('lost')
  await t.throwsAsync(ask(['shop']), { message: 'fragment 0 does not answer: lost' })
})
