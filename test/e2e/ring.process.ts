// In a cluster of real processes, each gateway begins a transaction where the hash ring says.
import test from 'ava'
import { Ring } from '../../gateway/routing/ring.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { Cluster } from './cluster.ts'

/** Longer than a batch of begins lasts. */
const PAUSE_MS = 110
const IN_A_ROW = 20

test("begins follow the ring, and skip the fragments of the other gateway's node", async (t) => {
  const cluster = new Cluster(t)
  for (const name of ['n1', 'n2']) await cluster.node(name)
  const gateways = await Promise.all(['g1', 'g2'].map((name) => cluster.gateway(0, ['--name', name])))
  await cluster.settled()
  const ring = new Ring([0, 1, 2, 3, 4, 5, 6, 7])
  for (const [i, { port }] of gateways.entries()) {
    const client = await connect(t, { port, applicationId: 'shop' })
    await client.registerTM()
    const begun: number[] = []
    // While leaders move, a begin may use up several keys, so the run may start at any of them.
    await eventually(async () => {
      await realSleep(PAUSE_MS)
      begun.push(fragmentOf((await client.begin()).xid))
      if (begun.length < IN_A_ROW) return false
      const leaders = await cluster.leaders()
      const isOwn = (fragment: number) => Number(leaders.get(fragment) === `n${i + 1}`)
      const expected = Array.from({ length: 1_000 }, (_, batch) => ring.fragmentOf(`shop:${batch}`, isOwn))
      return expected.join().includes(begun.slice(-IN_A_ROW).join())
    }, 'begins in the order of the ring')
    t.true(new Set(begun).size > 1)
  }
})
