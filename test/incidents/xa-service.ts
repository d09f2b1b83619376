// The client's real scan for prepared XA branches, and its metrics. The database and the verdict are stand-ins.
import type { BranchKey } from '../../plugin/client/xa/engine.ts'
import { metricsOf } from '../../plugin/client/xa/metrics.ts'
import { Recovery } from '../../plugin/client/xa/recovery.ts'
import { every } from '../../tc-core/base/runtime.ts'
import type { Site } from './site.ts'

const ID = 'stock-db#xa'
const SCAN_MS = 10_000

export class XaService {
  readonly prepared: BranchKey[] = []
  readonly #recovery: Recovery

  constructor({ operator: clock, log }: Site) {
    const own = { entries: () => [], get: () => undefined }
    const resource = { id: ID, own, engine: { finishSql: () => '' }, listPrepared: async () => this.prepared }
    const transactions = { requests: { outcome: async () => ({ outcome: 'unknown' }) } }
    this.#recovery = new Recovery(resource as never, { clock, log, transactions } as never)
    every(clock, SCAN_MS, () => void this.#recovery.scan())
  }

  get metrics(): string {
    const { ages } = this.#recovery
    return metricsOf(ages ? [[ID, ages]] : [])
  }
}
