// The XID on outgoing calls, without Fastify.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import {
  type ClientRequest,
  createServer,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions
} from 'node:http'
import { createServer as createHttpsServer, get as httpsGet } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { Agent, getGlobalDispatcher, interceptors, Pool, RetryAgent, request, setGlobalDispatcher } from 'undici'
import { createClient } from '../../../../plugin/client/index.ts'
import { turns } from '../../../support/eventually.ts'
import { silentLog } from '../../../support/log.ts'
import { startClient } from '../../../support/node-client.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { createCertificate } from '../../security/tls/certificates.ts'
import { sharedCoordinator, startCallee, xidsIn } from '../routes/service.ts'

const server = sharedCoordinator()
const ROLLED_BACK = { code: 'SEATA_ROLLED_BACK' }

async function start(t: ExecutionContext, ...propagateTo: string[]) {
  const seata = await createClient({ servers: [server()], applicationId: 'caller', propagateTo, logger: silentLog })
  t.teardown(() => seata.close())
  return seata
}

function useDispatcher(t: ExecutionContext, dispatcher: Parameters<typeof setGlobalDispatcher>[0]): void {
  t.teardown(() => setGlobalDispatcher(ORIGINAL))
  setGlobalDispatcher(dispatcher)
}
const ORIGINAL = getGlobalDispatcher()

async function nodeHttp(url: string, options: RequestOptions = {}): Promise<number> {
  const [response] = (await once(httpRequest(url, options).end(), 'response')) as [IncomingMessage]
  return response.resume().statusCode!
}

const CALLERS: Record<string, (url: string, headers?: Record<string, string>) => Promise<number>> = {
  fetch: async (url, headers) => (await fetch(url, { headers })).status,
  undici: async (url, headers) => (await request(url, { headers })).statusCode,
  'node:http': (url, headers) => nodeHttp(url, { headers })
}

/** Answers with the status in the path, and with `/hang-up` not at all. */
const startEcho = (t: ExecutionContext) =>
  startCallee(t, ({ url, socket }, response) =>
    url === '/hang-up' ? socket.destroy() : response.writeHead(Number(url!.slice(1))).end()
  )

for (const [name, call] of Object.entries(CALLERS)) {
  test.serial(`${name}: only calls in a transaction, and only to listed origins, carry the XID`, async (t) => {
    const [listed, unlisted] = [await startCallee(t), await startCallee(t)]
    const seata = await start(t, listed.origin)
    const xid = await seata.transaction({}, async ({ xid }) => {
      await call(listed.origin, { tx_xid: 'by hand', other: 'kept' })
      await call(unlisted.origin)
      await seata.transaction({ propagation: 'notSupported' }, () => call(listed.origin))
      return xid
    })
    await call(listed.origin)
    t.like(listed.requests[0]!.headers, { tx_xid: xid, 'seata-xid': xid, other: 'kept' })
    t.deepEqual(
      [...listed.requests.slice(1), ...unlisted.requests].map(({ headers }) => xidsIn(headers)),
      [[], [], []]
    )
  })

  test.serial(`${name}: a 5xx or no answer rolls back although it is caught, unless the call may fail`, async (t) => {
    const [{ origin }, unlisted] = [await startEcho(t), await startEcho(t)]
    const seata = await start(t, origin)
    const caught = (url: string) => () => call(url).catch(() => 0)
    for (const path of ['/500', '/hang-up']) {
      const error = await t.throwsAsync(seata.transaction({}, caught(origin + path)), ROLLED_BACK)
      t.like(error!.cause, { code: 'SEATA_CALL_FAILED' })
      await seata.transaction({}, () => seata.mayFail(caught(origin + path)))
      await seata.transaction({}, caught(unlisted.origin + path))
    }
    t.is(await seata.transaction({}, caught(`${origin}/499`)), 499)
    await t.throwsAsync(
      seata.mayFail(() => seata.transaction({}, caught(`${origin}/500`))),
      ROLLED_BACK
    )
  })

  test.serial(`${name}: the commit waits for a call under way, and a call after the end is not sent`, async (t) => {
    const reached = Promise.withResolvers<void>()
    const { origin, requests } = await startCallee(t, async (_, response) => {
      reached.resolve()
      await turns(50)
      response.writeHead(500).end()
    })
    const seata = await start(t, origin)
    const ended = Promise.withResolvers<void>()
    let late: Promise<number> | undefined
    const work = () => {
      void call(origin)
      late = ended.promise.then(() => call(origin))
      return reached.promise
    }
    await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
    ended.resolve()
    const error = await t.throwsAsync(late!)
    t.like(name === 'fetch' ? error!.cause : error, { code: 'SEATA_TRANSACTION_ENDED' })
    t.is(requests.length, 1)
  })
}

