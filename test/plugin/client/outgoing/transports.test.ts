// One table of cases runs through every transport, and each must give the same result.
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import from from '@fastify/reply-from'
import test from 'ava'
import type { FastifyReply } from 'fastify'
import { Agent, request } from 'undici'
import { fetchWith } from '../../../../plugin/client/outgoing/native-fetch.ts'
import { createService, type Service, sharedCoordinator, startCallee, TRANSACTIONAL } from '../routes/service.ts'

const server = sharedCoordinator()

interface Sending {
  readonly url: string
  readonly method: 'GET' | 'POST'
  readonly headers: Record<string, string>
  readonly reply: FastifyReply
}

/** Like the fetch of Bun or Deno, this one passes none of the client's hooks. */
const outside = AsyncLocalStorage.snapshot()
const unhooked: typeof fetch = (input, init) => outside(fetch, input, init)

const TRANSPORTS: Record<string, (sending: Sending) => Promise<unknown>> = {
  fetch: async ({ url, method, headers }) => (await fetch(url, { method, headers })).text(),
  undici: async ({ url, method, headers }) => (await request(url, { method, headers })).body.text(),
  'a dispatcher of its own': async ({ url, method, headers, reply }) => {
    const dispatcher = new Agent().compose(reply.server.seata.interceptor)
    return (await request(url, { method, headers, dispatcher })).body.text()
  },
  'node:http': async ({ url, method, headers }) =>
    (await once(httpRequest(url, { method, headers }).end(), 'response'))[0].resume(),
  'the wrapped fetch': async ({ url, method, headers }) => (await fetchWith(unhooked, url, { method, headers })).text(),
  'reply.from': ({ url, method, headers, reply }) =>
    new Promise((resolve) => {
      let isSent = false
      reply.from(url, {
        method,
        rewriteRequestHeaders(_, given) {
          isSent = true
          return { ...given, ...headers }
        },
        onResponse: (_request, _reply, { stream }) => resolve(stream.resume())
      })
      if (!isSent) resolve(undefined)
    })
}

type Around = (call: () => Promise<unknown>, reply: FastifyReply, service: Service & Inside) => Promise<unknown>
interface Inside {
  inAction(call: () => Promise<unknown>): Promise<unknown>
  inErrorHandler(call: () => Promise<unknown>): void
}

const answered = (reply: FastifyReply) => once(reply.raw, 'finish')

/** Each place makes the call, and the route then asks for a rollback. */
const PLACES = {
  working: (call) => call(),
  nested: (call, { server }) => server.seata.transaction({}, call),
  suspended: (call, { server }) => server.seata.transaction({ propagation: 'notSupported' }, call),
  'in an action': (call, _, { inAction }) => inAction(call),
  committed: (call, { request }) => request.transaction.commit().then(call),
  'timed out': (call, reply, { expire }) => Promise.all([answered(reply), expire()]).then(call),
  'in the error handler': async (call, _, { inErrorHandler }) => inErrorHandler(call)
} satisfies Record<string, Around>

/** The place, the call, what the callee gets, and the status of the route. */
const CASES: [keyof typeof PLACES, string, 'the XID' | 'withheld' | 'another XID' | 'no header' | 'nothing', number][] =
  [
    ['working', 'GET listed', 'the XID', 503],
    ['working', 'POST listed', 'the XID', 503],
    ['working', 'POST listed with another XID', 'the XID', 503],
    ['working', 'GET unlisted', 'withheld', 503],
    ['working', 'POST unlisted', 'withheld', 500],
    ['working', 'POST unlisted with the XID', 'the XID', 503],
    ['working', 'POST unlisted with another XID', 'another XID', 500],
    ['nested', 'POST listed', 'the XID', 503],
    ['nested', 'POST unlisted', 'withheld', 500],
    ['suspended', 'POST listed', 'no header', 503],
    ['suspended', 'POST unlisted', 'no header', 503],
    ['in an action', 'POST listed', 'the XID', 503],
    ['in an action', 'POST unlisted', 'withheld', 503],
    ['committed', 'POST listed', 'no header', 200],
    ['committed', 'POST unlisted', 'no header', 200],
    ['timed out', 'GET listed', 'nothing', 503],
    ['timed out', 'POST listed', 'nothing', 503],
    ['timed out', 'POST unlisted', 'nothing', 503],
    ['in the error handler', 'GET unlisted', 'no header', 502],
    ['in the error handler', 'POST listed', 'no header', 502],
    ['in the error handler', 'POST unlisted', 'no header', 502]
  ]

for (const [name, send] of Object.entries(TRANSPORTS))
  test.serial(`${name} carries out the plan of each call`, async (t) => {
    const callees = { listed: await startCallee(t), unlisted: await startCallee(t) }
    const service = await createService(t, server(), { propagateTo: [callees.listed.origin] })
    const { app } = service
    await app.register(from)
    let later = async (): Promise<unknown> => undefined
    const step = app.seata.step('step', { fence: false, nested: 'join', run: () => later(), compensate() {} })
    let running: Promise<unknown> = Promise.resolve()
    const inside: Inside = {
      inAction(call) {
        later = call
        return step(undefined)
      },
      inErrorHandler: (call) => void (later = call)
    }
    app.setErrorHandler(async (_error, _request, reply) => {
      if (place === 'in the error handler') await later().then(() => void reply.code(502))
      return 'failed'
    })
    let [place, line] = CASES[0]!
    let xid = ''
    app.post('/', TRANSACTIONAL, async ({ transaction }, reply) => {
      xid = transaction.xid
      const [method, origin] = line.split(' ') as ['GET' | 'POST', 'listed']
      const given = line.endsWith('the XID') ? xid : line.endsWith('another XID') ? 'another' : undefined
      const sending = { url: callees[origin].origin, method, headers: { ...(given && { tx_xid: given }) }, reply }
      running = PLACES[place](() => send(sending), reply, { ...service, ...inside }).catch(() => {})
      await running
      transaction.setRollbackOnly()
      return 'done'
    })
    for (const one of CASES) {
      ;[place, line] = one
      const { statusCode, headers: answer } = await app.inject({ method: 'POST', url: '/' })
      await running
      const all = Object.values(callees).flatMap(({ requests }) => requests.splice(0))
      const seen = all.map(({ headers }) => {
        if (headers.tx_xid) return headers.tx_xid === xid ? 'the XID' : 'another XID'
        return headers['seata-withheld'] ? 'withheld' : 'no header'
      })
      t.deepEqual([place, line, seen.join() || 'nothing', statusCode], one)
      t.is('retry-after' in answer, statusCode === 503, `${place}: ${line}`)
    }
  })
