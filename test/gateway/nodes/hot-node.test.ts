// Transactions begin away from their rows only if one node guards nearly all of them, and cannot keep up.
import test from 'ava'
import { HotNode } from '../../../gateway/nodes/hot-node.ts'

/** Node n leads the fragments n and n + `size`. The first node is overloaded. */
function cluster(size: number) {
  const nodes = Array.from({ length: size }, (_, n) => ({ busy: n === 0 ? 95 : 10, waiting: n === 0 ? 300 : 0 }))
  const hot = new HotNode((fragment) => nodes[fragment % size])
  hot.fragmentsChanged(Array.from({ length: 2 * size }, (_, fragment) => fragment))
  /** Where the last of many transactions begin whose homes are these in turn. */
  const places = (...homes: number[]) => {
    const all = Array.from({ length: 1_000 }, () => homes.map((home) => hot.fragmentFor(home)))
    return all.at(-1)
  }
  return { nodes, hot, places }
}

test('the node with the fewest waiting requests helps, as long as it has fewer than the hot one', (t) => {
  const { nodes, places } = cluster(3)
  nodes[1]!.waiting = 20
  t.deepEqual(places(0, 3), [2, 2])
  nodes[2]!.waiting = 21
  t.deepEqual(places(0), [1])
  nodes[1]!.waiting = nodes[2]!.waiting = 300
  t.deepEqual(places(3), [3])
})

test('a node that keeps up gets no help, nor does one that only waits for the store', (t) => {
  const short = cluster(3)
  short.nodes[0]!.waiting = 255
  t.deepEqual(short.places(0), [0])
  const idle = cluster(3)
  idle.nodes[0]!.busy = 79
  t.deepEqual(idle.places(0), [0])
})

test('help goes on although it has made the node less busy', (t) => {
  const { nodes, places } = cluster(2)
  const atLoad = (busy: number) => {
    nodes[0]!.busy = busy
    return places(0)![0]
  }
  t.deepEqual([80, 50, 49, 79, 80].map(atLoad), [1, 1, 0, 0, 1])
})

test('if other nodes guard a third of the transactions, all begin near their rows', (t) => {
  const { places } = cluster(3)
  t.deepEqual(places(0, 0, 0, 0, 2), [1, 1, 1, 1, 2])
  t.deepEqual(places(0, 0, 2), [0, 0, 2])
})

test('limit: four nodes help', (t) => {
  const { nodes, hot, places } = cluster(30)
  places(0)
  const helpers = new Set<number>()
  for (let n = 0; n < 100; n++) {
    const fragment = hot.fragmentFor(0)
    nodes[fragment]!.waiting++
    helpers.add(fragment)
  }
  t.deepEqual([...helpers], [1, 2, 3, 4])
})

test('fragments without a leader neither help nor get help', (t) => {
  const leaders = new Map([[0, { busy: 100, waiting: 1_000 }]])
  const hot = new HotNode((fragment) => leaders.get(fragment))
  hot.fragmentsChanged([0, 1])
  for (const home of [0, 1]) t.is(Array.from({ length: 1_000 }, () => hot.fragmentFor(home)).at(-1), home)
})
