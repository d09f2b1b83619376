// The transactional proxy. These cases run against our coordinator and against a Java server.
import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import proxy from '@fastify/http-proxy'
import type { ExecutionContext } from 'ava'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { RouteTransaction } from '../../../../plugin/client/index.ts'
import { TcpProxy } from '../../../e2e/proxy.ts'
import { turns } from '../../../support/eventually.ts'
import type { Case } from './decision-cases.ts'
import { createService, type Fate, HOUR_MS, startCallee, xidsIn } from './service.ts'

const FOREIGN = '127.0.0.1:1:1'

/** A proxy whose upstream adds a branch to the XID that it gets, and then answers. */
export async function startProxy(
  t: ExecutionContext,
  server: string,
  answer: RequestListener,
  options: RouteTransaction = {},
  more: object = {}
) {
  const service = await createService(t, server)
  const { app } = service
  const upstream = await startCallee(t, async (request, response) => {
    if (request.headers.tx_xid) await app.seata.join(request.headers.tx_xid as string, service.work)
    answer(request, response)
  })
  await app.register(
    proxy,
    app.seata.proxied({ upstream: upstream.origin, prefix: '/shop', ...more }, { commitIf: 'status', ...options })
  )
  await app.register(proxy, { upstream: upstream.origin, prefix: '/plain' })
  await app.register(proxy, {
    upstream: upstream.origin,
    prefix: '/config',
    config: { transaction: { commitIf: 'status' } }
  })
  const origin = await service.listen()
  // Not fetch, which refuses some headers.
  const send = (path: string, headers = {}) => httpRequest(origin + path, { headers, agent: false }).end()
  const call = async (path = '/shop', headers = {}) => {
    const [response] = (await once(send(path, headers), 'response')) as [IncomingMessage]
    return { status: response.statusCode, headers: response.headers, body: await text(response) }
  }
  return { ...service, upstream, origin, send, call }
}

function relays(answer: RequestListener, options: RouteTransaction, status: number, body: RegExp, fate: Fate): Case {
  return async (t, server) => {
    const gateway = await startProxy(t, server, answer, options)
    const response = await gateway.call()
    t.is(await gateway.fate(), fate)
    t.is(response.status, status)
    t.regex(response.body, body)
    t.is(gateway.upstream.requests.length, 1)
    if (status === 502) t.is(response.headers.location, undefined)
  }
}

const says =
  (status: number, body: string): RequestListener =>
  (_, response) =>
    response.writeHead(status, { location: '/1' }).end(body)
const breaksOff: RequestListener = (_, response) =>
  response.writeHead(200, { location: '/1' }).write('suc', () => response.destroy())
const codeIsZero: RouteTransaction = { commitIf: ({ body }) => JSON.parse(body.toString()).code === 0 }

