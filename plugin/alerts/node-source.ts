// The problems of a cluster, as one of its nodes sees them. Nodes share their findings, so that one of them can report all.

import { fieldsOf } from '../../tc-core/base/http-client.ts'
import type { ClusterStatus } from '../../tc-core/cluster/admin/cluster-status.ts'
import type { ClusterNode, ClusterNodeHealth } from '../../tc-core/node/cluster-node.ts'
import type { AlertSource } from './alerts.ts'
import { type StoreState, saturated, storeFindings, storeRisks, unlessRoom } from './findings.ts'
import { type Finding, isKind, type Kind, readFindings } from './kinds.ts'
import type { ReportedProblem } from './problems.ts'
import type { TroubledTransactions } from './transactions.ts'

/** A node that has just joined does not know yet what the others lead and hold. They report the cluster meanwhile (ms). */
const START_MS = 5_000

export interface NodeSourceOptions {
  readonly node: Pick<ClusterNode, 'health' | 'status' | 'notices'>
  readonly store: StoreState
  readonly transactions: TroubledTransactions
  /** Whether this node can send alerts. A node that cannot becomes the reporter only if no node can. */
  readonly sends: boolean
  /** Only for tests. Default: START_MS. */
  readonly startMs?: number
}

/** What a node sends to the others, as JSON. Released versions read these names. */
interface Shared {
  readonly sends: boolean
  readonly findings: readonly Finding[]
  readonly told: readonly ReportedProblem[]
}

export class NodeSource implements AlertSource {
  readonly #options: NodeSourceOptions
  #own: readonly Finding[] = []
  #told: readonly ReportedProblem[] = []
  #joinedAt: number | null = null

  constructor(options: NodeSourceOptions) {
    this.#options = options
  }

  get isOver(): boolean {
    return this.#options.node.notices.isClosed
  }

  observe() {
    const { node, store, transactions } = this.#options
    // Both take milliseconds if there are many fragments.
    const { health, status } = node
    const { name } = health
    const outage = storeFindings(store, health.stores, `node ${name}`)
    this.#own = [...outage, ...storeRisks(health.stores), ...transactions.findings, ...saturated(health.fragments)]
    const heard = new Map([...node.notices.heard].map(([other, json]) => [other, read(json)]))
    const told = [...heard.values()].flatMap((shared) => shared.told)
    const known = [...this.#told, ...told].filter(({ kind }) => kind === 'transactions')
    transactions.reported = new Set(known.flatMap(({ subjects }) => subjects))
    // In a cluster of version 0.1, nodes do not hear each other: one reports the cluster, and each its own transactions.
    if (!node.notices.usable && !isFirst(name, status))
      return { findings: transactions.findings, isReporter: true, others: new Map() }
    const findings = [...this.#own, ...[...heard.values()].flatMap((shared) => shared.findings)]
    // Without the store, no fragment can have a leader, and nobody can tell who holds what.
    if (outage.length < Math.max(1, health.stores.length)) findings.push(...this.#clusterFindings(health, status))
    const others = new Map([...heard].map(([other, { told }]) => [other, told]))
    const open = status.fragments.filter(({ closed }) => !closed).length
    return { findings: unlessRoom(findings, open), isReporter: this.#isReporter(name, heard), others }
  }

  #clusterFindings(
    { name: me, members, missingReplicas, stores }: ClusterNodeHealth,
    { fragments }: ClusterStatus
  ): Finding[] {
    const { startMs = START_MS } = this.#options
    const now = performance.now()
    if (members.some(({ name }) => name === me)) this.#joinedAt ??= now
    if (now - (this.#joinedAt ?? now) < startMs) return []
    const cutOff = stores.flatMap((store) => (store.trouble === null ? [] : store.fragments))
    const leaderless = fragments.flatMap(({ leader, fragment }) =>
      leader === null && !cutOff.includes(fragment) ? fragment : []
    )
    // A fragment without a leader mostly lacks replicas as well, but that is the smaller problem.
    const missing = missingReplicas.filter(
      ({ fragment }) => !leaderless.includes(fragment) && !cutOff.includes(fragment)
    )
    return [
      ...leaderless.map((fragment) => findingOf('no-leader', fragment, '')),
      ...missing.map(({ fragment, has, wants }) =>
        findingOf('missing-replicas', fragment, `${has} of ${wants} replicas`)
      )
    ]
  }

  /** The first node by name that can send alerts; if there is none, the first one logs them. */
  #isReporter(me: string, heard: ReadonlyMap<string, Shared>): boolean {
    const { sends } = this.#options
    return [...heard].every(([name, other]) => (other.sends === sends ? name > me : sends))
  }

  share(told: readonly ReportedProblem[]): void {
    const { node, sends } = this.#options
    this.#told = told
    node.notices.send(JSON.stringify({ sends, findings: this.#own, told } satisfies Shared))
  }
}

function isFirst(me: string, { members }: ClusterStatus): boolean {
  return members.filter(({ up }) => up).every(({ name }) => name >= me)
}

function findingOf(kind: Kind, fragment: number, detail: string): Finding {
  return { kind, subject: `fragment ${fragment}`, detail }
}

/** Another version may send something else: what is not understood is left out. */
function read(json: string): Shared {
  const { sends, findings, told } = fieldsOf<Shared>(json)
  const list: readonly (Partial<ReportedProblem> | null)[] = Array.isArray(told) ? told : []
  return {
    sends: sends === true,
    findings: readFindings(findings),
    told: list.flatMap((one) => {
      const { kind, subjects, age } = one ?? {}
      const isUsable = isKind(kind) && Array.isArray(subjects) && typeof age === 'number'
      return isUsable ? { kind, subjects: subjects.map(String), age } : []
    })
  }
}
