// Divides the limit on open files among the kinds of connections. If no file descriptors are left, the system drops new
// connections silently. With limits of our own, refused connections are logged.
import { readFileSync } from 'node:fs'
import type { Server } from 'node:http'
import type { FastifyInstance } from 'fastify'
import type { Usage } from '../../tc-core/base/limits.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'

/**
 * The share for Seata clients. The rest is for HTTP, where waiting clients hold connections too, and for everything
 * else.
 */
const CLIENT_SHARE = 3 / 4
const HTTP_SHARE = 1 / 8
/** The share for the unfinished TLS handshakes of one port. A process has two such ports. */
const UNFINISHED_SHARE = 1 / 16
const MAX_UNFINISHED = 1_000
const MAX_UNFINISHED_IN_RUSH = 10_000

/** Returns this process's limit on open files, or Infinity if it is unknown. */
export function openFiles(): number {
  try {
    const [, limit] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return Number(limit ?? Number.POSITIVE_INFINITY)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Returns the wanted number of clients, or as many as there are files for. */
export function limitClients(wanted: number, logger: Logger, files = openFiles()): number {
  const clients = Math.max(1, Math.floor(files * CLIENT_SHARE))
  if (clients >= wanted) return wanted
  const text = `this process may open ${files} files, so it accepts ${clients} clients instead of ${wanted} (maxClients): raise the limit with ulimit -n`
  logger.warn({ files, clients }, text)
  return clients
}

/** Limits the connections of one port that have not finished their handshake; see security/tls/acceptor.ts. */
export function limitUnfinished(files = openFiles()): { readonly places: number; readonly placesInRush: number } {
  const atMost = (max: number) => Math.max(1, Math.min(max, Math.floor(files * UNFINISHED_SHARE)))
  return { places: atMost(MAX_UNFINISHED), placesInRush: atMost(MAX_UNFINISHED_IN_RUSH) }
}

const httpUsages = new WeakMap<Server, Usage>()

/** The use of a server's connection limit. Undefined for a server that we do not limit, such as an app's. */
export const httpUsageOf = (server: Server): Usage | undefined => httpUsages.get(server)

export function limitHttp(app: FastifyInstance, files = openFiles()): void {
  if (files === Number.POSITIVE_INFINITY) return
  const max = (app.server.maxConnections = Math.max(1, Math.floor(files * HTTP_SHARE)))
  const usage = { used: 0, limit: max, refused: 0 }
  httpUsages.set(app.server, usage)
  app.server.on('connection', (socket) => {
    usage.used++
    socket.once('close', () => usage.used--)
  })
  app.server.on('drop', () => usage.refused++)
  const logLimit = new RateLimited()
  app.server.on('drop', () =>
    logLimit.pass(performance.now(), (held) =>
      app.log.warn({ max, held }, 'too many HTTP connections: a new one was closed')
    )
  )
}
