// An app does not wait for the store longer than Fastify lets it. The clock is that of the test, so the load of the machine does not matter.

import { once } from 'node:events'
import { registerHooks } from 'node:module'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import test from 'ava'
import Fastify from 'fastify'
import seata from '../../plugin/index.ts'
import { TestClock } from '../support/clock.ts'
import { turns } from '../support/eventually.ts'
import { replaceGlobalClock } from '../support/global-clock.ts'

test('an app is ready in time although the store does not answer, and its health shows why it does not serve', async (t) => {
  // The start loads this late, and virtual time would run away meanwhile.
  await import('../../plugin/alerts/certificate.ts')
  const sockets: Socket[] = []
  const silent = createServer((socket) => void sockets.push(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  t.teardown(() => {
    silent.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(silent, 'listening')
  const asked = once(silent, 'connection')
  // Binding the port takes half a second of the three that Fastify gives.
  const waitIsOver = Promise.withResolvers<void>()
  const write = (line: string) => {
    if (line.includes('fastify-seata starts')) clock.pass(500)
    if (line.includes('the coordinator is still starting')) waitIsOver.resolve()
  }
  const app = Fastify({ pluginTimeout: 3_000, logger: { stream: { write } } })
  t.teardown(() => app.close())
  const clock = new TestClock()
  t.teardown(replaceGlobalClock(clock))
  const timeOf = async (work: PromiseLike<unknown>) => {
    const start = clock.steady()
    await clock.run(Promise.resolve(work))
    return clock.steady() - start
  }
  const registered = app.register(seata, {
    routes: 'health',
    port: 0,
    kv: `redis://me:secret@127.0.0.1:${(silent.address() as AddressInfo).port}`
  })
  const loaded = registered.then(() => {})
  await asked
  const opening = await timeOf(waitIsOver.promise)
  // The rest takes only real time, during which the virtual clock must stand still.
  await loaded
  t.true(opening > 1_000 && Math.round(opening) <= 1_900, `${opening} ms: the time for the port counts`)
  const starting = await timeOf(app.ready())
  t.true(starting < 1_000, `${starting} ms: the time is there once, not for each step`)
  t.false(app.seata.health().ok)
  t.truthy(app.seata.address)
  t.notRegex(app.seata.store, /secret/)
  t.is((await app.inject('/health')).statusCode, 503)
})

test.serial('an app starts although loading the coordinator takes longer than pluginTimeout', async (t) => {
  const clock = new TestClock()
  const restore = replaceGlobalClock(clock)
  const app = Fastify({ pluginTimeout: 3_000 })
  t.teardown(() => app.close())
  const [asked, slow] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  // The module of the coordinator gets a last line that waits for this test.
  Object.assign(globalThis, { whileLoading: () => Promise.all([asked.resolve(), slow.promise]) })
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      return url.endsWith('server/coordinator.ts')
        ? { ...loaded, source: `${loaded.source};await whileLoading()` }
        : loaded
    }
  })
  const loaded = app.register(seata, { port: 0, kv: 'memory:' }).then(() => {})
  await asked.promise
  await turns(2)
  t.false(app.hasDecorator('seata'))
  await clock.advance(4_000)
  slow.resolve()
  restore()
  await loaded
  t.true(app.hasDecorator('seata'))
})
