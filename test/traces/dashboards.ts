// Runs the queries of a dashboard as Grafana would, and makes the trouble that its panels are about.
import type { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../client/client.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'
import type { Jaeger } from './jaeger.ts'
import type { Prometheus } from './prometheus.ts'

type Variable = Record<'name' | 'type' | 'query', string> & { allValue?: string; current?: { value: string } }

/**
 * Resolves with the number of queries when each has returned data. Variables have their first values.
 * @param typed values of text boxes
 */
export async function runQueries(
  { title, templating, panels }: (typeof DASHBOARDS)['cluster'],
  { prometheus, jaeger }: { prometheus?: Prometheus; jaeger?: Jaeger },
  typed: Record<string, string> = {}
): Promise<number> {
  const values = new Map([['__rate_interval', '1m']])
  const filled = (text: string) =>
    text.replace(/\$(\w+)/g, (_, name) => {
      if (!values.has(name)) throw new Error(`${title} has no variable ${name}`)
      return values.get(name)!
    })
  for (const { name, type, query, allValue, current } of templating.list as Variable[]) {
    let value = typed[name] ?? allValue ?? current?.value
    if (type === 'query') {
      const [, series = '', label = ''] = /^label_values\((.+), (\w+)\)$/.exec(filled(query))!
      await eventually(async () => (await prometheus!.labels(series, label)).length > 0, `${title}: ${query}`)
      value ??= (await prometheus!.labels(series, label))[0]
    }
    if (value !== undefined) values.set(name, value)
  }
  const queries = panels.flatMap((panel) => (panel.targets ?? []).map((target) => ({ panel: panel.title, target })))
  for (const { panel, target } of queries) {
    const {
      expr,
      query,
      exemplar,
      service,
      operation,
      tags = '',
      minDuration = '',
      limit
    } = target as Record<string, string | undefined>
    const hasData = async () => {
      if (query !== undefined) return (await jaeger!.trace(filled(query))) !== undefined
      if (expr === undefined) {
        const pairs = [...filled(tags).matchAll(/(\S+)="?([^"\s]+)/g)].map(([, key, value]) => [key, value])
        const search = { service: filled(service!), operation, limit, minDuration: filled(minDuration) }
        return (await jaeger!.search({ ...search, tags: Object.fromEntries(pairs) })).length > 0
      }
      if (exemplar && (await prometheus!.traces(filled(expr))).length === 0) return false
      return (await prometheus!.values(filled(expr))).some((value) => !Number.isNaN(value))
    }
    await eventually(hasData, `${title}: ${panel}: ${expr ?? 'search'}`)
  }
  return queries.length
}

/** Returns a function for one round: a commit, a rollback after a lock conflict, a rollback that fails, and a commit whose RM leaves. */
export async function troubleMaker(t: TestContext, port: number) {
  const connect = async (applicationId: string, resource: string) => {
    const client = await SeataClient.connect({ port, applicationId })
    t.teardown(() => client.close())
    client.keepAlive()
    await client.registerTM()
    await client.registerRM(resource)
    return client
  }
  const shop = await connect('shop', 'stock')
  let rounds = 0
  return async () => {
    const row = `stock:${++rounds}`
    const [holder, refused, dirty] = [
      (await shop.begin('buy')).xid,
      (await shop.begin('buy')).xid,
      (await shop.begin('buy')).xid
    ]
    const { PhaseTwo_Committed, PhaseTwo_Rollbacked, PhaseTwo_RollbackFailed_Unretryable } = BranchStatus
    shop.onBranch = ({ xid }, kind) =>
      kind === 'commit' ? PhaseTwo_Committed : xid === dirty ? PhaseTwo_RollbackFailed_Unretryable : PhaseTwo_Rollbacked
    for (const xid of [holder, refused]) await shop.register(xid, 'stock', BranchType.AT, row)
    await shop.register(dirty, 'stock', BranchType.AT, `dirty:${rounds}`)
    for (const xid of [refused, dirty]) await shop.rollback(xid)
    const bank = await connect('bank', 'account')
    bank.onBranch = ({ xid }) => {
      // The commit of the previous round is retried here.
      if (xid === holder) bank.close()
      return PhaseTwo_Committed
    }
    await bank.register(holder, 'account', BranchType.TCC)
    await shop.commit(holder)
    await shop.commit((await shop.begin('look')).xid)
    return { row, holder, refused }
  }
}
