// Retries and fallbacks in front of a service that does not say whether it has worked.
import { once } from 'node:events'
import { get } from 'node:http'
import from from '@fastify/reply-from'
import test, { type ExecutionContext } from 'ava'
import { Agent, interceptors, RetryAgent, request } from 'undici'
import { ForeignBranches, MAX_LISTED } from '../../../../plugin/client/transactions/foreign-branches.ts'
import type { ManagedTransaction } from '../../../../plugin/client/transactions/transaction.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { startScripted } from '../scripted-server.ts'
import { createService, HOUR_MS, sharedCoordinator, startCallee, TRANSACTIONAL } from './service.ts'

const server = sharedCoordinator()

/** The route adds a branch, and forwards with a fallback after 500 or a lost answer. `/call` makes a plain call. */
async function start(t: ExecutionContext, coordinator = server(), transport?: object) {
  const back = await createService(t, coordinator)
  await back.app.ready()
  const book = (xid: unknown) => back.app.seata.join(String(xid), back.work)
  let script: string[] = []
  const { origin } = await startCallee(t, async ({ headers }, response) => {
    const step = script.shift() ?? '200'
    if (step.startsWith('work')) await book(headers.tx_xid)
    if (step.endsWith('lost')) response.destroy()
    else response.writeHead(Number(step.slice(-3))).end()
  })
  const { app, work, fate, xids } = await createService(t, coordinator, { propagateTo: [origin], trust: () => true })
  const undici = new RetryAgent(new Agent(), { minTimeout: 1, statusCodes: [409, 429], errorCodes: [] })
  const dispatcher = undici.compose(app.seata.interceptor)
  const call = async () => void (await request(origin, { dispatcher }))
  await app.register(from, { base: origin, ...(transport ?? { undici: undici as never }) })
  app.get('/call', TRANSACTIONAL, () => work().then(call))
  app.get('/calls', TRANSACTIONAL, () => work().then(call).then(call))
  app.all('/*', TRANSACTIONAL, async ({ url, transaction }, reply) => {
    await work()
    if (url === '/second') await call()
    if (url === '/late') {
      const { foreignBranches } = transaction as ManagedTransaction
      const find = foreignBranches.find.bind(foreignBranches)
      foreignBranches.find = () => find().finally(() => book(transaction.xid))
    }
    const fallBack = () => void reply.code(200).send()
    const forward = () => reply.from('/', { onResponse: fallBack, onError: fallBack })
    if (url === '/outside') return app.seata.transaction({ propagation: 'notSupported' }, forward)
    return url === '/optional' ? app.seata.mayFail(forward) : forward()
  })
  /** @param line the request, and what the service does for each attempt */
  function send(line: string, headers = {}) {
    const [, method, url, steps] = /(\w+) (\S+): (.*)/.exec(line)!
    script = steps!.split(', ')
    return app.inject({ method: method as 'GET', url: url!, headers })
  }
  async function expect(lines: string[], refusal?: RegExp): Promise<void> {
    for (const line of lines) {
      const { statusCode, body } = await send(line)
      const expected = refusal ? [503, 'rolled back', []] : [200, 'committed', []]
      t.deepEqual([statusCode, await fate(xids.length - 1), script], expected, line)
      if (refusal) t.regex(body, refusal, line)
    }
  }
  return { send, expect, seata: back.app.seata }
}

test('a retry after a 4xx commits only if the refused attempt has left no branch', async (t) => {
  const { expect } = await start(t)
  await expect(['DELETE /: 429, 429, work 200', 'GET /: 429, work 200', 'GET /call: 429, work 200'])
  await expect(['GET /calls: work 200, 429, work 200', 'GET /call: work 404', 'DELETE /: 409, 200'])
  for (const target of ['DELETE /', 'GET /', 'GET /call', 'GET /optional'])
    await expect(
      ['work 429', '429, work 429', 'work 409'].map((first) => `${target}: ${first}, work 200`),
      /twice. It has registered a branch: turn off the retries/
    )
  await expect(['DELETE /second: work 200, 429, 200'], /may be its work: turn off the retries/)
})

for (const transport of [undefined, { http: { requestOptions: { timeout: HOUR_MS } } }])
  test(`a read over ${transport ? 'node:http' : 'undici'} survives a failure only without foreign branches`, async (t) => {
    const { expect } = await start(t, server(), transport)
    await expect(['GET /: 500', 'GET /: lost', 'GET /: 503, 200', 'GET /optional: 503'])
    await expect(['GET /optional: work 503', 'GET /optional: work lost'], /may have done its work/)
    await expect(['GET /: work 500', 'GET /: work lost', 'GET /: work 503, work 200'], /notSupported/)
    await expect(['GET /late: 504'], /the coordinator answered TimeoutRollbacking.*late branch/)
    await expect(['DELETE /: 500'], /mayFail/)
  })