slowTest('200 calls over 2 sockets each carry their own XID or none, with two clients', async (t) => {
  const sockets = new Set<unknown>()
  const { origin, requests } = await startCallee(t, ({ socket, url }, response) => {
    sockets.add(socket)
    if (url!.startsWith('/redirect')) response.writeHead(302, { location: url!.replace('/redirect', '') })
    response.end()
  })
  const clients = [await start(t, origin), await start(t, origin), undefined]
  const agent = new HttpAgent({ keepAlive: true, maxSockets: 2 })
  const own = new Agent({ connections: 2 }).compose(
    ...clients.flatMap((seata) => seata?.interceptor ?? []),
    interceptors.redirect({ maxRedirections: 1 })
  )
  useDispatcher(t, new Agent({ connections: 2 }))
  const calls = [
    (path: string) => fetch(`${origin}/redirect${path}`),
    (path: string) => request(origin + path),
    (path: string) => request(`${origin}/redirect${path}`, { dispatcher: own }),
    (path: string) => nodeHttp(origin + path, { agent })
  ]
  await Promise.all(
    Array.from({ length: 200 }, (_, i) => {
      const call = calls[i % calls.length]!
      return (
        clients[i % clients.length]?.transaction({}, ({ xid }) => call(`/${xid}`) as Promise<unknown>) ?? call('/none')
      )
    })
  )
  t.is(requests.length, 300)
  t.true(sockets.size <= 6)
  for (const { url, headers } of requests) t.is(headers.tx_xid ?? 'none', url.split('/').at(-1)!)
})

test.serial('a redirect to an unlisted origin gets no XID', async (t) => {
  useDispatcher(t, new Agent())
  const unlisted = await startCallee(t)
  const listed = await startCallee(t, (_, response) => response.writeHead(307, { location: unlisted.origin }).end())
  const seata = await start(t, listed.origin)
  const xid = await seata.transaction({}, async ({ xid }) => {
    await fetch(listed.origin)
    return xid
  })
  useDispatcher(t, getGlobalDispatcher().compose(interceptors.redirect({ maxRedirections: 1 })))
  await seata.transaction({}, () => request(listed.origin))
  t.deepEqual(xidsIn(listed.requests[0]!.headers), [xid, xid])
  t.is(xidsIn(listed.requests[1]!.headers).length, 2)
  t.deepEqual(
    unlisted.requests.map(({ headers }) => xidsIn(headers)),
    [[], []]
  )
})

test.serial('undici: headers of each form are kept, and a call without an origin is refused', async (t) => {
  const { origin, requests } = await startCallee(t)
  const seata = await start(t, origin)
  await seata.transaction({}, async ({ xid }) => {
    for (const headers of [['a', '1', 'a', '2', 'TX_XID', 'x'], new Map([['a', ['1', '2']]]), { a: ['1', '2'] }]) {
      await request(origin, { headers })
      t.like(requests.at(-1)!.headers, { a: '1, 2', tx_xid: xid })
    }
    const pool = new Pool(origin).compose(seata.interceptor)
    await pool.request({ path: '/pool', method: 'GET' })
    t.like(requests.at(-1), { url: '/pool', headers: { tx_xid: xid } })
    // Before undici 8, a Pool does not tell an interceptor its origin.
    const dispatch = seata.interceptor((_options: object, _handler: object) => true)
    t.throws(() => dispatch({ path: '/', method: 'GET' }, {}), { code: 'SEATA_OPTION_INVALID' })
  })
})

