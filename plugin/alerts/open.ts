// Creates the alerts of a process, from its options and what it can see.
import type { Logger } from '../../tc-core/base/logger.ts'
import type { StoreAnswers } from '../../tc-core/replica/common/store-answers.ts'
import { type Backend, ownFragments } from '../backend/backend-port.ts'
import type { LedFragments } from '../backend/led-overviews.ts'
import type { Config } from '../config/config.ts'
import { type AlertSource, Alerts } from './alerts.ts'
import { GatewaySource, type GatewaySourceOptions } from './gateway-source.ts'
import { NodeSource, type NodeSourceOptions } from './node-source.ts'
import { processSource } from './process-source.ts'
import { TroubledTransactions } from './transactions.ts'

interface Common {
  readonly config: Config
  readonly logger: Logger
  readonly led: LedFragments
}

export function alertsOfNode(
  options: Common & { readonly name: string; readonly node: NodeSourceOptions['node']; readonly answers: StoreAnswers }
): Promise<Alerts> {
  const { name, node, answers, config, led } = options
  const transactions = new TroubledTransactions(led)
  const starting = () => (node.health.members.some((member) => member.name === name) ? null : node.health.trouble)
  const source = new NodeSource({
    ...{ node, transactions, store: { answers, starting, since: performance.now() } },
    sends: config.alertUrl !== ''
  })
  return alertsOf(options, { name, source, console: () => config.consoleUrl, close: () => transactions.close() })
}

/** @param console the address of the web console of this process; empty if it has none */
export function alertsOfCoordinator(
  options: Common & {
    readonly backend: Backend
    readonly others: GatewaySourceOptions['others']
    readonly console: () => string
  }
): Promise<Alerts> {
  const { backend, others, console, led, config } = options
  const { name, storeAnswers: answers } = backend
  const transactions = new TroubledTransactions(led)
  const fragments = () => ownFragments(backend.health())
  const starting = () => (fragments().length === 0 ? (backend.troubles()[0] ?? null) : null)
  const nodes = () => {
    const health = backend.health()
    return 'nodes' in health ? health.nodes : []
  }
  const source = answers
    ? processSource({ fragments, transactions, store: { answers, starting, since: performance.now() } })
    : new GatewaySource({ name, nodes, others })
  return alertsOf(options, {
    ...{ name, source, console: () => config.consoleUrl || console() },
    close: () => transactions.close()
  })
}

async function alertsOf(
  { config, logger }: Common,
  own: { name: string; source: AlertSource; console: () => string; close: () => void }
): Promise<Alerts> {
  const { cluster, alertUrl: url, alertFormat: format, alertSecret: secret } = config
  const webhook = url === '' ? null : new (await import('./webhook.ts')).Webhook({ url, format, secret, logger })
  return new Alerts({ ...own, cluster, webhook, logger })
}
