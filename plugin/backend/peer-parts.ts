// Builds a peer around its node: the links, the gateway, their readiness and their start. It uses only the runtimes
// that it is given, so the simulator runs it too.
import { Gateway, type GatewayOptions } from '../../gateway/gateway.ts'
import { Links, type LinksOptions } from '../../gateway/nodes/links.ts'
import type { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import type { NodeBeside } from '../../tc-core/node/node-beside.ts'
import { DRAIN_MS } from '../system/shutdown.ts'
import { Readiness } from './readiness.ts'

/** How long a start waits for leaders (ms). Afterwards the health says what is wrong. */
const LEADERS_MS = 10_000
const POLL_MS = 10

export interface PeerParts {
  readonly links: Links
  troubles(): string[]
  whyNoClients(): string | null
  /** Whether the peer is ready in spite of its troubles. */
  servesAnyway(): boolean
  /** @param options `upstream` defaults to the links */
  createGateway(options: Omit<GatewayOptions, 'upstream' | 'drain'> & Partial<GatewayOptions>): Gateway
  /** Starts the links, and waits up to LEADERS_MS for leaders. Call this when the node has joined. */
  start(signal: AbortSignal): Promise<void>
}

export function buildPeer(node: ClusterNode, options: LinksOptions & { readonly ownNode?: NodeBeside }): PeerParts {
  if (options.ownNode) options.ownNode.node = node
  const links = new Links(options)
  const clock = links.runtime
  const readiness = new Readiness(clock, options.ownNode?.name)
  const troubles = () => [...new Set([...node.troubles, ...links.troubles()])]
  const whyNoClients = () => node.linkTrouble ?? readiness.whyNot(links.reach)
  return {
    links,
    troubles,
    whyNoClients,
    // A peer with a damaged log must not be ready, or a rollout would go on and stop the peer that still has the data.
    servesAnyway: () => links.view.fragments > 0 && !node.hasDamage,
    createGateway: (more) => new Gateway({ upstream: links, whyNoClients, ...more, drain: DRAIN_MS }),
    async start(signal) {
      if (!signal.aborted) links.start()
      const until = clock.steady() + LEADERS_MS
      while (troubles().length > 0 && !signal.aborted && clock.steady() < until) await clock.sleep(POLL_MS)
    }
  }
}