test.serial('node:http: a call whose headers cannot be changed is not sent', async (t) => {
  const listed = await startCallee(t)
  const seata = await start(t, listed.origin)
  for (const headers of [['host', 'a'], { expect: '100-continue' }]) {
    const work = () => t.throwsAsync(nodeHttp(listed.origin, { headers }), { code: 'SEATA_CALL_FAILED' })
    await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
  }
  t.is(listed.requests.length, 0)
})

/** Makes requests look like those of a runtime that does not keep their real port. Call it before the client starts. */
function hideAuthority(t: ExecutionContext): void {
  const hide = ({ request }: any) => {
    delete request[Object.getOwnPropertySymbols(request).find(({ description }) => description === 'kAuthority')!]
  }
  subscribe('http.client.request.created', hide)
  t.teardown(() => void unsubscribe('http.client.request.created', hide))
}

test.serial('node:http: Host does not choose the origin', async (t) => {
  const [listed, unlisted] = [await startCallee(t), await startCallee(t)]
  const seata = await start(t, listed.origin)
  await seata.transaction({}, async ({ xid }) => {
    await nodeHttp(listed.origin, { headers: { host: 'shop.example' } })
    await nodeHttp(unlisted.origin, { headers: { host: new URL(listed.origin).host } })
    t.deepEqual([listed.requests[0]!.headers.tx_xid, unlisted.requests[0]!.headers.tx_xid], [xid, undefined])
  })
})

test.serial('node:http: a call whose Host hides the port is not sent, on a new connection or a used one', async (t) => {
  hideAuthority(t)
  const listed = await startCallee(t)
  const seata = await start(t, listed.origin)
  for (const host of ['127.0.0.1', '127.0.0.1', 'shop.example']) {
    const work = () => t.throwsAsync(nodeHttp(listed.origin, { headers: { host } }), { code: 'SEATA_CALL_FAILED' })
    await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
    await nodeHttp(listed.origin, {})
  }
  t.is(listed.requests.length, 3)
})

test.serial('node:http: nor is it sent through a tunnel, while calls to other ports are', async (t) => {
  hideAuthority(t)
  const [listed, tunnel] = [await startCallee(t), await startCallee(t)]
  const seata = await start(t, listed.origin)
  const agent = new HttpAgent()
  agent.createConnection = () => connect(Number(new URL(tunnel.origin).port), '127.0.0.1')
  const options = { agent, headers: { host: '127.0.0.1' } }
  const work = () => t.throwsAsync(nodeHttp(listed.origin, options), { code: 'SEATA_CALL_FAILED' })
  await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
  await seata.transaction({}, () => nodeHttp('http://127.0.0.1', { agent }))
  t.is(tunnel.requests.length, 1)
})

test.serial('node:http: nor through a tunnel whose agent does not tell the port', async (t) => {
  hideAuthority(t)
  const [listed, tunnel] = [await startCallee(t), await startCallee(t)]
  const seata = await start(t, listed.origin)
  // The packages tunnel and tunnel-agent keep a plain list of sockets, and https-proxy-agent 5 none.
  const sockets: Socket[] = []
  const addRequest = (request: ClientRequest) => {
    request.setHeader('Proxy-Authorization', 'Basic YTpi').setHeader('Proxy-Connection', 'close')
    sockets.push(connect(Number(new URL(tunnel.origin).port), '127.0.0.1'))
    request.onSocket(sockets.at(-1)!)
  }
  const agent = { sockets, addRequest } as unknown as HttpAgent
  const options = { agent, headers: { host: '127.0.0.1' } }
  const work = () => t.throwsAsync(nodeHttp(listed.origin, options), { code: 'SEATA_CALL_FAILED' })
  await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
  await seata.transaction({}, () => nodeHttp('http://127.0.0.1', { agent, auth: 'a:b', headers: { accept: '*/*' } }))
  await seata.transaction({}, () => nodeHttp(tunnel.origin, { agent, headers: { host: new URL(tunnel.origin).host } }))
  t.is(tunnel.requests.length, 2)
})

