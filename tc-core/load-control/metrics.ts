// The metrics of load control, for all leaders or Java upstreams of a process.
import type { BeginLimit } from '../operator/operator.ts'
import { type Family, gauge, Histograms, histogram, SECONDS } from '../telemetry/metrics.ts'

export class LoadControlMetrics {
  readonly sources = new Set<{ readonly limits: readonly BeginLimit[] }>()
  readonly waits = new Histograms('outcome', SECONDS)

  get limits(): BeginLimit[] {
    return [...this.sources].flatMap(({ limits }) => limits)
  }

  families(node: string): Family[] {
    const sum = (field: 'limit' | 'waiting') => () => {
      const groups = Map.groupBy(this.limits, ({ application, name, row }) =>
        JSON.stringify([application, name, row.table])
      )
      return [...groups.values()].map((group) => {
        const { application: applicationId, name, row } = group[0]!
        const value = group.reduce((all, one) => all + one[field], 0)
        return { labels: { node, applicationId, name, table: row.table }, value }
      })
    }
    return [
      gauge('seata_hot_row_limit', 'Transactions that may run at once, while a hot row limits them.', sum('limit')),
      gauge('seata_hot_row_waiting', 'Begins that wait for their turn.', sum('waiting')),
      histogram('seata_hot_row_wait_seconds', 'How long begins have waited for their turn.', () =>
        this.waits.samples({ node })
      )
    ]
  }
}
