// The XID on calls of node:http and node:https, and so of libraries such as axios and got.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { errorMonitor } from 'node:events'
import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import { SeataError } from '../common/errors.ts'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { FORWARD_HEADER, marksForward } from './attempts.ts'
import { type Call, checkWithheld } from './call.ts'
import type { Calls } from './calls.ts'
import {
  callHeaders,
  REPORT_HEADERS,
  ROLLBACK_ONLY_HEADER,
  removeReport,
  traceHeaders,
  WITHHELD_HEADER,
  XID_SPELLINGS,
  xidsIn
} from './headers.ts'

/** Node.js keeps the real host and port of a request under a symbol of this name. Bun and Deno may lack it. */
const AUTHORITY = 'kAuthority'
/** The requests of `reply.from` that have the XID already. All clients of the process see each request. */
const forwarded = new WeakSet<ClientRequest>()

/** Adds the XID for this client, until the returned function is called. */
export function watchNodeHttp(calls: Calls): () => void {
  const running = new WeakMap<ClientRequest, Call>()
  const withheld = new WeakMap<ClientRequest, ManagedTransaction>()

  function onRequest(message: unknown): void {
    const { request } = message as { request: ClientRequest }
    if (marksForward(FORWARD_HEADER, request.getHeader(FORWARD_HEADER))) {
      forwarded.add(request)
      if (!request.headersSent) request.removeHeader(FORWARD_HEADER)
    }
    const { kind, transaction } = calls.transactions.place()
    // CONNECT only opens a tunnel for another request, although its Host names the same target.
    if (forwarded.has(request) || kind === 'outside' || request.method === 'CONNECT') return
    try {
      const host = `${request.protocol}//${request.getHeader('host')}`
      carryOut(request, transaction ? listedOrigin(request, transaction, calls.origins) : host)
    } catch (error) {
      // Nothing has been sent yet, and the callee must not work outside the transaction.
      request.destroy(error as Error)
    }
  }

  /** Throws if the request must not be sent. */
  function carryOut(request: ClientRequest, origin = ''): void {
    const { method, headersSent } = request
    const xids = xidsIn(Object.entries(request.getHeaders()))
    const plan = calls.plan({ method, isListed: calls.origins.has(origin), xids, canWait: !headersSent })
    switch (plan.kind) {
      case 'refuse':
        throw plan.transaction.refuseLateWork()
      case 'wait':
        return holdBack(request, Promise.resolve(calls.transactions.admit(() => carryOut(request, origin))))
      case 'withhold':
        if (headersSent) return
        request.setHeader(WITHHELD_HEADER, 'true')
        return void withheld.set(request, plan.transaction)
      case 'join': {
        const { transaction } = plan
        if (headersSent) throw refuse(transaction, `a call to ${origin} has Expect, or its headers as an array`)
        setHeaders(request, transaction)
        const call = calls.begin(transaction, origin)
        running.set(request, call)
        // Listeners of 'response' or 'error' would change what Node.js does if the caller has none.
        request.once(errorMonitor, call.end)
        request.once('close', () => call.end(statusOf(request) ?? new Error('the connection was closed')))
      }
    }
  }

  function onResponse(message: unknown): void {
    const { request, response } = message as { request: ClientRequest; response: IncomingMessage }
    const sender = withheld.get(request)
    if (sender) checkWithheld(sender, request.host, response.headers[ROLLBACK_ONLY_HEADER])
    const call = running.get(request)
    if (!call) return
    call.checkAnswer(response.statusCode!, (name) => response.headers[name])
    // Node.js builds `headers` and `headersDistinct` from the raw headers at their first use, and relies on the
    // original number of raw headers. So `rawHeaders` is changed last.
    if (REPORT_HEADERS.some((name) => response.headers[name]))
      for (const form of [response.headersDistinct ?? {}, response.headers, response.rawHeaders]) removeReport(form)
    call.end(response.statusCode!)
    response.once('close', () => response.complete || call.end(new Error('the answer broke off')))
  }

  subscribe('http.client.request.created', onRequest)
  subscribe('http.client.response.finish', onResponse)
  return () => {
    unsubscribe('http.client.request.created', onRequest)
    unsubscribe('http.client.response.finish', onResponse)
  }
}

