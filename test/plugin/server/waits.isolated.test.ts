// What an app does while it waits for its store or its clients. These waits take seconds on the global clock.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import Fastify from 'fastify'
import { configure } from '../../../plugin/config/config.ts'
import { mount } from '../../../plugin/server/coordinator.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { FakeServer } from '../../gateway/java/fake-server.ts'
import { startApp } from '../../support/app.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { replaceGlobalClock } from '../../support/global-clock.ts'

function useTestClock(t: TestContext): TestClock {
  const clock = new TestClock()
  t.teardown(replaceGlobalClock(clock))
  return clock
}

// With nothing but Java servers behind it, other gateways can go on with its transactions.
test.serial('a stopping gateway still begins transactions until its clients are quiet', async (t) => {
  const java = new FakeServer(systemRuntime, '127.0.0.1', 0)
  t.teardown(() => java.close())
  const { app, client } = await startApp(t, { upstream: `java:file://127.0.0.1:${await java.listening}`, kv: '' })
  const tm = await client()
  await tm.registerTM()
  await tm.begin()
  const clock = useTestClock(t)
  const closed = app.close()
  t.is((await tm.begin()).resultCode, 1)
  await clock.run(closed)
})

test.serial(
  'the health of a coordinator that waits for its store says why, but names the store only in its details',
  async (t) => {
    const down = createServer((socket) => void socket.destroy()).listen(0, '127.0.0.1')
    await once(down, 'listening')
    t.teardown(() => down.close())
    const { port } = down.address() as AddressInfo
    const app = Fastify()
    t.teardown(() => app.close())
    const coordinator = await mount(
      app,
      configure({ port: 0, routes: 'health', open: 'api', kv: `etcd://me:secret@127.0.0.1:${port}` }, 'plugin')
    )
    const clock = useTestClock(t)
    void coordinator.open()
    const health = async () => (await app.inject('/health')).body
    await eventually(async () => {
      clock.pass(1_000)
      return !(await health()).includes('being opened')
    }, 'the reason')
    t.deepEqual(JSON.parse(await health()).reasons, ['the store does not answer'])
    const { body } = await app.inject('/health/detail')
    t.regex(body, new RegExp(`cannot open the store etcd://127.0.0.1:${port}: `))
    t.notRegex(body, /secret/)
  }
)