test.serial('node:http: a call whose defaultPort hides the port is not sent', async (t) => {
  const [listed, tunnel] = [await startCallee(t), await startCallee(t)]
  const seata = await start(t, listed.origin)
  const defaultPort = Number(new URL(listed.origin).port)
  const addRequest = (request: ClientRequest) =>
    request.onSocket(connect(Number(new URL(tunnel.origin).port), '127.0.0.1'))
  const opaque = { agent: { defaultPort, addRequest } as unknown as HttpAgent }
  for (const options of [{ defaultPort }, { agent: Object.assign(new HttpAgent(), { defaultPort }) }, opaque]) {
    const work = () => t.throwsAsync(nodeHttp(listed.origin, options), { code: 'SEATA_CALL_FAILED' })
    await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
  }
  t.deepEqual([listed.requests, tunnel.requests], [[], []])
  const other = await startCallee(t)
  t.is(await seata.transaction({}, () => nodeHttp(other.origin, opaque)), 200, 'another port is in Host')
})

test.serial('node:http: the CONNECT that opens a tunnel is no call', async (t) => {
  const proxy = createServer().on('connect', ({ headers }, socket) => {
    t.deepEqual(xidsIn(headers), [])
    socket.end('HTTP/1.1 200 OK\r\n\r\n')
  })
  t.teardown(() => proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const origin = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const seata = await start(t, origin)
  await seata.transaction({}, async () => {
    const [, socket] = await once(httpRequest(origin, { method: 'CONNECT', path: 'shop.example:80' }).end(), 'connect')
    socket.destroy()
  })
})

test.serial('node:http: behind a forward proxy, as axios uses one, the origin of the target counts', async (t) => {
  const [proxy, listed, unlisted] = [await startCallee(t), await startCallee(t), await startCallee(t)]
  const seata = await start(t, listed.origin, 'http://payment.example')
  await seata.transaction({}, async ({ xid }) => {
    for (const { origin } of [listed, unlisted])
      await nodeHttp(proxy.origin, { path: `${origin}/`, headers: { host: new URL(origin).host } })
    await nodeHttp(proxy.origin, { path: 'http://payment.example:80/', headers: { host: 'Payment.example:80' } })
    await nodeHttp(listed.origin, { path: `${unlisted.origin}/` })
    t.deepEqual(
      [...proxy.requests, ...listed.requests].map(({ headers }) => headers.tx_xid),
      [xid, undefined, xid, xid]
    )
  })
  // The path alone does not choose the origin: a program may have taken it from its own caller.
  for (const headers of [{}, { host: '127.0.0.1' }, { host: 'shop.example' }]) {
    const options = { path: `${listed.origin}/`, headers }
    const work = () => t.throwsAsync(nodeHttp(proxy.origin, options), { message: /another name in its Host header/ })
    await t.throwsAsync(seata.transaction({}, work), ROLLED_BACK)
  }
  t.is(proxy.requests.length, 3)
})

test.serial('node:https carries the XID', async (t) => {
  const { cert, key } = createCertificate()
  const callee = createHttpsServer({ cert, key }, ({ headers }, response) => response.end(headers.tx_xid))
  t.teardown(() => callee.close().closeAllConnections())
  await once(callee.listen(0, '127.0.0.1'), 'listening')
  const origin = `https://127.0.0.1:${(callee.address() as AddressInfo).port}`
  const seata = await start(t, origin)
  await seata.transaction({}, async ({ xid }) => {
    const [response] = await once(httpsGet(origin, { ca: cert }), 'response')
    t.is(await text(response), xid)
  })
})

test.serial('the last client to close restores the global dispatcher', async (t) => {
  const { origin, requests } = await startCallee(t)
  const [first, second] = [await start(t, origin), await start(t, origin)]
  await first.transaction({}, () => fetch(origin))
  await second.transaction({}, async ({ xid }) => {
    await first.close()
    await fetch(origin)
    t.is(requests[1]!.headers.tx_xid, xid)
  })
  t.not(getGlobalDispatcher(), ORIGINAL)
  await second.close()
  t.is(getGlobalDispatcher(), ORIGINAL)
})

for (const [name, call] of Object.entries(CALLERS)) {
  test.serial(`${name}: a call during the commit is sent after it without the XID, or never if it fails`, async (t) => {
    const { origin, requests } = await startCallee(t)
    const { api, transactions } = await startClient(t, Number(server().split(':')[1]), { propagateTo: [origin] })
    const results: Promise<unknown>[] = []
    const run = (isRefused: boolean) =>
      api.transaction({}, async (transaction) => {
        if (isRefused) await transactions.requests.rollback(transaction.xid)
        const committed = transaction.commit()
        results.push(call(origin).catch((error) => error.code ?? error.cause.code))
        await committed
      })
    await run(false)
    await t.throwsAsync(run(true), ROLLED_BACK)
    t.deepEqual(await Promise.all(results), [200, 'SEATA_TRANSACTION_ENDED'])
    t.deepEqual(
      requests.map(({ headers }) => xidsIn(headers)),
      [[]]
    )
  })

  test.serial(`${name}: mayFail does not tolerate a callee that is rollback-only`, async (t) => {
    const { origin } = await startCallee(t, (_, response) =>
      response.writeHead(500, { 'Seata-Rollback-Only': 'true' }).end()
    )
    const seata = await start(t, origin)
    await t.throwsAsync(
      seata.transaction({}, () => seata.mayFail(() => call(origin))),
      { ...ROLLED_BACK, message: /rollback-only/ }
    )
  })
}

test.serial('a global dispatcher that retries rolls back, unless the callee had refused the request', async (t) => {
  const { origin, requests } = await startCallee(t, ({ url, socket }, response) => {
    if (requests.length % 2 === 0) response.end()
    else if (url === '/hang-up') socket.destroy()
    else response.writeHead(Number(url!.slice(1))).end()
  })
  const seata = await start(t, origin)
  const retry = { minTimeout: 1 }
  for (const dispatcher of [new Agent().compose(interceptors.retry(retry)), new RetryAgent(new Agent(), retry)]) {
    useDispatcher(t, dispatcher)
    for (const path of ['/503', '/hang-up'])
      await t.throwsAsync(
        seata.transaction({}, () => fetch(origin + path)),
        { ...ROLLED_BACK, message: /twice/ }
      )
    t.true((await seata.transaction({}, () => fetch(`${origin}/429`))).ok)
  }
  t.false(requests.some(({ headers }) => 'seata-call' in headers))
})

test.serial('a global dispatcher that redirects gives the XID only to listed origins', async (t) => {
  const [unlisted, second] = [await startCallee(t), await startCallee(t)]
  const first = await startCallee(t, ({ url }, response) => response.writeHead(307, { location: url!.slice(2) }).end())
  const seata = await start(t, first.origin, second.origin)
  useDispatcher(t, new Agent().compose(interceptors.redirect({ maxRedirections: 1 })))
  await seata.transaction({}, async ({ xid }) => {
    for (const { origin } of [unlisted, second]) await request(`${first.origin}/?${origin}`)
    t.deepEqual(
      [unlisted, second].map(({ requests }) => xidsIn(requests[0]!.headers)),
      [[], [xid, xid]]
    )
  })
})

test.serial('mayFail does not tolerate a repeated request, even if all its attempts fail', async (t) => {
  const { origin } = await startEcho(t)
  const seata = await start(t, origin)
  useDispatcher(t, new RetryAgent(new Agent(), { minTimeout: 1, maxRetries: 1 }))
  for (const path of ['/hang-up', '/504'])
    await t.throwsAsync(
      seata.transaction({}, () => seata.mayFail(() => fetch(origin + path)).catch(() => {})),
      { ...ROLLED_BACK, message: /twice/ }
    )
})

test.serial('two copies of the package wrap the global dispatcher only once', async (t) => {
  const path = '../../../../plugin/client/outgoing/global-dispatcher.ts'
  const copies = [await import(path), await import(`${path}?copy`)]
  const seen = new Set()
  const unchanged = <T>(dispatch: T) => dispatch
  for (const { intercept, stopIntercepting } of [...copies, ...copies]) {
    intercept(unchanged)
    t.teardown(() => stopIntercepting(unchanged))
    seen.add(getGlobalDispatcher())
  }
  t.is(seen.size, 1)
})