test("a joined route cannot keep a late branch out of its caller's commit, so its read must not fail", async (t) => {
  const { send, seata } = await start(t)
  const call = async () => {
    const { statusCode, body } = await send('GET /: 500', seata.headers())
    t.is(statusCode, 500)
    t.regex(body, /mayFail/)
  }
  await t.throwsAsync(seata.transaction({}, call), { code: 'SEATA_ROLLED_BACK' })
})

test('with a server that does not tell of branches, only a plain call keeps its retry', async (t) => {
  const old = await startScripted(t, systemRuntime)
  old.script.GlobalStatus = () => ({ globalStatus: GlobalStatus.Begin })
  const { send } = await start(t, old.address)
  t.is((await send('GET /: 200')).statusCode, 200)
  t.deepEqual(old.named('GlobalStatus'), [])
  for (const line of ['DELETE /: 429', 'GET /: 500', 'GET /: 503']) t.regex((await send(line)).body, /server never/)
  t.is(old.named('GlobalCommit').length, 1)
  for (const line of ['GET /call: 429', 'GET /outside: 503, 500']) t.is((await send(line)).statusCode, 200)
})

test('our own service tells of work before a 4xx, so a later call does not commit it twice', async (t) => {
  const back = await createService(t, server(), { trust: () => true })
  const seen = new Set<string>()
  back.app.get('/*', TRANSACTIONAL, async ({ url }, reply) => {
    if (url.startsWith('/works') || seen.has(url)) await back.app.seata.transaction({}, back.work)
    reply.code(seen.has(url) ? 200 : 429)
    seen.add(url)
  })
  const origin = await back.listen()
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  await app.register(from, { base: origin })
  await app.get('/*', TRANSACTIONAL, ({ url }, reply) => reply.from(url)).ready()
  const dispatcher = new RetryAgent(new Agent(), { minTimeout: 1 }).compose(app.seata.interceptor)
  const call = (...paths: string[]) =>
    app.seata.transaction({}, async () => {
      for (const path of paths) await request(origin + path, { dispatcher })
    })
  await call('/first', '/second')
  await t.throwsAsync(call('/first', '/works'), { message: /rollback-only/ })
  t.deepEqual([await back.fate(1), await back.fate(3)], ['committed', 'rolled back'])
  const { statusCode, headers } = await app.inject('/works-behind-a-launcher')
  t.deepEqual([statusCode, headers['seata-has-worked']], [429, undefined])
})

for (const way of ['fetch', 'node:http', 'reply.from', 'reply.from over node:http'])
  test(`a service tells of the work of a service that it has called with ${way}`, async (t) => {
    const back = await createService(t, server(), { trust: () => true })
    back.app.get('/works', TRANSACTIONAL, async () => void (await back.work()))
    back.app.get('/reads', TRANSACTIONAL, async () => {})
    const base = await back.listen()
    const middle = await createService(t, server(), { trust: () => true, propagateTo: [base] })
    const http = way.endsWith('node:http') && { http: { requestOptions: { timeout: HOUR_MS } } }
    await middle.app.register(from, { base, ...http })
    let requests = 0
    middle.app.get('/*', TRANSACTIONAL, async ({ url }, reply) => {
      const answer = () => reply.code(++requests % 2 ? 429 : 200).send()
      if (way === 'fetch') await fetch(base + url)
      else if (way === 'node:http') (await once(get(base + url), 'response'))[0].resume()
      else return reply.from(url, { rewriteHeaders: () => ({}), onResponse: answer })
      return answer()
    })
    const origin = await middle.listen()
    const { app } = await createService(t, server(), { propagateTo: [base, origin] })
    await app.register(from, { base })
    await app.get('/works', TRANSACTIONAL, (_, reply) => reply.from()).ready()
    const dispatcher = new RetryAgent(new Agent(), { minTimeout: 1 }).compose(app.seata.interceptor)
    const call = (path: string) =>
      app.seata.transaction({}, async () => {
        // After this call, the coordinator cannot tell whose branch it has.
        await request(`${base}/works`, { dispatcher })
        await request(origin + path, { dispatcher })
      })
    await call('/reads')
    await t.throwsAsync(call('/works'), { message: /rollback-only/ })
    t.deepEqual([await back.fate(0), await back.fate(2), requests], ['committed', 'rolled back', 4])
    const { statusCode, headers } = await app.inject('/works')
    t.deepEqual([statusCode, headers['seata-has-worked']], [200, undefined])
  })

test('mayFail does not commit the work that a failed chain of services has left', async (t) => {
  const back = await createService(t, server(), { trust: () => true })
  back.app.get('/', TRANSACTIONAL, (_, reply) => back.work().then(() => void reply.code(500)))
  const base = await back.listen()
  const middle = await createService(t, server(), { trust: () => true, propagateTo: [base] })
  middle.app.get('/', TRANSACTIONAL, async () => void (await fetch(base)))
  const origin = await middle.listen()
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  await app.ready()
  const order = app.seata.transaction({}, () => app.seata.mayFail(() => fetch(origin)))
  await t.throwsAsync(order, { code: 'SEATA_ROLLED_BACK' })
  t.is(await back.fate(), 'rolled back')
})

