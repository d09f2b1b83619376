// An app with one route for each generated case. It has the client of the working tree or of a release, or none.
import { once } from 'node:events'
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import proxy from '@fastify/http-proxy'
import from from '@fastify/reply-from'
import Fastify from 'fastify'
import type { TestContext } from '../../../../support/context.ts'
import { eventually, PATIENCE_MS, turns } from '../../../../support/eventually.ts'
import { install } from '../../libraries/install.ts'
import type { Client } from '../../released.ts'
import { createService, type Fate, HOUR_MS } from '../../routes/service.ts'
import { type Case, type Hook, PLUGINS } from './case.ts'

export interface Seen {
  /** A hook has called `commit()` while the transaction could still commit. */
  hookCommits?: true
  /** The upstream's hook has answered 304, so the route's own answer is no refusal. */
  isNotModified?: true
  /** 0 without an answer. */
  status: number
  body: string
  headers: IncomingHttpHeaders
  fate?: Fate
  /** What the caller of a joined route is told of its own commit. */
  told?: Fate
  /** The fate of a second attempt that has seemed to succeed. */
  secondFate?: Fate
  /** What the generated hooks have done. */
  readonly acts: Pick<Hook, 'place' | 'act' | 'status'>[]
}

/** What the code of one case shares with its caller. */
interface Visit extends Seen {
  /** Marks a step at which the caller may hang up. */
  step(): void
  retry(): Promise<void>
  isHandlerRunning?: boolean
  hasRetried?: true
}

const require = createRequire(join(await install(...PLUGINS.map((name) => `@fastify/${name}` as const)), 'index.js'))
// The breaker's timer would close a circuit at a random moment, or keep the process alive.
const NEVER = 2 ** 31 - 2
globalThis.setTimeout = new Proxy(setTimeout, {
  apply: (set, _, args) => args[1] !== NEVER && Reflect.apply(set, _, args)
})
const OPTIONS = {
  compress: { threshold: 0 },
  'circuit-breaker': { threshold: 1, timeout: HOUR_MS, resetTimeout: NEVER }
}
const errorWith = (statusCode: number) => Object.assign(new Error('failed'), { statusCode })
const commitIf = ({ body }: { body: Buffer }) => !body.includes('declined')
const MUTATION = JSON.stringify({ query: 'mutation { order }' })

function bodyOf({ answer, isMutation }: Case): object {
  if (answer === 'success') return { data: 'placed' }
  return isMutation ? { data: null, errors: [{ message: 'declined' }] } : { data: 'declined' }
}

function respond(one: Case, reply: any): unknown {
  const { way, answer, status } = one
  if (answer === 'thrown' && way !== 'callback') throw errorWith(status)
  if (answer === 'thrown' || answer === 'sentError') return reply.send(errorWith(status))
  if (answer === 'notFound') return reply.callNotFound()
  if (way === 'Response') return Response.json(bodyOf(one), { status })
  const failure = errorWith(one.seed % 2 ? 404 : 503)
  const payload =
    answer === 'broken' ? new Readable({ read: () => void payload.destroy(failure) }) : (bodyOf(one) as any)
  reply.code(status)
  return way === 'return' ? payload : way === 'bound' ? reply.bound(payload) : reply.send(payload)
}

function commitIn({ transaction }: any, seen: Seen): void {
  if (transaction && !transaction.isEnded && !transaction.isRollbackOnly) seen.hookCommits = true
  transaction?.commit().catch(() => {})
}

