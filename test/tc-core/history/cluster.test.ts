// A cluster loses its leaders right after transactions have ended, before these are written. The next leaders complete the history, and
// know what operators did.
import { ClusterOperations } from '../../../gateway/operations/cluster-operations.ts'
import { DEFAULT_HISTORY, HistorySettings } from '../../../tc-core/history/settings.ts'
import type { Cursor, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { slowTest } from '../../support/slow-test.ts'
import { TestCluster } from '../cluster/cluster.ts'

const FRAGMENTS = 2

slowTest('failovers: every transaction that ended is found by every gateway', async (t) => {
  const cluster = new TestCluster(t, { fragments: FRAGMENTS, lockParts: 1, replicas: 3 })
  for (const name of ['n1', 'n2', 'n3']) {
    await cluster.node(name, { historySettings: HistorySettings.of({ ...DEFAULT_HISTORY, fragments: FRAGMENTS }) })
  }
  await cluster.settled()
  const { links, client } = await cluster.gateway()
  const operations = new ClusterOperations({
    upstream: links,
    runtime: cluster.clock,
    ownClients: () => [],
    others: () => []
  })
  const tm = await client()
  const ended: string[] = []
  const run = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const { xid } = await tm.begin(`tx-${i}`)
      await (i % 3 === 0 ? tm.rollback(xid) : tm.commit(xid))
      ended.push(xid)
    }
  }
  const found = async () => {
    const items: TransactionSummary[] = []
    let after: Cursor | undefined
    do {
      const page = await operations.transactions({}, { limit: 7, ended: true, ...(after && { after }) })
      items.push(...page.items)
      after = page.next ?? undefined
    } while (after)
    return items
  }
  const paused = (await tm.begin('paused')).xid
  await tm.register(paused, 'db', 0, 't:1')
  const ann = (reason: string) => ({ by: 'ann', reason })
  for (const action of ['rollback', 'pause'] as const) {
    t.is((await operations.act({ action, xid: paused }, ann('a test'))).refused, null)
  }
  for (const victim of ['n1', 'n2']) {
    await run(30)
    const { xid } = await tm.begin('stuck')
    await operations.act({ action: 'rollback', xid }, ann(`because of ${victim}`))
    ended.push(xid)
    cluster.kill(victim)
    await cluster.led()
    const cause = async (xid: string) => (await operations.transaction(xid))?.cause
    t.deepEqual(await cause(xid), { kind: 'operator', ...ann(`because of ${victim}`) }, 'of one that has ended')
    t.deepEqual(await cause(paused), { kind: 'operator', ...ann('a test') }, 'of a live one')
    const items = await found()
    t.deepEqual(items.map(({ xid }) => xid).sort(), ended.toSorted(), `without ${victim}`)
    t.is(items.filter(({ status }) => status === 'Rollbacked').length, Math.floor(ended.length / 3))
  }
})
