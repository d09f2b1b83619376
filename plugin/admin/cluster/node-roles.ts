// The routes of a node that do not need the role admin. A gateway checks the role before it forwards a request, so it
// needs their definitions too.
import { EVENTS_PATH } from '../../backend/change.ts'
import { type Need, needs } from '../../http/route-options.ts'
import { HEALTH_DETAIL_ROUTE, HEALTH_ROUTE } from '../../telemetry/health.ts'
import { METRICS_ROUTE } from '../../telemetry/metrics.ts'
import { STATUS_ROUTE } from '../api/status.ts'
import { RATES_ROUTE } from '../events/routes.ts'
import { SPANS_ROUTE } from '../traces/gather.ts'
import { CLUSTER, CLUSTER_EVENTS } from './cluster-paths.ts'

export const CLUSTER_ROUTE = { url: CLUSTER, ...needs('viewer') }
export const CLUSTER_EVENTS_ROUTE = { url: CLUSTER_EVENTS, ...needs('viewer') }
export const NODE_EVENTS_ROUTE = { url: EVENTS_PATH, ...needs('viewer') }

const READABLE = [
  HEALTH_ROUTE,
  HEALTH_DETAIL_ROUTE,
  METRICS_ROUTE,
  CLUSTER_ROUTE,
  CLUSTER_EVENTS_ROUTE,
  NODE_EVENTS_ROUTE,
  RATES_ROUTE,
  SPANS_ROUTE,
  STATUS_ROUTE
]

export function needAtNode(method: string, path: string): Need {
  const isRead = method === 'GET' || method === 'HEAD'
  return (isRead && READABLE.find(({ url }) => url === path)?.config.seataRole) || 'admin'
}
