// How the logged bytes are divided among four stores, of which three were added to a running cluster.

import test from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { firstOrAll } from '../support/runs.ts'
import { StoredCluster } from '../tc-core/cluster/stores/stored-cluster.ts'

const LETTERS = [...'ABCD']
const PACE_MS = 2
/** A batch of begins lasts 100 ms, and there are 12 fragments. Shorter times would only show which had the last batches. */
const SAMPLE_MS = 1_000
const MEASURED_MS = 4_800

/** The branch of the n-th transaction. */
const WORKLOADS = {
  'transactions in one table': (n: number) => ({ name: 'hot', branchType: BranchType.AT, lockKey: `hot:${n}` }),
  'TCC transactions': () => ({ name: 'tcc', branchType: BranchType.TCC, lockKey: '' }),
  'transactions in 16 tables': (n: number) => ({
    name: `t${n % 16}`,
    branchType: BranchType.AT,
    lockKey: `t${n % 16}:${n}`
  })
}

for (const [title, branchOf] of firstOrAll(Object.entries(WORKLOADS))) {
  test.serial(`with ${title}, no store gets more than 1.25 times its share of the bytes`, async (t) => {
    const cluster = new StoredCluster({ fragments: 3, settings: { sampleInterval: SAMPLE_MS, maxFragments: 64 } })
    const { nodes, links, client } = await cluster.running(['A', 'A', 'A'], { snapshots: {} })
    links.announce('10.0.2.1:8091', '10.0.2.1:7091')
    for (const node of nodes) for (const letter of LETTERS.slice(1)) node.stores.give(cluster.storage(letter))
    await cluster.advance(8 * SAMPLE_MS)
    let failed = 0
    const transaction = async (n: number) => {
      cluster.time.after(PACE_MS, () => void transaction(n + 1))
      const { name, ...branch } = branchOf(n)
      const { xid } = await client.request({ type: 1, timeout: 60_000, transactionName: name })
      failed +=
        1 - (await client.request({ type: 11, xid, resourceId: 'db', applicationData: '', ...branch })).resultCode
      await client.request({ type: 7, xid, extraData: '' })
    }
    void transaction(0)
    await cluster.advance(20 * SAMPLE_MS)
    const sizes = () =>
      LETTERS.map((letter) => [...cluster.values(letter).values()].reduce((sum, { length }) => sum + length, 0))
    const before = sizes()
    await cluster.advance(MEASURED_MS)
    const written = sizes().map((size, i) => size - before[i]!)
    const shares = written.map((bytes) => (bytes * LETTERS.length) / written.reduce((a, b) => a + b))
    t.log(shares.map((share) => share.toFixed(2)).join(' '), nodes[0]!.events.map(({ event }) => event).join(' '))
    t.is(failed, 0)
    t.true(Math.max(...shares) <= 1.25)
    t.true(nodes[0]!.events.filter(({ event }) => event === 'moved').length <= 2, 'tables do not keep moving')
  })
}
