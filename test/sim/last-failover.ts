// The last part of some runs: a leader is killed after hundreds of snapshots without a failover. The failover must take no longer than in a new
// cluster, and the store must not contain more.
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { Breach } from '../tc-core/core/judge.ts'
import type { Cluster } from './cluster.ts'
import type { Kv } from './kv.ts'
import { storedBeyond } from './replicas.ts'
import type { App } from './workload.ts'

const SNAPSHOTS = 300
/** Maximum number of records in the store: the newest ones, and the lead record of every leader. */
const RECORDS = 100
const SWEPT_MS = 1_000
/** Maximum time from the death of a leader until its fragment commits again (ms). In a new cluster it takes about 15 ms. */
const FAILOVER_MS = 120

export class LastFailover {
  readonly #cluster: Cluster
  readonly #kv: Kv
  readonly #probe: App
  readonly #trace: (text: string) => void

  constructor(cluster: Cluster, kv: Kv, probe: App, trace: (text: string) => void) {
    this.#cluster = cluster
    this.#kv = kv
    this.#probe = probe
    this.#trace = trace
  }

  async run(): Promise<void> {
    // Failures of the store would disturb the measurement.
    this.#kv.conditions = { lost: 0, applied: 0, late: 0, slow: 0, silent: false }
    let xid = await this.#open()
    const before = this.#snapshots(xid)
    while (this.#snapshots(xid) < before + SNAPSHOTS) {
      await this.#probe.end(xid, 'commit')
      xid = await this.#open()
    }
    const fragment = fragmentOf(xid)
    await this.#swept(fragment)
    const leader = this.#cluster.leaderOf(fragment)
    const { time } = this.#cluster.network
    const died = time.now
    this.#trace(`${leader.name} leads fragment ${fragment} and is killed after ${this.#snapshots(xid)} snapshots`)
    leader.kill(false)
    while (!(await this.#probe.end(xid, 'commit')));
    const ms = time.now - died
    this.#trace(`fragment ${fragment} serves again after ${ms.toFixed(0)} ms`)
    if (ms > FAILOVER_MS) throw new Breach(`after ${SNAPSHOTS} snapshots a failover takes ${ms.toFixed(0)} ms`)
  }

  /** Waits until the records and chunks that newer snapshots replace are deleted. */
  async #swept(fragment: number): Promise<void> {
    const { time } = this.#cluster.network
    for (const until = time.now + SWEPT_MS; ;) {
      const left = storedBeyond(this.#kv, fragment, RECORDS)
      if (left.length === 0) return
      if (time.now > until) throw new Breach(`after ${SNAPSHOTS} snapshots there are ${left.join(' and ')}`)
      await new Promise<void>((resolve) => void time.after(20, resolve))
    }
  }

  async #open(): Promise<string> {
    for (;;) {
      const xid = await this.#probe.begin(60_000)
      if (xid) return xid
    }
  }

  /** The number of snapshots so far, because manifests are never deleted. */
  #snapshots(xid: string): number {
    const prefix = `{sim:${fragmentOf(xid)}}:s:`
    let count = 0
    for (const key of this.#kv.values.keys()) if (key.startsWith(prefix)) count++
    return count
  }
}
