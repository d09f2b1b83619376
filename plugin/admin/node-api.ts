// The API of a node for operators and gateways.
import type { FastifyInstance } from 'fastify'
import type { Audit } from '../../tc-core/base/audit.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import type { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import type { NoteChange } from '../backend/change.ts'
import type { Config } from '../config/config.ts'
import { neverCache } from '../http/route-options.ts'
import { clusterRoutes } from './cluster/cluster-routes.ts'
import { memberRoutes } from './cluster/member-routes.ts'
import { NODE_EVENTS_ROUTE } from './cluster/node-roles.ts'
import { EventLog } from './events/event-log.ts'

export interface NodeApiContext {
  readonly name: string
  readonly config: Pick<Config, 'clusterKey'>
  readonly node: ClusterNode
  readonly audit: Audit
}

export async function nodeApi(scope: FastifyInstance, { name, config, node, audit }: NodeApiContext): Promise<void> {
  neverCache(scope)
  // Who has changed the cluster with the help of this node. Gateways add this to what they have noticed.
  const events = new EventLog(name, systemRuntime)
  scope.get(NODE_EVENTS_ROUTE.url, NODE_EVENTS_ROUTE, () => ({ items: events.items, unavailable: [] }))
  const note: NoteChange = (change, by) => events.add(change, by)
  for (const routes of [clusterRoutes, memberRoutes])
    scope.register(routes, { node, key: config.clusterKey, note, audit })
}
