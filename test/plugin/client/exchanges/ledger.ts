// The service behind both gateways. Like one in Java, it joins any XID that it gets. Without one, its work is final.

import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createHttp2Server, type Http2ServerRequest } from 'node:http2'
import type { AddressInfo, Server, Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { TestContext } from '../../../support/context.ts'
import { reset } from '../../../support/reset.ts'
import { createService, type Fate } from '../routes/service.ts'
import { type Break, type Exchange, halvesOf, type Point, type Setup } from './exchange.ts'

/** One request as the service got it. */
export interface Attempt {
  readonly headers: IncomingHttpHeaders
  upload?: string
  work?: Promise<Fate | 'final' | 'refused' | 'pending' | 'torn'>
}

/** One exchange through one gateway. */
export interface Visit {
  readonly exchange: Exchange
  readonly attempts: Attempt[]
  /** The service waits for this at each point. If it resolves with a break, the service fails in that way. */
  reached(point: Point, attempt: Attempt): Promise<Break | undefined>
}

export interface Ledger {
  /** By path. */
  readonly visits: Map<string, Visit>
  originFor(setup: Pick<Setup, 'transport'>): string
}

const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

export async function startLedger(t: TestContext, coordinator: string): Promise<Ledger> {
  const service = await createService(t, coordinator)
  await service.app.ready()
  const visits = new Map<string, Visit>()
  /** HTTP/2 does not let a request close its socket. */
  const sockets = new Map<string, Socket>()
  const portsOf = ({ localPort, remotePort }: Socket) => `${localPort} ${remotePort}`

  async function book(attempt: Attempt, branches: number): Promise<void> {
    const xid = attempt.headers.tx_xid as string | undefined
    attempt.work = Promise.resolve('final')
    if (!xid) return
    const booked = service.app.seata.join(xid, async () => {
      const first = service.xids.length
      await Promise.all(Array.from({ length: branches }, service.work))
      return Array.from({ length: branches }, (_, i) => first + i)
    })
    async function fateOf(indexes: number[]): Promise<Fate | 'torn'> {
      const fates = await Promise.all(indexes.map((index) => service.fate(index)))
      return new Set(fates).size === 1 ? fates[0]! : 'torn'
    }
    attempt.work = booked.then(fateOf, () => 'refused' as const).catch(() => 'pending')
    await booked
  }

  async function serve(visit: Visit, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { answer, firstStatus, answersEarly, worksBeforeRefusal, onlyReads, branches } = visit.exchange
    const attempt: Attempt = { headers: request.headers }
    const isFirst = visit.attempts.push(attempt) === 1
    const socket = sockets.get(portsOf(request.socket))!
    const { stream } = request as unknown as Partial<Http2ServerRequest>
    const survives = async (point: Point) => {
      const how = await visit.reached(point, attempt)
      // A reset without an error code shows only in the announced length.
      const isQuiet = response.headersSent && answer.framing === 'length'
      if (how === 'cancel' && stream) stream.destroy(isQuiet ? undefined : new Error('cancelled'))
      else if (how === 'reset') reset(socket)
      else if (how) socket.destroy()
      return !how
    }
    if (!(await survives('inUpload'))) return
    if (answersEarly) request.resume()
    else attempt.upload = hash('sha1', await buffer(request))
    if (!(await survives('beforeWork'))) return
    const status = (isFirst && firstStatus) || answer.status
    const invitesRetry = status === 429 || status >= 500
    if (!onlyReads && (!invitesRetry || worksBeforeRefusal)) await book(attempt, branches)
    if (!(await survives('beforeHead'))) return
    if (isFirst && firstStatus) return void response.writeHead(firstStatus).end()
    response.writeHead(answer.status, {
      'content-type': answer.framing === 'events' ? 'text/event-stream' : 'application/json',
      'set-cookie': ['a=1', 'b=2'],
      location: 'https://shop.example/orders/1',
      ...(answer.framing === 'length' && answer.status !== 204 && { 'content-length': answer.size })
    })
    const [first, second] = halvesOf(answer.size, answer.code)
    if (answer.size > 0) {
      response.flushHeaders()
      if (!(await survives('afterHead'))) return
      response.write(first)
      if (!(await survives('inBody'))) return
    }
    response.end(second)
    await survives('afterBody')
  }

  function onRequest(request: IncomingMessage, response: ServerResponse): void {
    const visit = visits.get(request.url!)
    // A dispatcher may still retry for a caller that has hung up.
    if (!visit) response.writeHead(410).end()
    else serve(visit, request, response).catch((error) => response.destroy(error))
  }

  async function listen(server: Server): Promise<string> {
    server.prependListener('connection', (socket) => {
      const ports = portsOf(socket)
      sockets.set(ports, socket)
      socket.on('error', () => {}).on('close', () => sockets.delete(ports))
    })
    t.teardown(() => {
      server.close()
      for (const socket of sockets.values()) socket.destroy()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  const http1 = await listen(createServer({ keepAliveTimeout: 0 }, onRequest).on('upgrade', greet))
  const http2 = await listen(createHttp2Server({ maxSessionMemory: 1_000 }, onRequest as never))
  return { visits, originFor: ({ transport }) => (transport === 'http2' ? http2 : http1) }
}

/** Accepts a WebSocket, and sends one message. */
function greet({ headers }: IncomingMessage, socket: Socket): void {
  const accept = hash('sha1', headers['sec-websocket-key'] + WEBSOCKET_GUID, 'base64')
  const head = `HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${accept}`
  socket.once('data', () => socket.destroy()).write(`${head}\r\n\r\n\x81\x05hello`, 'latin1')
}
