// Gateways divide the nodes among themselves.
import test from 'ava'
import { ownNodes } from '../../../gateway/nodes/own-nodes.ts'

const names = (prefix: string, count: number) => Array.from({ length: count }, (_, n) => `${prefix}${n}`)

test('every node has the same share, and a gateway as few nodes as that allows', (t) => {
  for (let g = 1; g <= 7; g++) {
    for (let n = 1; n <= 7; n++) {
      const [gateways, nodes] = [names('g', g), names('n', n)]
      // Each gateway lists itself first.
      const own = gateways.map((me) => ownNodes(me, [me, ...gateways.filter((other) => other !== me)], nodes))
      t.deepEqual(
        nodes.map((node) => own.flat().filter((one) => one === node).length),
        Array(n).fill(g)
      )
      for (const some of own) t.true(new Set(some).size <= Math.ceil(n / g) + (n % g && g % n ? 1 : 0))
    }
  }
})

test('a gateway that the others do not know has no nodes of its own', (t) => {
  t.deepEqual(ownNodes('g9', ['g1'], ['n1', 'n2']), [])
})