function addHook(scope: any, hook: Hook, seen: Visit, maySwallow: boolean): ((reply: any) => void) | undefined {
  const { place, act, status, when, isSlow } = hook
  const calls = new WeakSet()

  /** Returns whether the hook acts. */
  function meddle(reply: any): boolean {
    const isFirst = !calls.has(reply)
    calls.add(reply)
    seen.step()
    if (when !== 'always' && isFirst !== (when === 'first')) return false
    // A success commits anyway, so a hook tries it only after a failure.
    if (act === 'commit' && reply.statusCode < 400 && place !== 'onError' && place !== 'errorHandler') return false
    seen.acts.push({ place, act, status })
    if (act === 'throw') throw errorWith(status)
    if (act === 'commit') commitIn(reply.request, seen)
    else if (act !== 'empty') reply.code(status)
    return true
  }

  function wrap(reply: any): void {
    const { send } = reply
    reply.send = (payload: unknown) => {
      const isFirst = !calls.has(reply)
      // Fastify can crash if the answer of its last error handler is no error.
      const isDropped = meddle(reply) && act === 'empty' && (!(payload instanceof Error) || (isFirst && maySwallow))
      return send.call(reply, isDropped ? undefined : payload)
    }
  }

  const pause = (then: () => void) => (isSlow ? void turns(3).then(then) : then())
  const handler = (reply: any) => {
    const answer = () => reply.send(meddle(reply) && act === 'empty' ? undefined : 'sorry')
    if (act === 'retry') return seen.retry().then(answer)
    return isSlow ? turns(3).then(answer) : void answer()
  }
  if (place === 'lateWrapper') return wrap
  if (place === 'wrapper') scope.addHook('onRequest', async (_: unknown, reply: any) => wrap(reply))
  else if (place === 'errorHandler') scope.setErrorHandler((_: Error, __: unknown, reply: any) => handler(reply))
  else if (place === 'notFound') scope.setNotFoundHandler((_: unknown, reply: any) => handler(reply))
  else
    scope.addHook(place, (_: unknown, reply: any, _payload: unknown, done: any) =>
      pause(() => {
        let acts: boolean
        try {
          acts = meddle(reply)
        } catch (error) {
          return done(error)
        }
        if (acts && act === 'answer') reply.send('other')
        else done(null, acts && act === 'empty' && place === 'onSend' ? '' : undefined)
      })
    )
  return undefined
}

