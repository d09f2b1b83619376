// HTTP requests exactly as a test writes them, and servers that list their routes.
import { once } from 'node:events'
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { FastifyInstance } from 'fastify'

export interface Sent {
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string
  /** Announces a body of this many bytes, and never sends it. So the server can only answer without reading it. */
  readonly withheld?: number
}

export async function send(port: number, method: string, path: string, { headers, body, withheld }: Sent = {}) {
  const length = withheld ?? (headers?.['transfer-encoding'] ? undefined : Buffer.byteLength(body ?? ''))
  const all = { ...headers, ...(length !== undefined && { 'content-length': length }) }
  const sent = request({ host: '127.0.0.1', port, method, path, headers: all, agent: false })
  if (withheld === undefined) sent.end(body)
  else sent.flushHeaders()
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  sent.on('error', () => {})
  const answer = { status: response.statusCode!, headers: response.headers, body: await text(response) }
  sent.destroy()
  return answer
}

export const portOf = (app: FastifyInstance): number => (app.server.address() as AddressInfo).port