/** Sends nothing of the request until `permit` resolves, and destroys it if that rejects. */
function holdBack(request: ClientRequest, permit: Promise<unknown>): void {
  const { write, end, flushHeaders } = request
  const held: (() => void)[] = []
  const later =
    (method: (...args: never[]) => unknown, result: unknown) =>
    (...args: unknown[]) => {
      held.push(() => Reflect.apply(method, request, args))
      return result
    }
  Object.assign(request, {
    write: later(write, false),
    end: later(end, request),
    flushHeaders: later(flushHeaders, undefined)
  })
  permit
    .finally(() => Object.assign(request, { write, end, flushHeaders }))
    .then(() => {
      for (const send of held) send()
      request.emit('drain')
    })
    .catch((error) => request.destroy(error))
}

function setHeaders(request: ClientRequest, transaction: ManagedTransaction): void {
  for (const name of XID_SPELLINGS) request.removeHeader(name)
  for (const [name, value] of Object.entries(callHeaders(transaction))) request.setHeader(name, value)
  for (const [name, value] of Object.entries(traceHeaders())) {
    if (!request.hasHeader(name)) request.setHeader(name, value)
  }
}

/** An upgrade is answered without the usual events. */
function statusOf(request: ClientRequest): number | undefined {
  return (request as { res?: IncomingMessage }).res?.statusCode
}

/**
 * The request's origin, if it is in `origins`. A request does not show its port. Without the symbol AUTHORITY, the
 * port is in `Host`, unless the caller has set that header.
 */
function listedOrigin(
  request: ClientRequest,
  transaction: ManagedTransaction,
  origins: ReadonlySet<string>
): string | undefined {
  const { protocol, host, path } = request
  // A request to a forward proxy names its target twice: in the path, which is a whole URL, and in Host.
  const target = URL.parse(path)
  const isProxied = target !== null && origins.has(target.origin)
  if (isProxied && URL.parse(`${target.protocol}//${request.getHeader('host')}`)?.host === target.host)
    return target.origin
  const symbol = Object.getOwnPropertySymbols(request).find(({ description }) => description === AUTHORITY)
  const url = URL.parse(`${protocol}//${symbol ? Reflect.get(request, symbol) : request.getHeader('host')}`)
  const hostname = URL.parse(`${protocol}//${host.includes(':') ? `[${host}]` : host}`)?.hostname
  const namesHost = url !== null && url.hostname === hostname
  if (namesHost && origins.has(url.origin)) return url.origin
  if (isProxied)
    throw refuse(transaction, `a call to ${target.host} through a proxy has another name in its Host header`)
  if ((namesHost && symbol && url.port !== '') || ![...origins].some((origin) => new URL(origin).hostname === hostname))
    return undefined
  const refusal = () => refuse(transaction, `a call to ${host} has a Host header or an agent that hides its port`)
  if (!namesHost) throw refusal()
  // The call may still use another port: the caller may have set Host, or a `defaultPort`, which Node.js leaves out.
  const named = url.origin
  const { defaultPort = 80 } = (request as { agent?: { defaultPort?: number } }).agent ?? {}
  // Node.js spells its own header `Host`. Headers that are passed on from an incoming request are in lower case.
  const hasGivenHost = !symbol && !request.getRawHeaderNames().includes('Host')
  const isDoubtful = hasGivenHost || (url.port === '' && ![80, 443].includes(defaultPort))
  beforeSending(request, (port, isCertain) => {
    url.port = String(port)
    if (origins.has(url.origin) || (isDoubtful && !isCertain && url.origin !== named)) request.destroy(refusal())
  })
  return undefined
}

/**
 * Calls `check` with the real port, before anything is sent. The socket of a tunnel has the port of the proxy, so the
 * port is certain only if the agent lists the socket under HOST:PORT of the target.
 */
function beforeSending(request: ClientRequest, check: (port: number | undefined, isCertain: boolean) => void): void {
  request.once('socket', (socket) => {
    // In the agents of other packages, the values of `sockets` need not be arrays.
    const pools = Object.entries((request as { agent?: Agent }).agent?.sockets ?? {})
    const [name = ''] = pools.find(([, sockets]) => Array.isArray(sockets) && sockets.includes(socket)) ?? []
    if (name.startsWith(`${request.host}:`)) check(Number.parseInt(name.slice(request.host.length + 1), 10), true)
    else if (socket.connecting) socket.prependOnceListener('connect', () => check(socket.remotePort, false))
    else check(socket.remotePort, false)
  })
}

function refuse(transaction: ManagedTransaction, reason: string): SeataError {
  const error = new SeataError('SEATA_CALL_FAILED', `${reason}, so it cannot carry the XID`, { xid: transaction.xid })
  transaction.markFailed(error)
  return error
}
