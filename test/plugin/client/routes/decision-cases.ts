// Where a route commits and where it rolls back, judged by its branch. These cases run against our coordinator and against a Java server.
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { ExecutionContext } from 'ava'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { TcpProxy } from '../../../e2e/proxy.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { createService, type Fate, type Service, TRANSACTIONAL } from './service.ts'

export type Case = (t: ExecutionContext, server: string) => Promise<void>
type Handler = (request: FastifyRequest, reply: FastifyReply, service: Service) => unknown

/** A route that adds a branch and then goes on with `handler`. */
export function route(service: Service, handler: Handler): void {
  service.app.post('/', TRANSACTIONAL, async (request, reply) => {
    await service.work()
    return handler(request, reply, service)
  })
}

export const post = async (service: Service) => fetch(await service.listen(), { method: 'POST', redirect: 'manual' })
const fail = () => {
  throw new Error('failed')
}

export function answers(
  handler: Handler,
  status: number,
  body: RegExp,
  fate: Fate,
  prepare?: (service: Service) => void
): Case {
  return async (t, server) => {
    const service = await createService(t, server)
    route(service, handler)
    prepare?.(service)
    const response = await post(service)
    t.is(await service.fate(), fate)
    t.is(response.status, status)
    t.regex(await response.text(), body)
  }
}

/** The coordinator hears nothing from the moment when the handler answers. */
function holdsBack(answer: Handler): Case {
  return async (t, server) => {
    const network = await TcpProxy.start(t, server)
    const service = await createService(t, network.address)
    const reached = Promise.withResolvers<{ reply: FastifyReply }>()
    route(service, (request, reply) => {
      network.cut('all')
      reached.resolve({ reply })
      return answer(request, reply.code(201), service)
    })
    const response = post(service)
    const { reply } = await reached.promise
    await turns(50)
    t.is((reply.raw.socket as Socket).bytesWritten, 0)
    network.mend()
    t.is((await response).status, 201)
    t.is(await (await response).text(), 'success')
    t.is(await service.fate(), 'committed')
  }
}

