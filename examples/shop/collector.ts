// Receives OpenTelemetry spans as JSON, so that the shop can show its traces without Jaeger.
import Fastify from 'fastify'

export interface Span {
  readonly traceId: string
  readonly name: string
  readonly service: string
  readonly xid: string | undefined
}

type Attributes = { key: string; value: { stringValue?: string } }[]
interface Export {
  readonly resourceSpans: {
    resource: { attributes: Attributes }
    scopeSpans: { spans: { traceId: string; name: string; attributes: Attributes }[] }[]
  }[]
}

const MAX_SPANS = 10_000
const textOf = (attributes: Attributes, name: string) => attributes.find(({ key }) => key === name)?.value.stringValue

export class Collector {
  readonly #app = Fastify({ forceCloseConnections: true, bodyLimit: 64 * 1024 * 1024 })
  #spans: Span[] = []

  /** Resolves with its URL. */
  listen(): Promise<string> {
    this.#app.post<{ Body: Export }>('/v1/traces', async ({ body }) => {
      const received = body.resourceSpans.flatMap(({ resource, scopeSpans }) => {
        const service = textOf(resource.attributes, 'service.name') ?? ''
        return scopeSpans
          .flatMap(({ spans }) => spans)
          .map(({ traceId, name, attributes }) => ({ traceId, name, service, xid: textOf(attributes, 'seata.xid') }))
      })
      this.#spans = this.#spans.concat(received).slice(-MAX_SPANS)
      return {}
    })
    return this.#app.listen({ host: '127.0.0.1', port: 0 })
  }

  /** The spans of each trace that mentions the XID. */
  tracesOf(xid: string): Span[][] {
    const traces = Map.groupBy(this.#spans, ({ traceId }) => traceId)
    return [...traces.values()].filter((spans) => spans.some((span) => span.xid === xid))
  }

  async close(): Promise<void> {
    await this.#app.close()
  }
}
