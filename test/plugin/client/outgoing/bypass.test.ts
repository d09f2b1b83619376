// A call to a listed origin through a dispatcher without the interceptor is refused, but never another caller's.
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { Agent, BalancedPool, interceptors, Pool, request, fetch as undiciFetch } from 'undici'
import { createService, sharedCoordinator, startCallee, TRANSACTIONAL, xidsIn } from '../routes/service.ts'

const server = sharedCoordinator()
const POST = { method: 'POST' } as const
const CURE = { code: 'SEATA_ROLLED_BACK', message: /compose that dispatcher with seata.interceptor/ }

async function start(t: ExecutionContext, origin: string) {
  const service = await createService(t, server(), { propagateTo: [origin] })
  await service.app.ready()
  return { ...service, seata: service.app.seata }
}

const CALLS: Record<string, (origin: string) => Promise<unknown>> = {
  fetch: (origin) => fetch(origin, { ...POST, dispatcher: new Agent() as never }),
  "undici's fetch": (origin) => undiciFetch(origin, { ...POST, dispatcher: new Agent() }),
  request: (origin) => request(origin, { ...POST, dispatcher: new Agent() }),
  'a pool': (origin) => new Pool(origin).request({ ...POST, path: '/' }),
  'a call from a timer': (origin) => new Promise((resolve) => setImmediate(() => resolve(CALLS.request!(origin)))),
  'a call from a listener': (origin) =>
    new Promise((resolve) => Readable.from(['a']).on('data', () => resolve(CALLS.request!(origin)))),
  // Between two timers, Node.js runs promises from the code of its timers.
  'a call after a timer': async (origin) => {
    await Promise.race([nextTurn(), nextTurn()])
    return CALLS.request!(origin)
  }
}

for (const [title, call] of Object.entries(CALLS))
  test(`${title}: the callee does no work, and the transaction rolls back`, async (t) => {
    const bank = await createService(t, server(), { trust: () => true })
    bank.app.post('/', TRANSACTIONAL, () => bank.work())
    const origin = await bank.listen()
    const { seata, logged } = await start(t, origin)
    await t.throwsAsync(
      seata.transaction({}, () => call(origin)),
      CURE
    )
    t.deepEqual(bank.xids, [])
    t.regex(logged[0]!.msg, CURE.message)
    await seata.transaction({}, () => seata.transaction({ propagation: 'notSupported' }, () => call(origin)))
    t.is(await bank.fate(), 'committed')
  })

test("requests that undici starts in another caller's context are left alone", async (t) => {
  const seen = new Set<string>()
  const { origin, requests } = await startCallee(t, ({ url }, response) => {
    const isFirst = !seen.has(url!)
    seen.add(url!)
    if (url!.startsWith('/redirected')) response.writeHead(307, { location: '/plain' }).end()
    else if (url!.startsWith('/retried') && isFirst) response.writeHead(503).end()
    else response.end(url!.startsWith('/large') ? Buffer.alloc(300_000) : '')
  })
  const { seata } = await start(t, origin)
  const retry = interceptors.retry({ minTimeout: 1, methods: ['POST'] })
  const dispatcher = new Agent({ connections: 1 }).compose(retry, interceptors.redirect({ maxRedirections: 1 }))
  const call = async (path: string) => (await request(origin + path, { ...POST, dispatcher })).body.text()
  const others = Promise.withResolvers<unknown>()
  const begun = Promise.withResolvers<void>()
  // This transaction opens the only connection, and stays open while the others use it.
  const guilty = seata.transaction({}, async () => {
    const first = call('/large-own')
    begun.resolve()
    await Promise.all([first, others.promise])
  })
  await begun.promise
  const paths = ['/plain', '/redirected', '/retried', '/large'].flatMap((path) => [1, 2, 3].map((i) => path + i))
  others.resolve(Promise.all(paths.map(call)))
  await t.throwsAsync(guilty, CURE)
  t.is(requests.length, 19)
  t.deepEqual(
    requests.flatMap(({ url, headers }) => (xidsIn(headers).length > 0 ? url : [])),
    ['/large-own']
  )
})

test("a transaction that adds a connection to a pool is not blamed for the others' queued requests", async (t) => {
  const held = Promise.withResolvers<void>()
  const slow = await startCallee(t, (_, response) => held.promise.then(() => response.end()))
  const { origin, requests } = await startCallee(t)
  const { seata } = await start(t, origin)
  const pool = new BalancedPool(slow.origin, { connections: 1 })
  const calls = [1, 2, 3].map(() => pool.request({ ...POST, path: '/' }))
  await seata.transaction({}, async () => {
    pool.addUpstream(origin)
    await Promise.race(calls)
  })
  held.resolve()
  await Promise.all(calls)
  t.deepEqual(xidsIn(requests[0]!.headers), [])
})