/** `run` makes a transaction, in which the service takes one step for each request. It says when it has worked. */
async function startTelling(t: ExecutionContext) {
  const back = await createService(t, server(), { trust: () => true })
  let script: string[] = []
  back.app.all('/*', TRANSACTIONAL, async (_, reply) => {
    const step = script.shift()!
    if (step.startsWith('work')) await back.work()
    reply.code(Number(step.slice(-3))).header('location', '/next')
  })
  const origin = await back.listen()
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  await app.ready()
  async function run(steps: string, work: () => Promise<unknown>) {
    script = steps.split(', ')
    await app.seata
      .transaction({}, work)
      .catch(({ message }) => t.regex(message, /rollback-only|twice.*turn off the retries/))
    t.deepEqual(script, [])
    return back.fate(back.xids.length - 1)
  }
  return { run, origin, seata: app.seata }
}

test('work before a 429 does not commit twice if the retry looks like a new call', async (t) => {
  const { run, origin, seata } = await startTelling(t)
  const inner = new Agent().compose(seata.interceptor)
  const twice = (call: () => Promise<unknown>) => () => call().then(call)
  const ways = {
    fetch: twice(() => fetch(origin)),
    nested: twice(() => seata.transaction({}, () => seata.mayFail(() => fetch(origin))).catch(() => {})),
    'node:http': twice(async () => (await once(get(origin), 'response'))[0].resume()),
    RetryAgent: () => request(origin, { dispatcher: new RetryAgent(inner, { minTimeout: 1 }) }),
    interceptor: () => request(origin, { dispatcher: inner.compose(interceptors.retry({ minTimeout: 1 })) })
  }
  for (const [name, way] of Object.entries(ways)) {
    t.is(await run('work 429, work 200', way), 'rolled back', name)
    t.is(await run('429, work 200', way), 'committed', name)
  }
})

test('work before a refusal does not commit, whichever call comes next', async (t) => {
  const { run, origin } = await startTelling(t)
  const thenCall = (method: string, path: string) => () => fetch(origin).then(() => fetch(origin + path, { method }))
  t.is(await run('work 429, work 200', thenCall('GET', '/?other')), 'rolled back')
  t.is(await run('work 402, work 200', thenCall('DELETE', '/')), 'rolled back')
  t.is(await run('402, work 200', thenCall('GET', '/')), 'committed')
})

test('work before a redirect commits only if the retry does not go back to it', async (t) => {
  const { run, origin, seata } = await startTelling(t)
  const [retry, redirect] = [interceptors.retry({ minTimeout: 1 }), interceptors.redirect({ maxRedirections: 1 })]
  const through = (order: (typeof retry)[]) => () =>
    request(origin, { dispatcher: new Agent().compose(...order, seata.interceptor) })
  t.is(await run('work 303, 429, work 303, 200', through([redirect, retry])), 'rolled back')
  t.is(await run('work 303, 429, 200', through([retry, redirect])), 'committed')
})

test('a call is not blamed for an own branch that the question could not list', async (t) => {
  for (const [count, expected] of [
    [MAX_LISTED, 'found'],
    [MAX_LISTED + 1, 'unclear']
  ] as const) {
    const branches = new ForeignBranches(
      { xid: 'x', isLauncher: true },
      { pause: async () => {}, findForeignBranch: async () => 'found' }
    )
    branches.calls = 1
    for (let id = 0n; id < count; id++) await branches.except(Promise.resolve(id))
    t.is(await branches.find(), expected)
    void branches.except(new Promise(() => {}))
    t.is(await branches.find(), 'unclear')
  }
})

test('an own XA branch that registers in the background does not hide the work of a call', async (t) => {
  const branches = new ForeignBranches(
    { xid: 'x', isLauncher: true },
    { pause: async () => {}, findForeignBranch: async () => 'found' }
  )
  branches.calls = 1
  void branches.exceptInBackground(new Promise(() => {}))
  t.is(await branches.find(), 'found')
})

test("an upstream's demand for a rollback does not reach the outside caller", async (t) => {
  const back = await createService(t, server(), { trust: () => true })
  back.app.post('/', TRANSACTIONAL, async ({ transaction }) => {
    await back.work()
    transaction.setRollbackOnly()
    return {}
  })
  const base = await back.listen()
  const { app } = await createService(t, server(), { propagateTo: [base] })
  await app.register(from, { base })
  await app.post('/', TRANSACTIONAL, (_, reply) => reply.from()).ready()
  const { statusCode, headers } = await app.inject().post('/')
  t.deepEqual([statusCode, headers['seata-rollback-only'], await back.fate(0)], [500, undefined, 'rolled back'])
})

test('the question for foreign branches counts as a wait for the coordinator', async (t) => {
  const { app } = await createService(t, server())
  await app.ready()
  await app.seata.transaction({}, async (transaction) => {
    const { foreignBranches, callLog } = transaction as ManagedTransaction
    const finding = foreignBranches.find()
    t.regex(callLog.work(0, true), /open\+the\+coordinator/)
    await finding
    t.notRegex(callLog.work(0, true), /open/)
  })
})
