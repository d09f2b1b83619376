// At the end of a run, operators must find each transaction that has ended exactly once, with the right end, its reason, and all that
// operators have done, whoever led its fragment meanwhile.
import { ClusterOperations } from '../../gateway/operations/cluster-operations.ts'
import type { Cursor } from '../../tc-core/operator/operator.ts'
import { statusName } from '../../tc-core/wire/messages/codes.ts'
import { Breach } from '../tc-core/core/judge.ts'
import type { Cluster } from './cluster.ts'
import type { Judges } from './judges.ts'

const PAGE = 100

export async function findRecorded(cluster: Cluster, judges: Judges): Promise<void> {
  const [{ machine, process }] = cluster.gateways as [Cluster['gateways'][0]]
  const upstream = process!.links
  const operations = new ClusterOperations({ upstream, runtime: machine, ownClients: () => [], others: () => [] })
  const found = new Map<string, string>()
  let after: Cursor | undefined
  do {
    const page = await operations.transactions({}, { limit: PAGE, ended: true, ...(after && { after }) })
    if (page.unavailable.length > 0) throw new Breach(`the history of fragments ${page.unavailable} cannot be read`)
    for (const { xid, status, cause } of page.items) {
      if (found.has(xid)) throw new Breach(`${xid} is in the history twice`)
      if (!cause || cause.kind === 'unknown') throw new Breach(`the history does not say why ${xid} ended as ${status}`)
      found.set(xid, status)
    }
    after = page.next ?? undefined
  } while (after)
  for (const xid of judges.acted) {
    const { events } = (await operations.transaction(xid)) ?? {}
    if (!events) throw new Breach(`${xid} is not found by its XID`)
    judges.remembers(
      xid,
      events.map(({ text = '' }) => text)
    )
  }
  for (const { xid, ended, statuses } of judges.history.transactions.values()) {
    const status = found.get(xid)
    const end = statusName(statuses.at(-1)!.status)
    if (ended && status !== end) throw new Breach(`the history says ${status} of ${xid}, which ended as ${end}`)
    found.delete(xid)
  }
  if (found.size > 0) throw new Breach(`the history has ${[...found.keys()]}, which the logs do not know`)
}
