// A cluster under a constant load on virtual time. Throughput and latency do not depend on the machine, so they can be compared before and after a
// failure.

import type { Logger } from '../../tc-core/base/logger.ts'
import type { AutomationRule } from '../../tc-core/cluster/automation/rule.ts'
import type { ClusterSettings } from '../../tc-core/cluster/metadata/cluster-settings.ts'
import { isTimeout } from '../../tc-core/core/step/direction.ts'
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { random } from '../tc-core/core/random.ts'
import { Connection, type Message } from './client.ts'
import { Cluster } from './cluster.ts'
import { Kv } from './kv.ts'
import { Machine } from './machine.ts'
import { Network } from './network.ts'
import { Time } from './time.ts'

interface Sample {
  readonly fragment: number
  /** When the request was answered (ms). */
  readonly at: number
  readonly ms: number
  readonly isCommit: boolean
}

/** Throughput and latency of some fragments. */
export interface Figures {
  readonly commits: number
  readonly p99: number
}

export interface SteadyOptions {
  readonly nodes?: number
  /** Each branch locks a row of its own in two tables. Default: branches are of TCC. */
  readonly locks?: boolean
  /** Default: 0, which spreads the rows of a table as release 0.1 did. */
  readonly lockParts?: 0 | 1
  /** Settings of the cluster. */
  readonly shared?: Partial<ClusterSettings>
  /** Default: the rules of production. */
  readonly automation?: () => readonly AutomationRule[]
}

const CLIENTS = 4
/** Interval between begins (ms). It does not depend on the number of open transactions. */
const PACE_MS = 2
const TURN_MS = 20

export class Steady {
  readonly time = new Time()
  readonly kv: Kv
  readonly cluster: Cluster
  /** Requests without an answer or with an error. */
  readonly failures: { type: number; fragment: number; text: string; ms: number }[] = []
  /** All phase-two calls. */
  readonly calls: Message[] = []
  /** What the processes log at level warn or error. */
  readonly warnings: string[] = []
  /** Unanswered requests, and when they were sent (ms). */
  readonly open = new Map<Message, number>()
  readonly #samples: Sample[] = []
  readonly #clients: Connection[]
  readonly #locks: boolean
  #begun = 0

