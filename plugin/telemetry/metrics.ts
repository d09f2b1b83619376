// `GET /metrics`, for Prometheus.
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { text } from '../../tc-core/base/json-schema.ts'
import type { Family } from '../../tc-core/telemetry/metrics.ts'
import { about, needs } from '../http/route-options.ts'
import type { registriesOf } from './metrics-page.ts'

/** The other workers of the same command. Their metrics appear on the same page, told apart by the label `worker`. */
export interface OtherWorkers {
  /** The label of this process. */
  readonly label: string
  /** Adds the metrics of the other workers to a page. */
  complete(page: string, request: FastifyRequest): Promise<string>
}

export interface MetricsOptions {
  /** Other features add their metrics to this list until the app is ready. */
  readonly families: readonly Family[]
  readonly otherWorkers?: OtherWorkers | undefined
  readonly isCommand: boolean
}

const PAGE = text('Text format of Prometheus, or OpenMetrics if the client accepts it')

export const METRICS_ROUTE = {
  url: '/metrics',
  ...needs('metrics'),
  schema: { ...about('Metrics for Prometheus', PAGE, 'health'), produces: ['text/plain'] }
}

export async function metricsRoutes(scope: FastifyInstance, options: MetricsOptions): Promise<void> {
  const { families, otherWorkers, isCommand } = options
  let loaded: Promise<ReturnType<typeof registriesOf>> | undefined
  const load = () =>
    (loaded ??= import('./metrics-page.ts').then((page) => page.registriesOf(families, otherWorkers?.label)))
  // The library has 90 modules, which an app may never need. A command loads it now, because its first scrape may come
  // when its heap is full. The start does not wait for that, and a failure shows at the scrape.
  if (isCommand) scope.addHook('onReady', async () => void load().catch(() => {}))
  scope.get(METRICS_ROUTE.url, METRICS_ROUTE, async (request, reply) => {
    const registry = (await load())(request.headers.accept)
    reply.header('cache-control', 'no-store').type(registry.contentType)
    const page = await registry.metrics()
    return otherWorkers ? otherWorkers.complete(page, request) : page
  })
}
