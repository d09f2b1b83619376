// A registry over HTTP that tests define. It records its requests, and can be stopped and restarted on the same port.

import { createServer, type IncomingHttpHeaders, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import type { Registry, RegistryUrl } from '../../../../gateway/discovery/registry/registry.ts'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'
import type { TestContext } from '../../../support/context.ts'

export const ENTRY = { transaction: { host: '10.0.0.21', port: 8091 }, control: { host: '10.0.0.21', port: 7091 } }

export interface Received {
  readonly method: string
  readonly path: string
  readonly query: Readonly<Record<string, string>>
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

export type Reply = number | { readonly status?: number; readonly json?: unknown; readonly text?: string }
type Answer = (request: Received) => Reply | Promise<Reply>
export type Certificate = { readonly key: string; readonly cert: string }

export class HttpRegistry {
  readonly requests: Received[] = []
  readonly #answer: Answer
  readonly #tls: Certificate | undefined
  #server: Server | null = null
  port = 0

  private constructor(answer: Answer, tls?: Certificate) {
    this.#answer = answer
    this.#tls = tls
  }

  static async start(t: TestContext, answer: Answer, tls?: Certificate): Promise<HttpRegistry> {
    const registry = new HttpRegistry(answer, tls)
    await registry.listen()
    t.teardown(() => registry.stop())
    return registry
  }

  async listen(): Promise<void> {
    const handle: RequestListener = async (request, response) => {
      const chunks: Buffer[] = []
      for await (const chunk of request) chunks.push(chunk as Buffer)
      const { pathname, searchParams } = new URL(`http://registry${request.url}`)
      const received = {
        method: request.method!,
        path: pathname,
        query: Object.fromEntries(searchParams),
        headers: request.headers,
        body: Buffer.concat(chunks).toString()
      }
      this.requests.push(received)
      const reply = await this.#answer(received)
      const { status = 200, json, text = '' } = typeof reply === 'number' ? { status: reply } : reply
      response.writeHead(status).end(json === undefined ? text : JSON.stringify(json))
    }
    const server = this.#tls ? createTlsServer(this.#tls, handle) : createServer(handle)
    this.#server = server
    await new Promise<void>((resolve) => server.listen(this.port, '127.0.0.1', resolve))
    this.port = (server.address() as AddressInfo).port
  }

  async stop(): Promise<void> {
    const server = this.#server
    this.#server = null
    server?.closeAllConnections()
    await new Promise((resolve) => (server ? server.close(resolve) : resolve(null)))
  }

  /** The requests since the last call, as `METHOD path`. */
  take(): string[] {
    return this.requests.splice(0).map(({ method, path }) => `${method} ${path}`)
  }
}

/** Opens the only registry of a URL. */
export function open(url: string, load: (url: RegistryUrl, entry: typeof ENTRY) => Registry, entry = ENTRY): Registry {
  return load(parseRegistryUrl(url)[0]!, entry)
}