  constructor(
    seed: number,
    fragments: number,
    { nodes = 3, locks = false, lockParts = 0, shared = {}, automation }: SteadyOptions = {}
  ) {
    this.#locks = locks
    const chance = (purpose: number) => random(seed * 16 + purpose)
    const network = new Network(this.time, chance(1))
    this.kv = new Kv(network, chance(2), true, () => {})
    this.kv.conditions = { lost: 0, applied: 0, late: 0, slow: 0, silent: false }
    const options = {
      nodes,
      gateways: 2,
      fragments,
      lockParts,
      inflight: 1,
      snapshots: {},
      settings: {},
      without: undefined,
      shared: { replaceAfter: 60, ...shared },
      ...(automation && { automation })
    }
    const fails = (error: unknown) => {
      throw error
    }
    const warn = (_fields: object, text: string) => void this.warnings.push(text)
    const log: Logger = { debug: () => {}, info: () => {}, warn, error: warn }
    this.cluster = new Cluster(network, chance(3), this.kv, options, () => log, fails)
    for (const slot of [...this.cluster.nodes, ...this.cluster.gateways]) slot.start()
    this.#clients = Array.from({ length: CLIENTS }, (_, i) => {
      const machine = new Machine(`app${i}`, `10.0.3.${i + 1}`, network, chance(4 + i))
      return new Connection(machine, {
        applicationId: `app${i}`,
        resources: ['tcc'],
        gateways: this.cluster.addresses,
        // Each gateway begins at its own nodes, so both need clients.
        turn: i,
        called: (message, answer) => {
          this.calls.push(message)
          answer(message.type === 3 ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked)
        },
        unanswered: () => {}
      })
    })
  }

  /** Advances virtual time by `ms`. */
  async advance(ms: number): Promise<void> {
    const until = this.time.now + ms
    this.time.at(until, () => {})
    await this.time.run(() => this.time.now >= until)
  }

  /** Advances virtual time until the condition is true, for at most 10 s. */
  async until(condition: () => boolean): Promise<void> {
    for (const late = this.time.now + 10_000; !condition(); await this.advance(TURN_MS))
      if (this.time.now > late) throw new Error('the condition is not true after 10 s')
  }

  /** Starts the load: a transaction every `pace` ms. */
  load(pace = PACE_MS): void {
    this.time.after(pace, () => this.load(pace))
    void this.#transaction(this.#clients[this.#begun++ % CLIENTS]!)
  }

  /** Sends a request, and resolves with the answer. */
  ask(message: Message): Promise<Message | null> {
    return new Promise((resolve) => this.#clients[0]!.request(message, resolve))
  }

  async #transaction(client: Connection): Promise<void> {
    const begun = await this.#ask(client, { type: 1, timeout: 60_000, transactionName: 'steady' }, -1)
    if (!begun) return
    const xid: string = begun.xid
    const fragment = fragmentOf(xid)
    const branch = { branchType: BranchType.TCC, resourceId: 'tcc', lockKey: '', applicationData: '' }
    // The XIDs of two gateways may differ only in their address.
    const row = xid.replaceAll(':', '-')
    const rows = this.#locks && { branchType: BranchType.AT, lockKey: `orders:${row};stock:${row}` }
    await this.#ask(client, { type: 11, xid, ...branch, ...rows }, fragment)
    await this.#ask(client, { type: 7, xid, extraData: '' }, fragment)
  }

  async #ask(client: Connection, message: Message, fragment: number): Promise<Message | null> {
    const start = this.time.now
    this.open.set(message, start)
    const answer = await new Promise<Message | null>((resolve) => client.request(message, resolve))
    this.open.delete(message)
    const at = this.time.now
    const { type } = message
    if (answer?.resultCode !== 1)
      this.failures.push({ type, fragment, text: answer?.msg ?? 'no answer', ms: at - start })
    else if (isTimeout(answer.globalStatus)) this.failures.push({ type, fragment, text: 'timed out', ms: at - start })
    else {
      // Begins do not count for any fragment, because a gateway may try several.
      this.#samples.push({ fragment, at, ms: at - start, isCommit: message.type === 7 })
    }
    return answer?.resultCode === 1 ? answer : null
  }

  /** Throughput and latency of the requests that were answered since `from`. */
  figures(from: number, fits: (fragment: number) => boolean): Figures {
    const samples = this.#samples.filter(({ at, fragment }) => at >= from && fits(fragment))
    const waits = samples.map(({ ms }) => ms).sort((a, b) => a - b)
    return { commits: samples.filter(({ isCommit }) => isCommit).length, p99: waits[Math.floor(waits.length * 0.99)]! }
  }

  /** The longest latency of the requests that were answered since `from` (ms). */
  longest(from: number): number {
    return this.#samples.reduce((longest, { at, ms }) => (at >= from ? Math.max(longest, ms) : longest), 0)
  }

  /** The name of each fragment's leader. If several nodes lead, the one with the highest term counts. */
  get leaders(): (string | undefined)[] {
    const of = (fragment: number) => {
      const nodes = this.cluster.nodes.map(({ name, process }) => ({ name, host: process?.fragment(fragment) }))
      const leads = nodes.filter(({ host }) => host?.role === 'leader')
      return leads.sort((a, b) => b.host!.term - a.host!.term)[0]?.name
    }
    return Array.from({ length: this.cluster.options.fragments }, (_, fragment) => of(fragment))
  }

  /** Resolves a second after every fragment has a leader and every node leads. */
  settled(): Promise<void> {
    const even = () => !this.leaders.includes(undefined) && new Set(this.leaders).size === this.cluster.nodes.length
    return this.until(even).then(() => this.advance(1_000))
  }
}
