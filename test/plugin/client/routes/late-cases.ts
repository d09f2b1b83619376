// Work that a called route starts after its answer. These cases run with our coordinator and with Seata's server.
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { MAX_SENDING_MS } from '../../../../plugin/client/transactions/participant.ts'
import { eventually } from '../../../support/eventually.ts'
import { createService, HOUR_MS, startCallee, TRANSACTIONAL, xidsIn } from './service.ts'

const ENDED = 'SEATA_TRANSACTION_ENDED'

async function setUp(t: ExecutionContext, server: string) {
  const { origin, requests } = await startCallee(t)
  const service = await createService(t, server, { trust: () => true, propagateTo: [origin] })
  const { app } = service
  const caller = (await createService(t, server)).app
  await caller.ready()
  const late = Promise.withResolvers<string>()
  return {
    ...service,
    requests,
    late: late.promise,
    lateWork() {
      late.resolve(
        fetch(origin).then(
          (response) => response.text(),
          ({ cause }) => cause.code
        )
      )
      return late.promise
    },
    async call(beforeDecision: () => unknown = () => {}) {
      await app.ready()
      await caller.seata.transaction({ timeout: HOUR_MS }, async () => {
        t.is((await app.inject({ url: '/', headers: caller.seata.headers() })).statusCode, 200)
        await beforeDecision()
      })
    }
  }
}

export const LATE_CASES: Record<string, (t: ExecutionContext, server: string) => Promise<void>> = {
  async 'the rest of a handler runs after the commit, without the XID'(t, server) {
    const { app, work, call, lateWork, late, requests } = await setUp(t, server)
    app.get('/', TRANSACTIONAL, async (_, reply) => {
      await work()
      await reply.send()
      await lateWork()
    })
    await call()
    t.is(await late, 'ok')
    t.deepEqual(
      requests.map(({ headers }) => xidsIn(headers)),
      [[]]
    )
  },

  async 'a handler with callbacks can go on too'(t, server) {
    const { app, work, call, lateWork, late } = await setUp(t, server)
    app.get(
      '/',
      TRANSACTIONAL,
      (_, reply) =>
        void work()
          .then(() => reply.send())
          .then(lateWork)
    )
    await call()
    t.is(await late, 'ok')
  },

  async 'the rest of a handler fails after a rollback'(t, server) {
    const { app, work, call, lateWork, late, requests } = await setUp(t, server)
    app.get('/', TRANSACTIONAL, async (_, reply) => {
      await work()
      await reply.send()
      await lateWork()
    })
    await t.throwsAsync(
      call(() => Promise.reject(new Error('declined'))),
      { message: 'declined' }
    )
    t.deepEqual([await late, requests], [ENDED, []])
  },

  async 'work that outlives its handler is refused'(t, server) {
    const { app, work, call, lateWork, late } = await setUp(t, server)
    const start = Promise.withResolvers<void>()
    app.get('/', TRANSACTIONAL, async (_, reply) => {
      await work()
      void start.promise.then(lateWork)
      return reply.send()
    })
    await call(() => setImmediate())
    start.resolve()
    t.is(await late, ENDED)
  },

  async 'work that outlives the response of a handler with callbacks is refused'(t, server) {
    const { app, work, call, lateWork, late } = await setUp(t, server)
    const start = Promise.withResolvers<void>()
    app.get('/', TRANSACTIONAL, (_, reply) => {
      void start.promise.then(lateWork)
      void work().then(() => reply.send())
    })
    await call(() => setImmediate())
    start.resolve()
    t.is(await late, ENDED)
  },

  async 'an app that closes lets the rest of a handler run its transaction'(t, server) {
    const { app, work, call, fate, timers } = await setUp(t, server)
    app.get('/', TRANSACTIONAL, async (_, reply) => {
      await work()
      await reply.send()
      await app.seata.transaction({}, work)
    })
    await call(async () => {
      await eventually(() => timers.has(MAX_SENDING_MS), 'the wait for the outcome')
      void app.close()
    })
    t.is(await fate(1), 'committed')
  },

  async 'a streamed response that awaits late work does not keep its caller waiting for ever'(t, server) {
    const { app, call, lateWork, late, timers } = await setUp(t, server)
    async function* body() {
      yield await lateWork()
    }
    app.get('/', TRANSACTIONAL, async (_, reply) => reply.send(Readable.from(body())))
    const calling = call()
    await eventually(() => timers.has(MAX_SENDING_MS), 'the wait for the outcome')
    timers.get(MAX_SENDING_MS)!()
    await calling
    t.is(await late, ENDED)
  }
}
