// Reports that a gateway reaches no node: if all nodes are dead, only gateways can send an alert. Nodes report the
// problems of the cluster.

import { signedGet } from '../../gateway/http/signed-post.ts'
import type { LinkState } from '../../gateway/nodes/links.ts'
import type { OtherGateway } from '../../gateway/operations/clients.ts'
import { type Clock, systemRuntime } from '../../tc-core/base/runtime.ts'
import { judgeRollbacks } from '../problems/rollbacks.ts'
import { type Facts, findProblems, isUsable, linkTroubles } from '../problems/rules.ts'
import type { AlertSource } from './alerts.ts'
import type { ReportedProblem } from './problems.ts'

/** A gateway that starts may wait this long for the first node (ms). */
const START_MS = 30_000
/** How often other gateways are asked, and how long they may take (ms). */
const ASK_MS = 1_000

export interface GatewaySourceOptions {
  readonly name: string
  readonly nodes: () => readonly LinkState[]
  /** The other gateways. The nodes report them, so the last list is kept for when no node answers. */
  readonly others: () => readonly OtherGateway[]
  /** Further facts that only this gateway knows. */
  readonly facts?: () => Facts
  /** Why the gateway has not reached a node yet. */
  readonly troubles?: () => readonly string[]
  readonly clock?: Clock
}

export class GatewaySource implements AlertSource {
  readonly #options: GatewaySourceOptions
  #others: readonly OtherGateway[] = []
  #hasReached = false
  /** True if a gateway whose name sorts before ours has the same problem. That gateway then reports it. */
  #isCovered = false
  #askedAt = 0
  /** This gateway has reported the problem, so it also reports its end. */
  #hasReported = false
  readonly #clock: Clock
  readonly #since: number

  constructor(options: GatewaySourceOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemRuntime
    this.#since = this.#clock.steady()
  }

  observe() {
    const { name, nodes, others, facts, troubles } = this.#options
    const links = nodes()
    const now = this.#clock.steady()
    const isReached = links.some(isUsable)
    if (isReached) {
      this.#hasReached = true
      this.#isCovered = false
      this.#others = others().filter((other) => other.name < name)
    }
    const isFound = links.length > 0 && !isReached && (this.#hasReached || now - this.#since >= START_MS)
    if (isFound && now - this.#askedAt >= 2 * ASK_MS) void this.#ask(now)
    const isReported = isFound && (this.#hasReported || !this.#isCovered)
    const reason = isReported && troubles && !this.#hasReached ? troubles().join('; ') : linkTroubles(links)
    const findings = findProblems({ cutOff: isReported ? { name, reason } : null, ...facts?.() })
    return { findings: judgeRollbacks(findings), isReporter: true, others: new Map() }
  }

  share(reported: readonly ReportedProblem[]): void {
    this.#hasReported = reported.some(({ kind }) => kind === 'no-nodes')
  }

  async #ask(now: number): Promise<void> {
    this.#askedAt = now
    const isTroubled = async ({ url, key }: OtherGateway) =>
      (await signedGet(`${url}/health`, key, ASK_MS)).status === 503
    const results = await Promise.allSettled(this.#others.map(isTroubled))
    this.#isCovered = results.some((result) => result.status === 'fulfilled' && result.value)
  }
}