export const PROXY_CASES: Record<string, Case> = {
  'a success of the upstream commits': relays(says(201, 'made'), {}, 201, /^made$/, 'committed'),
  'an answer without a body commits': relays(says(204, ''), {}, 204, /^$/, 'committed'),
  'an answer with trailers commits': relays(
    (_, response) => response.writeHead(200, { trailer: 'digest' }).end('made'),
    {},
    200,
    /^made$/,
    'committed'
  ),
  'a 409 of the upstream rolls back': relays(says(409, 'sold out'), {}, 409, /^sold out$/, 'rolled back'),
  'a GET that gets 503 is not repeated': relays(says(503, 'busy'), {}, 503, /^busy$/, 'rolled back'),
  'an upstream that does not answer rolls back': relays(
    (request) => request.socket.destroy(),
    {},
    500,
    /UND_ERR_SOCKET/,
    'rolled back'
  ),
  'a body that breaks off rolls back': relays(breaksOff, {}, 502, /SEATA_CALL_FAILED/, 'rolled back'),
  'a body at the limit commits': relays(says(200, '12345'), { bufferLimit: 5 }, 200, /^12345$/, 'committed'),
  'a body above the limit rolls back': relays(
    says(200, '123456'),
    { bufferLimit: 5 },
    502,
    /bufferLimit/,
    'rolled back'
  ),
  'commitIf accepts': relays(says(200, '{"code":0}'), codeIsZero, 200, /"code":0/, 'committed'),
  'commitIf refuses': relays(says(200, '{"code":7}'), codeIsZero, 200, /"code":7/, 'rolled back'),
  'commitIf throws': relays(says(200, 'no JSON'), codeIsZero, 500, /JSON/, 'rolled back'),

  async 'a timeout rolls back while the upstream is silent, and while its body stalls'(t, server) {
    const gateway = await startProxy(
      t,
      server,
      async (request, response) => {
        if (request.url === '/stalls') response.write('suc')
        await turns(50)
        gateway.expire()
      },
      { timeout: HOUR_MS }
    )
    for (const [index, path] of ['/shop/silent', '/shop/stalls'].entries()) {
      const { status, body } = await gateway.call(path)
      t.is(await gateway.fate(index), 'rolled back')
      t.like([status, JSON.parse(body)], [503, { code: 'SEATA_ROLLED_BACK' }])
    }
  },

  async 'an XID of an outsider passes no proxied route, and cannot remove ours'(t, server) {
    const { call, upstream, xids, fate } = await startProxy(t, server, says(200, ''), codeIsZero)
    const foreign = { TX_XID: FOREIGN, 'Seata-Xid': FOREIGN, 'TX-XID': FOREIGN, seata_xid: FOREIGN }
    for (const path of ['/config', '/shop']) t.is((await call(path, foreign)).status, 400)
    await call('/plain', foreign)
    // Only a backend could take these two for an XID.
    const { TX_XID: _, 'Seata-Xid': __, ...lookalikes } = foreign
    await call('/config', lookalikes)
    await call('/shop', { ...lookalikes, connection: 'tx_xid, seata-xid', 'accept-encoding': 'gzip' })
    t.deepEqual(
      upstream.requests.map(({ headers }) => xidsIn(headers)),
      [[], [xids[0], xids[0]], [xids[1], xids[1]]]
    )
    t.false(xids.includes(FOREIGN))
    t.is(upstream.requests[2]!.headers['accept-encoding'], 'identity')
    t.is(await fate(0), 'committed')
  },

  async 'the hooks of replyOptions still run, and cannot remove the XID'(t, server) {
    const replyOptions = {
      rewriteRequestHeaders: () => ({ user: 'u', connection: 'tx_xid' }),
      onResponse: async (_: unknown, reply: { send(body: string): void }, { stream }: { stream: IncomingMessage }) =>
        reply.send((await text(stream)).toUpperCase())
    }
    const { call, upstream, xids, fate } = await startProxy(t, server, says(200, 'made'), {}, { replyOptions })
    t.is((await call()).body, 'MADE')
    t.like(upstream.requests[0]!.headers, { user: 'u', tx_xid: xids[0] })
    t.is(await fate(), 'committed')
  },

  async 'an answer that is passed on as a stream keeps its framing'(t, server) {
    const replyOptions = {
      onResponse: (_: unknown, reply: FastifyReply, { stream }: { stream: unknown }) => reply.send(stream)
    }
    const { call } = await startProxy(t, server, says(200, 'made'), {}, { replyOptions })
    t.like(await call(), { body: 'made', headers: { 'transfer-encoding': 'chunked' } })
  },

  async 'an HTTP/2 upstream gets the XID, and each answer is judged in its own transaction'(t, server) {
    const upstream = createHttp2Server(({ headers }, response) => response.end(`${headers.tx_xid}`))
    await once(upstream.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void upstream.close())
    const { app } = await createService(t, server)
    const origin = `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`
    const xids: unknown[] = []
    const commitIf = () => xids.push(app.seata.current()?.xid) > 0
    await app.register(proxy, app.seata.proxied({ upstream: origin, http2: true }, { commitIf }))
    t.deepEqual([(await app.inject('/')).body, (await app.inject('/')).body], xids)
  },

  async 'a caller that resets an offered upgrade during the begin is no crash'(t, server) {
    const network = await TcpProxy.start(t, server)
    const { app, listen } = await createService(t, network.address)
    await app.register(proxy, { upstream: (await startCallee(t)).origin, prefix: '/sockets', websocket: true })
    const closed = Promise.withResolvers<unknown>()
    function preHandler({ raw }: FastifyRequest, _: unknown, done: () => void): void {
      done()
      raw.socket.once('close', closed.resolve)
      request.socket!.resetAndDestroy()
    }
    let runs = 0
    app.post('/', { config: { transaction: true }, preHandler }, async () => ++runs)
    const origin = await listen()
    network.cut('all')
    const request = httpRequest(origin, {
      method: 'POST',
      headers: { connection: 'upgrade', upgrade: 'h2c' },
      agent: false
    })
    request.on('error', () => {}).end()
    await closed.promise
    network.mend()
    t.is(runs, 0)
  },

  async 'a handler that answers before its upstream rolls back'(t, server) {
    const prepared = Promise.withResolvers<void>()
    async function handler(_: unknown, reply: FastifyReply, path: string) {
      reply.from(path)
      await prepared.promise
    }
    const { call, fate } = await startProxy(t, server, () => prepared.resolve(), {}, { handler })
    t.is((await call()).status, 503)
    t.is(await fate(), 'rolled back')
  },

  async 'a caller that hangs up rolls back, and the upstream cannot add branches any more'(t, server) {
    const late = Promise.withResolvers<unknown>()
    const gateway = await startProxy(t, server, async (request, response) => {
      call.destroy()
      await gateway.fate()
      late.resolve(gateway.app.seata.join(request.headers.tx_xid as string, gateway.work))
      response.end('success')
    })
    const call = gateway.send('/shop').on('error', () => {})
    await t.throwsAsync(late.promise, { code: 'SEATA_TRANSACTION_ENDED' })
    t.is(await gateway.fate(), 'rolled back')
  }
}
