// HTTP between simulated hosts.
import { subscribe } from 'node:diagnostics_channel'
import type { FastifyInstance, InjectOptions } from 'fastify'
import type { HttpAnswer, HttpRequest } from '../../tc-core/base/http-client.ts'
import { Host } from './host.ts'

export type Handler = (url: URL, request: HttpRequest, from: Host) => Promise<{ statusCode: number; body: string }>

export class Web {
  /** `host:port` behind a firewall. */
  readonly blocked = new Set<string>()
  readonly #servers = new Map<string, { readonly host: Host; readonly handle: Handler }>()

  serve(host: Host, port: number, handle: Handler): void {
    this.#servers.set(`${host.host}:${port}`, { host, handle })
  }

  request(from: Host, url: string, request: HttpRequest): Promise<HttpAnswer> {
    const to = new URL(url)
    return new Promise((resolve, reject) => {
      const cancel = from.timer(request.timeoutMs, () => reject(new Error(`no answer within ${request.timeoutMs} ms`)))
      if (!from.site.network.isGood(from.host, to.hostname) || this.blocked.has(to.host)) return
      const server = this.#servers.get(to.host)
      if (!server?.host.alive)
        return reject(Object.assign(new Error(`connect ECONNREFUSED ${to.host}`), { code: 'ECONNREFUSED' }))
      server.host.defer(async () => {
        // Fastify refuses an injected request while it closes. A real client would get an error too.
        const answer = await server.handle(to, request, from).catch((error) => from.defer(() => reject(error)))
        cancel()
        if (!answer) return
        const { statusCode: status, body: text } = answer
        from.defer(() => resolve({ url, status, ok: status < 300, headers: new Headers(), text }))
      })
    })
  }
}

// Every app of Fastify listens here instead of on a socket, also the one that a peer makes for its node.
subscribe('fastify.initialization', (message) => {
  const { fastify: app } = message as { fastify: FastifyInstance }
  const host = Host.current
  const listen = async ({ port }: { port: number }) => {
    await app.ready()
    app.server.address = () => ({ address: host.host, port, family: 'IPv4' })
    Object.defineProperty(app.server, 'listening', { value: true })
    host.site.web.serve(host, port, ({ pathname, search }, { method = 'GET', headers = {}, json, body }) =>
      app.inject({ method, url: pathname + search, headers, payload: json ?? body } as InjectOptions)
    )
  }
  Object.assign(app, { listen })
})
