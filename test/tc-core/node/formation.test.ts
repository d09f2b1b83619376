// How a cluster forms: in any order of starts, with any number of fragments, and with log lines that explain it.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { eventually } from '../../support/eventually.ts'
import { linuxTest } from '../../support/linux-test.ts'
import { stopwatch } from '../../support/measuring.ts'
import { slowTest } from '../../support/slow-test.ts'
import { Load, TestCluster } from '../cluster/cluster.ts'

/** The sockets of this process. One may be closed while they are listed. */
function ownSockets(): string[] {
  return readdirSync('/proc/self/fd').flatMap((file) => {
    try {
      return readlinkSync(`/proc/self/fd/${file}`)
    } catch {
      return []
    }
  })
}

/**
 * The open connections of this process to a port, according to the kernel. Its table also has those of other processes,
 * and can repeat a line if it changes while it is read.
 */
function connectionsTo(port: number): number {
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const lines = readFileSync('/proc/self/net/tcp', 'utf8').split('\n').slice(1)
  const sockets = lines.flatMap((line) => {
    const [, , remote, state, , , , , , inode] = line.trim().split(/\s+/)
    return remote === address && state === '01' ? `socket:[${inode}]` : []
  })
  return ownSockets().filter((socket) => sockets.includes(socket)).length
}

for (const order of [
  ['n1', 'n2', 'n3'],
  ['n3', 'n1', 'n2'],
  ['n2', 'n3', 'n1']
]) {
  slowTest(
    `three nodes that start at the same time, ${order.join()}: every fragment is led soon, and the log tells how`,
    async (t) => {
      const cluster = new TestCluster(t, { fragments: 4, lockParts: 1, replicas: 3 })
      const within = stopwatch(t)
      await Promise.all(order.map((name) => cluster.node(name, { snapshots: { records: 20 } })))
      await cluster.led()
      within(5_000)
      await cluster.settled()
      const { client } = await cluster.gateway()
      const c = await client()
      await c.registerRM('db')
      const load = new Load(t, c, 4)
      const lines = (text: string) =>
        cluster.log.lines.filter((line) => line.text === text).map(({ fields }) => fields!)
      await eventually(() => lines('snapshot saved, log trimmed').length > 0, 'a snapshot')
      await load.stop()
      for (const text of ['leads the fragment', 'follows the fragment']) {
        t.true(lines(text).length >= 4, text)
        for (const { fragment, term, index } of lines(text)) {
          for (const value of [fragment, term, index]) t.is(typeof value, 'number', text)
        }
      }
      for (const { fragment, index } of lines('snapshot saved, log trimmed')) t.true(fragment >= 0 && index > 0)
      t.deepEqual([...lines('the cluster has changed').at(-1)!.members].sort(), ['n1', 'n2', 'n3'])
    }
  )
}

for (const fragments of [3, 16, 64]) {
  linuxTest(
    `${fragments} fragments on three nodes: each has a leader, leads are even, and two nodes share one link a direction`,
    async (t) => {
      const cluster = new TestCluster(t, { fragments, lockParts: 1, replicas: 3 })
      for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
      await cluster.settled()
      t.is(
        cluster.shares.reduce((sum, share) => sum + share),
        fragments
      )
      for (const node of cluster.nodes.values()) {
        t.is(node.health.fragments.length, fragments)
        const { link } = node.health.members.find(({ name }) => name === node.health.name)!
        t.is(connectionsTo(Number(link.split(':')[1])), 2)
      }
    }
  )
}
