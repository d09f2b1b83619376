// A node that is much busier than others gets fewer of the transactions that would best begin there.
import test from 'ava'
import { LoadShares, type Node } from '../../../gateway/nodes/load-shares.ts'

/** How many of 100 transactions begin at the node. */
const taken = (shares: LoadShares, node: Node | undefined, waiting = 0) =>
  Array.from({ length: 100 }, () => shares.takes(node, waiting)).filter(Boolean).length

test('a node gets everything while no other could help', (t) => {
  const shares = new LoadShares()
  const [idle, half, full, almost] = [0, 69, 100, 81].map((busy) => ({ busy })) as [Node, Node, Node, Node]
  for (let n = 0; n < 5; n++)
    for (const pair of [
      [half, idle],
      [full, almost]
    ])
      shares.sample(pair[0]!, pair)
  t.deepEqual([taken(shares, half), taken(shares, full), taken(shares, full, 1_000)], [100, 100, 100])
})

test('its share falls with every sample from the third in which it is busier, and never to nothing', (t) => {
  const shares = new LoadShares()
  const [busy, other] = [{ busy: 95 }, { busy: 40 }]
  const parts = Array.from({ length: 8 }, () => {
    shares.sample(busy, [busy, other, { busy: null }])
    return taken(shares, busy)
  })
  t.deepEqual(parts, [100, 100, 50, 25, 12, 6, 5, 5])
  t.is(taken(shares, other), 100)
})

test('its share comes back step by step', (t) => {
  const shares = new LoadShares()
  const node = { busy: 90 }
  for (let n = 0; n < 3; n++) shares.sample(node, [node, { busy: 10 }])
  node.busy = 60
  const parts = Array.from({ length: 6 }, () => {
    shares.sample(node, [node, { busy: 10 }])
    return taken(shares, node)
  })
  t.deepEqual(parts, [60, 70, 80, 90, 100, 100])
})

test('its share comes back at once if another node is busier now', (t) => {
  const shares = new LoadShares()
  const [node, other] = [{ busy: 90 }, { busy: 10 }]
  for (let n = 0; n < 5; n++) shares.sample(node, [node, other])
  other.busy = 100
  shares.sample(node, [node, other])
  t.is(taken(shares, node), 100)
})

test('a node that has not told its load gets everything until many requests wait', (t) => {
  const shares = new LoadShares()
  const silent = { busy: null }
  shares.sample(silent, [silent, { busy: 0 }])
  for (const node of [silent, undefined]) t.deepEqual([taken(shares, node, 255), taken(shares, node, 256)], [100, 0])
})
