// Turns the reports of services into findings and metrics. The replicas of a service report to different gateways, so
// those that hear of leftovers ask each other, and only one of them raises the alert.

import { type Family, gauge } from '../../tc-core/telemetry/metrics.ts'
import { LEFTOVER_KINDS, type LeftoverKind, type ServiceState } from '../../tc-core/wire/leftovers.ts'
import type { Finding } from '../problems/finding.ts'
import { listedServices, PROBLEM_OF, serviceProblems, totalOf } from '../problems/services.ts'

/** How often the other gateways are asked (ms). The alerts wait longer than that before they open. */
export const ASK_MS = 2_000

/** What a gateway says of itself in its status. */
export interface GatewayState {
  readonly name: string
  readonly services?: readonly ServiceState[]
  readonly alerts: readonly { readonly kind: string }[]
}

export class ServiceWatch {
  findings: readonly Finding[] = []
  readonly #own: () => GatewayState
  readonly #askOthers: () => Promise<readonly GatewayState[]>

  constructor(own: () => GatewayState, askOthers: () => Promise<readonly GatewayState[]>) {
    this.#own = own
    this.#askOthers = askOthers
  }

  async look(): Promise<void> {
    const own = this.#own()
    const kinds = Object.values(PROBLEM_OF).filter((kind) => isAlerting(own, kind) || hasHeard(own, kind))
    const others = kinds.length > 0 ? await this.#askOthers() : []
    // A gateway keeps an alert that it has opened, because handing it over would look like a repair.
    const isOurs = (kind: string) =>
      isAlerting(own, kind) ||
      !others.some((one) => isAlerting(one, kind) || (one.name < own.name && hasHeard(one, kind)))
    const ours: readonly string[] = kinds.filter(isOurs)
    const services = listedServices([own, ...others].flatMap(({ services = [] }) => services))
    this.findings = serviceProblems(services).filter(({ kind }) => ours.includes(kind))
  }
}

const isAlerting = ({ alerts }: GatewayState, kind: string) => alerts.some((alert) => alert.kind === kind)
const hasHeard = ({ services = [] }: GatewayState, kind: string) =>
  serviceProblems(services).some((one) => one.kind === kind)

const GAUGES = {
  messages: [
    'seata_service_unsent_messages',
    'seata_service_oldest_unsent_message_seconds',
    'messages that are overdue'
  ],
  branches: ['seata_service_old_xa_branches', 'seata_service_oldest_xa_branch_seconds', 'old prepared XA branches']
} as const

/** A service of which nothing is known has no series. */
export function serviceFamilies(services: () => readonly ServiceState[]): Family[] {
  const samples = (kind: LeftoverKind, measure: (count: number, oldestMs: number) => number) => () =>
    services().flatMap((service) => {
      const total = totalOf(service, kind)
      const labels = { application: service.application }
      return total ? { labels, value: measure(total.count, total.oldest.oldestMs) } : []
    })
  return LEFTOVER_KINDS.flatMap((kind) => {
    const [count, oldest, what] = GAUGES[kind]
    return [
      gauge(
        count,
        `The ${what}, as the service reports them.`,
        samples(kind, (count) => count)
      ),
      gauge(
        oldest,
        `The age of the oldest of the ${what}.`,
        samples(kind, (_, ms) => ms / 1_000)
      )
    ]
  })
}
