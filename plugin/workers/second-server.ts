// A second HTTP server with the same routes: one that all workers share, or one that reaches only this worker.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { formatAddress, reachable } from '../../tc-core/base/address.ts'
import { HTTP_TIMEOUTS, type ServerTls } from '../server/http.ts'

export interface SecondAddress {
  readonly host: string
  readonly port: number
  readonly isShared: boolean
}

/**
 * Starts the second server. Call this when the app listens. Resolves with the `host:port` at which other processes
 * reach it.
 */
export async function listenAlso(
  app: FastifyInstance,
  { host, port, isShared }: SecondAddress,
  tls: ServerTls | null
): Promise<string> {
  const server = createServer(HTTP_TIMEOUTS, (request, response) => app.routing(request, response))
  server.maxConnections = app.server.maxConnections
  // With Node's default of 5 s, each scrape of the metrics would need a new TLS handshake with every worker.
  server.keepAliveTimeout = app.server.keepAliveTimeout
  const endUnfinished = tls?.protect(server)
  app.server.once('close', () => {
    endUnfinished?.()
    server.close()
    server.closeAllConnections()
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port, exclusive: !isShared }, resolve)
  })
  const at = server.address() as AddressInfo
  return formatAddress({ address: reachable(host), port: at.port })
}