export const DECISION_CASES: Record<string, Case> = {
  'a success commits': answers(() => ({ ok: true }), 200, /"ok":true/, 'committed'),
  'a redirect commits': answers((_, reply) => reply.redirect('/next', 303), 303, /^$/, 'committed'),
  'an error rolls back': answers(fail, 500, /failed/, 'rolled back'),
  'status 400 rolls back without an error': answers((_, reply) => reply.code(400).send('no'), 400, /no/, 'rolled back'),
  'a failed serialization rolls back': answers(() => ({ id: 1n }), 500, /BigInt/, 'rolled back'),
  'a reply.send() that throws rolls back, and is answered': answers(
    (_, reply) => reply.type('a/b').serializer(fail).send('success'),
    500,
    /failed/,
    'rolled back'
  ),
  'a header that cannot be sent rolls back': answers(
    (_, reply) => reply.header('location', 'a\nb').send('success'),
    500,
    /Invalid character/,
    'rolled back'
  ),
  'an onSend hook that is added later and fails rolls back': answers(
    () => 'success',
    500,
    /failed/,
    'rolled back',
    ({ app }) => app.addHook('onSend', async (_request, _reply, payload) => (payload === 'success' ? fail() : payload))
  ),
  'a Response with status 500 rolls back': answers(() => new Response('no', { status: 500 }), 500, /no/, 'rolled back'),
  'a Response with status 201 commits': answers(() => new Response('yes', { status: 201 }), 201, /yes/, 'committed'),
  'setRollbackOnly turns a success into 503': answers(
    (request) => {
      request.transaction.setRollbackOnly()
      return 'success'
    },
    503,
    /SEATA_ROLLED_BACK.*:\d+:\d+/,
    'rolled back'
  ),
  'a timeout answers for a handler that hangs': answers(
    (_request, _reply, service) => new Promise(() => service.expire()),
    503,
    /SEATA_ROLLED_BACK.*timeout/,
    'rolled back'
  ),
  'a timeout is 503 also if the handler heeds the signal': answers(
    ({ transaction: { signal } }, _reply, service) =>
      new Promise((_, reject) => {
        signal.onabort = () => reject(signal.reason)
        service.expire()
      }),
    503,
    /SEATA_ROLLED_BACK.*timeout/,
    'rolled back'
  ),
  'a timeout also answers after setRollbackOnly': answers(
    (request, _reply, service) => {
      request.transaction.setRollbackOnly()
      return new Promise(() => service.expire())
    },
    503,
    /SEATA_ROLLED_BACK/,
    'rolled back'
  ),
  'an early commit that fails is left to the handler': answers(
    async ({ transaction }, reply) => {
      transaction.setRollbackOnly()
      const error = await transaction.commit().catch((error) => error)
      return reply.code(409).send(`${error.code} ${error.statusCode}`)
    },
    409,
    /^SEATA_ROLLED_BACK 503$/,
    'rolled back'
  ),
  'a stream that fails during the commit is an error, not a crash': answers(
    () => new Readable({ construct: (done) => setImmediate(done, new Error('unreadable')) }),
    500,
    /unreadable/,
    'committed'
  ),
  'callNotFound() rolls back': answers((_, reply) => reply.callNotFound(), 404, /not found/, 'rolled back'),
  'callNotFound() rolls back also if a fallback page answers 200': answers(
    (_, reply) => reply.callNotFound(),
    200,
    /index/,
    'rolled back',
    ({ app }) => app.setNotFoundHandler(async () => 'index')
  ),
  'an error rolls back also if an onError hook fails, and the error handler answers 200': answers(
    fail,
    200,
    /sorry/,
    'rolled back',
    ({ app }) => app.addHook('onError', async () => fail()).setErrorHandler(async () => 'sorry')
  ),
  'a failed commit is no success, also if the error handler sets no status': answers(
    (request) => request.transaction.setRollbackOnly(),
    503,
    /sorry/,
    'rolled back',
    ({ app }) => app.setErrorHandler(async () => 'sorry')
  ),
  'a failed commit is no success, also if a second response has used up the error handlers': answers(
    (request, reply) => {
      request.transaction.setRollbackOnly()
      return reply.send('success').send(new Error('as from handlerTimeout'))
    },
    503,
    /SEATA_ROLLED_BACK/,
    'rolled back'
  ),
  'the error handler can redirect after a failed commit': answers(
    (request) => request.transaction.setRollbackOnly(),
    302,
    /^$/,
    'rolled back',
    ({ app }) => app.setErrorHandler((_error, _request, reply) => reply.redirect('/sorry'))
  ),
  'a callback that answers at the timeout, while an onError hook waits, is no crash': answers(
    ({ transaction: { signal } }, reply, service) => {
      signal.onabort = () => void reply.code(504).send(new Error('too slow'))
      service.expire()
      return reply
    },
    504,
    /too slow/,
    'rolled back',
    ({ app }) => app.addHook('onError', () => turns())
  ),
  'a callback that answers after the timeout, while an onError hook waits, is no crash': answers(
    (_request, _reply, service) => new Promise(() => service.expire()),
    503,
    /SEATA_ROLLED_BACK/,
    'rolled back',
    ({ app }) =>
      app.addHook('onError', (_request, reply, _error, done) => {
        setImmediate(() => {
          reply.send('success')
          done()
        })
      })
  ),
  'a success that comes after the timeout, while the error handler waits, is not sent': async (t, server) => {
    const service = await createService(t, server)
    const isHandling = Promise.withResolvers<void>()
    service.app.setErrorHandler(async () => {
      isHandling.resolve()
      await turns()
      return 'failed'
    })
    route(service, async (_request, reply) => {
      service.expire()
      await isHandling.promise
      return reply.header('location', '/orders/1').code(201).send('success')
    })
    const response = await post(service)
    t.deepEqual([response.status, response.headers.get('location')], [503, null])
    t.regex(await response.text(), /SEATA_ROLLED_BACK/)
  },
  'an error handler that waits may answer a timeout': answers(
    (_request, _reply, service) => new Promise(() => service.expire()),
    504,
    /too slow/,
    'rolled back',
    ({ app }) =>
      app.setErrorHandler((_error, _request, reply) => void setImmediate(() => reply.code(504).send('too slow')))
  ),
  'a raw success after the timeout is not sent': answers(
    (_request, _reply, service) => new Promise(() => service.expire()),
    500,
    /SEATA_NOT_COMMITTED/,
    'rolled back',
    ({ app }) => app.setErrorHandler((_error, _request, reply) => void reply.raw.writeHead(200).end('success'))
  ),
  'a success after the timeout is not sent': answers(
    (_request, reply, service) => {
      service.expire()
      return reply.code(201).send('success')
    },
    503,
    /SEATA_ROLLED_BACK/,
    'rolled back'
  ),
  'hijack() throws before the commit': answers((_, reply) => reply.hijack(), 500, /SEATA_NOT_COMMITTED/, 'rolled back'),
  'hijack() works after the commit': answers(
    async (request, reply) => {
      await request.transaction.commit()
      reply.hijack().raw.end('raw')
    },
    200,
    /^raw$/,
    'committed'
  ),
  'an error after an early commit is never 503': answers(
    async (request, reply) => {
      await request.transaction.commit()
      return reply.code(503).send('busy')
    },
    500,
    /busy/,
    'committed'
  ),
  'a raw error passes and rolls back': answers(
    (_, reply) => void reply.raw.writeHead(409).end('no'),
    409,
    /^no$/,
    'rolled back'
  ),

  'no byte of a returned value leaves before the commit': holdsBack(() => 'success'),
  'no byte of a stream leaves before the commit': holdsBack(() => Readable.from(['suc', 'cess'])),
  'reply.send() without return is sent once, after the commit': holdsBack((_, reply) => void reply.send('success')),
  'an error after reply.send() changes nothing': holdsBack((_, reply) => {
    reply.send('success')
    fail()
  }),

  async 'the loggers that an app has set keep working, with the XID where they can take it'(t, server) {
    const service = await createService(t, server)
    service.app.addHook('onRequest', async (request, reply) => {
      request.log = console as any
      reply.log = Object.create(reply.log, { child: { value: (more: object) => Object.assign(reply.log, more) } })
    })
    route(service, ({ log, transaction }, reply) => [
      Object.is(log, console),
      Reflect.get(reply.log, 'xid') === transaction.xid
    ])
    t.deepEqual(await (await post(service)).json(), [true, true])
  },

  async 'an error that the error handler answers with 200 rolls back'(t, server) {
    const service = await createService(t, server)
    service.app.setErrorHandler((_error, _request, reply) => reply.code(200).send('sorry'))
    route(service, fail)
    t.is(await (await post(service)).text(), 'sorry')
    t.is(await service.fate(), 'rolled back')
  },

  async 'hooks run in the transaction of their request, whoever calls reply.send()'(t, server) {
    const service = await createService(t, server)
    const { app } = service
    app.addHook('onSend', async ({ transaction }) => `${app.seata.current() === transaction}`)
    // Like the callback of a connection that another request has opened.
    route(service, (_, reply) => app.seata.transaction({ propagation: 'requiresNew' }, () => void reply.send()))
    t.is(await (await post(service)).text(), 'true')
  },

  async 'an onSend hook of a later onRoute hook runs before the decision'(t, server) {
    const service = await createService(t, server)
    service.app.addHook('onRoute', (options) => {
      options.onSend = [options.onSend ?? []].flat().concat(async () => fail())
    })
    route(service, () => 'success')
    t.is((await post(service)).status, 500)
    t.is(await service.fate(), 'rolled back')
  },

  async 'a failed commit drops the headers and the stream of the success'(t, server) {
    const service = await createService(t, server)
    const stream = Readable.from(['success'])
    service.app.addHook(
      'onRequest',
      async (_, reply) => void reply.headers({ vary: 'origin', 'set-cookie': ['early=1'] })
    )
    route(service, (request, reply) => {
      request.transaction.setRollbackOnly()
      reply.raw.setHeader('etag', '"1"')
      return reply.code(201).headers({ location: '/1', 'set-cookie': 'order=1' }).send(stream)
    })
    const { status, headers } = await post(service)
    t.is(await service.fate(), 'rolled back')
    t.deepEqual(
      [status, ...['location', 'etag', 'set-cookie', 'vary'].map((name) => headers.get(name))],
      [503, null, null, 'early=1', 'origin']
    )
    t.true(stream.destroyed)
  },

  async 'work in a stream or after reply.send() throws'(t, server) {
    const service = await createService(t, server)
    const attempt = () =>
      service.work().then(
        () => 'ran',
        (error) => error.code as string
      )
    let afterSend: Promise<string> | undefined
    async function* body() {
      yield await attempt()
    }
    route(service, (_, reply) => {
      reply.send(Readable.from(body()))
      afterSend = attempt()
    })
    t.is(await (await post(service)).text(), 'SEATA_TRANSACTION_ENDED')
    t.is(await afterSend, 'SEATA_TRANSACTION_ENDED')
    t.is(await service.fate(), 'committed')
  },

  async 'a raw success is logged, rolled back and answered with 500'(t, server) {
    const service = await createService(t, server)
    route(service, (_, reply) => Readable.from(['suc', 'cess']).pipe(reply.raw) && reply)
    const response = await post(service)
    t.is(await service.fate(), 'rolled back')
    t.like([response.status, await response.json()], [500, { code: 'SEATA_NOT_COMMITTED' }])
    t.true(service.logged.some(({ level, msg }) => level === 50 && msg.includes('reply.raw')))
    t.is((await service.app.inject({ method: 'POST', url: '/' })).json().code, 'SEATA_NOT_COMMITTED')
    t.is(await service.fate(1), 'rolled back')
  },

  async 'a caller that hangs up after its body rolls back, while the handler still runs'(t, server) {
    const service = await createService(t, server)
    const aborted = Promise.withResolvers<void>()
    route(service, async (request) => {
      call.destroy()
      await once(request.transaction.signal, 'abort')
      await service.fate()
      aborted.resolve()
      return 'success'
    })
    const call = httpRequest(await service.listen(), { method: 'POST', headers: { 'content-type': 'text/plain' } })
    call.on('error', () => {}).end('body')
    await aborted.promise
    t.is(await service.fate(), 'rolled back')
  },

  async 'the commit waits for a branch that the handler did not await'(t, server) {
    const service = await createService(t, server)
    service.app.post('/', TRANSACTIONAL, (_, reply) => {
      void service.work()
      reply.send('success')
    })
    t.is((await post(service)).status, 200)
    t.is(await service.fate(), 'committed')
  },

  async 'HTTP/2: a success commits; a raw write and a cancelled stream roll back'(t, server) {
    const service = await createService(t, server, {}, { http2: true })
    route(service, async (request, reply) => {
      if (request.headers.step === 'raw') reply.raw.end('success')
      if (request.headers.step === 'cancel') {
        stream.close()
        await once(request.transaction.signal, 'abort')
      }
      return 'success'
    })
    const session = connectHttp2(await service.listen())
    t.teardown(() => session.destroy())
    const call = (step: string) => session.request({ ':method': 'POST', step }).end().resume()
    t.is((await once(call('return'), 'response'))[0][':status'], 200)
    t.is((await once(call('raw'), 'response'))[0][':status'], 500)
    const stream = call('cancel')
    await eventually(() => service.xids.length === 3)
    t.deepEqual(await Promise.all([0, 1, 2].map(service.fate)), ['committed', 'rolled back', 'rolled back'])
  }
}
