// A gateway in front of real nodes learns the homes of rows, and begins transactions there.

import { lockHomes } from '../../../tc-core/homes/lock-homes.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../../tc-core/wire/xid.ts'
import type { SeataClient } from '../../client/client.ts'
import type { TestContext } from '../../support/context.ts'
import { slowTest } from '../../support/slow-test.ts'
import { TestCluster } from '../cluster/cluster.ts'

const TABLES = ['account', 'orders', 'stock', 't5']

async function start(t: TestContext, lockParts: number) {
  const cluster = new TestCluster(t, { fragments: 8, lockParts, replicas: 3 })
  for (const name of ['n1', 'n2']) await cluster.node(name)
  await cluster.settled()
  const { client } = await cluster.gateway()
  const c = await client()
  await c.registerRM('db')
  return { c, clock: cluster.clock }
}

/** The fragment in which the transaction began. */
async function buy(c: SeataClient, table: string, pk: number): Promise<number> {
  const { xid } = await c.begin(`buy ${table}`)
  await c.register(xid, 'db', BranchType.AT, `${table}:${pk}`)
  await c.commit(xid)
  return fragmentOf(xid)
}

slowTest('transactions of one name begin at the home of their table, once one of them has locked a row', async (t) => {
  const { c, clock } = await start(t, 1)
  const homes = lockHomes({ fragments: 8, lockParts: 1 })
  for (const table of TABLES) {
    const home = homes.of('db', table, '')
    // One transaction in 10 ms is observed: one of these within this time. A begin may also reach the home by chance.
    const followed = clock.steady() + 50
    let pk = 0
    while ((await buy(c, table, ++pk)) !== home || clock.steady() < followed) t.true(pk < 10_000)
    // Transactions that begin together elsewhere do so for 100 ms: this is longer.
    const until = clock.steady() + 400
    while (clock.steady() < until) t.is(await buy(c, table, ++pk), home, table)
  }
})

slowTest('if a table has many parts, its transactions stay spread', async (t) => {
  const { c } = await start(t, 64)
  const places = new Set<number>()
  for (let pk = 0; places.size < 4; pk++) {
    t.true(pk < 10_000)
    places.add(await buy(c, 'account', pk))
  }
})
