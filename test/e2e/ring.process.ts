// In a cluster of real processes, each gateway begins a transaction where the hash ring says.
import test from 'ava'
import { Ring } from '../../gateway/routing/ring.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { Cluster } from './cluster.ts'

/** Longer than a batch of begins lasts. */
const PAUSE_MS = 110
const IN_A_ROW = 32
const RING = new Ring([0, 1, 2, 3, 4, 5, 6, 7])

/** Whether an own fragment that came earlier on the ring was only skipped while it was over a fixed bound on its load. */
function followsRing(begun: number[], firstBatch: number, own: number[]): boolean {
  if (!begun.every((fragment) => own.includes(fragment))) return false
  return own.every((fragment) => {
    const whenChosen: number[] = []
    const whenSkipped: number[] = []
    for (const [n, chosen] of begun.entries()) {
      const excess = whenChosen.length * own.length - n
      const earlier = RING.fragmentOf(`shop:${firstBatch + n}`, (one) => one === fragment || one === chosen)
      if (chosen === fragment) whenChosen.push(excess)
      else if (earlier === fragment) whenSkipped.push(excess)
    }
    return whenChosen.length > 0 && Math.max(...whenChosen) < Math.min(...whenSkipped)
  })
}

test("begins follow the ring, and skip the fragments of the other gateway's node", async (t) => {
  const cluster = new Cluster(t, undefined, ['--fragments', `${RING.fragments.length}`])
  for (const name of ['n1', 'n2']) await cluster.node(name)
  const gateways = await Promise.all(['g1', 'g2'].map((name) => cluster.gateway(0, ['--name', name])))
  await cluster.settled()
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
      const own = RING.fragments.filter((fragment) => leaders.get(fragment) === `n${i + 1}`)
      return [...Array(1_000).keys()].some((first) => followsRing(begun.slice(-IN_A_ROW), first, own))
    }, 'begins in the order of the ring')
    const last = begun.slice(-IN_A_ROW)
    const { size } = new Set(last)
    t.notDeepEqual(last.slice(size), last.slice(0, -size), 'the fragments do not just take turns')
  }
})