/** @param client without it, the routes are plain ones */
export async function startShop(t: TestContext, server: string, cases: readonly Case[], client?: Client) {
  const visitOf = (one: Case): Visit => ({
    status: 0,
    body: '',
    headers: {},
    acts: [],
    step() {},
    retry: () => retry(one)
  })
  const seenOf = new Map(cases.map((one) => [one, visitOf(one)]))
  const fates = new Map<number, Fate>()

  async function startApp(propagateTo: string[]): Promise<[any, (one: Case) => unknown]> {
    if (!client) {
      const app = Fastify({ forceCloseConnections: true, pluginTimeout: PATIENCE_MS })
      t.teardown(() => app.close())
      return [app, () => turns(1)]
    }
    const { app } = await createService(
      t,
      server,
      { trust: () => true, propagateTo },
      { logger: false },
      client.addClient
    )
    const action = app.seata.tcc('order', {
      fence: false,
      async prepare(_: Pick<Case, 'seed' | 'commit'>) {},
      async commit({ seed, commit }) {
        fates.set(seed, 'committed')
        if (commit === 'stuck') throw new client.NeedsOperator()
      },
      rollback: async ({ seed }) => void fates.set(seed, 'rolled back')
    })
    return [app, ({ seed, commit }) => action({ seed, commit })]
  }

  const listen = (app: any): Promise<string> => app.listen({ host: '127.0.0.1', port: 0 })
  const [backend, workInBackend] = await startApp([])
  await backend.register(require('@fastify/etag'))
  backend.addHook('onSend', async ({ params }: any, { statusCode }: any) => {
    if (statusCode === 304) seenOf.get(cases.find(({ seed }) => seed === Number(params.seed))!)!.isNotModified = true
  })
  backend.post('/:seed', { config: { transaction: true } }, async ({ params }: any, reply: any) => {
    const one = cases.find(({ seed }) => seed === Number(params.seed))!
    await workInBackend(one)
    seenOf.get(one)!.step()
    return reply.code(one.status).send(bodyOf(one))
  })
  const upstream = await listen(backend)
  const [app, work] = await startApp([upstream])

  /** The second attempt has the complement of the seed. */
  async function retry(one: Case): Promise<void> {
    const again = async () => work({ ...one, seed: ~one.seed, commit: 'plain' })
    if (client)
      await app.seata.transaction({}, again).then(
        () => (seenOf.get(one)!.hasRetried = true),
        () => {}
      )
  }

  async function addRoute(scope: any, one: Case): Promise<void> {
    const { seed, way, commit, meddlers } = one
    const transaction = { timeout: HOUR_MS, ...(one.hasCommitIf && { commitIf }) }
    const seen = seenOf.get(one)!
    const wrappers: ((reply: any) => void)[] = []
    if (way === 'bound')
      scope.addHook('onRequest', async (_: unknown, reply: any) => void (reply.bound = reply.send.bind(reply)))
    const isHandler = (place: string) => place === 'errorHandler' || place === 'notFound'
    for (const [index, meddler] of meddlers.entries()) {
      if (typeof meddler === 'string')
        await scope.register(require(`@fastify/${meddler}`), (OPTIONS as any)[meddler] ?? {})
      else if (!isHandler(meddler.place) || meddlers.findIndex((other: any) => other.place === meddler.place) === index)
        wrappers.push(addHook(scope, meddler, seen, one.answer === 'sentError') ?? (() => {}))
    }
    const preHandler = scope.circuitBreaker?.()
    if (way === 'proxied') {
      const options = { upstream, prefix: '/order', rewritePrefix: `/${seed}`, preHandler, destroyAgent: true }
      return scope.register(
        proxy,
        client ? app.seata.proxied(options, { commitIf: 'status', ...transaction }) : options
      )
    }
    if (way === 'from') await scope.register(from, { base: upstream, destroyAgent: true })

    async function handle({ transaction }: any, reply: any): Promise<unknown> {
      for (const wrap of wrappers) wrap(reply)
      if (way === 'from') return reply.from(`/${seed}`)
      await work(one)
      seen.step()
      if (commit === 'early') await transaction?.commit()
      if (commit === 'forbidden') transaction?.setRollbackOnly()
      reply.etag?.(`"${seed}"`, HOUR_MS)
      try {
        return respond(one, reply)
      } finally {
        seen.step()
      }
    }
    function watched(request: any, reply: any): Promise<unknown> {
      seen.isHandlerRunning = true
      return handle(request, reply).finally(() => (seen.isHandlerRunning = false))
    }
    const handler = way === 'callback' ? (request: any, reply: any) => void watched(request, reply) : watched
    scope.route({
      method: one.method === 'POST' ? 'POST' : 'GET',
      url: '/order',
      config: { transaction },
      preHandler,
      handler
    })
  }

  for (const one of cases) app.register((scope: any) => addRoute(scope, one), { prefix: `/${one.seed}` })
  const origin = await listen(app)

  /** Each case can be called once. */
  return async (one: Case, etag?: string, { patience = PATIENCE_MS, hangsUp = false } = {}): Promise<Seen> => {
    const seen = seenOf.get(one)!
    async function call(xid = {}): Promise<void> {
      const type = one.isMutation && { 'content-type': 'application/json' }
      const headers = { 'accept-encoding': 'gzip', ...type, ...xid, ...(etag && { 'if-none-match': etag }) }
      const options = { method: one.method, headers, agent: false, signal: AbortSignal.timeout(patience) }
      try {
        const sent = httpRequest(`${origin}/${one.seed}/order`, options).on('error', () => {})
        let steps = 0
        if (hangsUp) seen.step = () => void (steps++ === one.hangsUpAt && sent.destroy(new Error('hung up')))
        const [response] = (await once(sent.end(type ? MUTATION : undefined), 'response')) as [IncomingMessage]
        const body = (await buffer(response)).toString('latin1')
        Object.assign(seen, { status: response.statusCode, headers: response.headers, body })
      } catch {}
    }
    if (client && one.joins) {
      const order = app.seata.transaction({}, async () => {
        await call(app.seata.headers())
        // A caller cannot know what a request has left whose answer it has not got.
        if (seen.status === 0) throw new Error('no answer')
      })
      seen.told = await order.then(
        () => 'committed',
        () => 'rolled back'
      )
    } else await call()
    if (!client) return seen
    await eventually(() => fates.has(one.seed), `phase two of ${one.seed}`)
    if (hangsUp) await eventually(() => !seen.isHandlerRunning, `the end of the handler of ${one.seed}`)
    if (!seen.hasRetried) return { ...seen, fate: fates.get(one.seed)! }
    await eventually(() => fates.has(~one.seed), `phase two of the second attempt of ${one.seed}`)
    return { ...seen, fate: fates.get(one.seed)!, secondFate: fates.get(~one.seed)! }
  }
}
