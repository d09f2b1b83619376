// An app learns once why its OpenTelemetry SDK gets no spans. This file changes global state, so it needs a process of its own.
import { trace } from '@opentelemetry/api'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import test from 'ava'
import Fastify from 'fastify'
import client, { createClient } from '../../plugin/client/index.ts'
import coordinator from '../../plugin/index.ts'
import { startApp } from '../support/app.ts'
import type { TestContext } from '../support/context.ts'
import { eventually } from '../support/eventually.ts'

const KEY = Symbol.for('opentelemetry.js.api.1')
const IGNORED = /it uses @opentelemetry\/api 1\.3\.0, and fastify-seata has a newer copy/

/** Does what an older copy of the API would do. */
const registerByOlderApi = () => Reflect.set(globalThis, KEY, { version: '1.3.0', trace: new TracerProvider() })

function appWithLog(t: TestContext) {
  const warnings: string[] = []
  const write = (line: string) => line.includes('do not reach') && warnings.push(line)
  const app = Fastify({ pluginTimeout: 0, logger: { level: 'warn', stream: { write } } })
  t.teardown(() => app.close())
  return { app, warnings }
}

test.afterEach.always(() => {
  trace.disable()
  Reflect.deleteProperty(globalThis, KEY)
})

for (const [title, register, count] of [
  ['an SDK of our copy of the API causes no warning', () => trace.setGlobalTracerProvider(new TracerProvider()), 0],
  ['an SDK of an older copy causes one warning, for coordinator and client together', registerByOlderApi, 1]
] as const) {
  test.serial(title, async (t) => {
    register()
    const { app, warnings } = appWithLog(t)
    await app.register(coordinator, { port: 0, kv: 'memory:' })
    t.is(warnings.filter((line) => IGNORED.test(line)).length, count)
    await app.register(client).ready()
    await app.seata.transaction({}, () => {})
    await app.close()
    t.is(warnings.length, count)
  })
}

test.serial('a client warns once when it begins or joins transactions', async (t) => {
  const { port } = await startApp(t)
  const { app, warnings } = appWithLog(t)
  const seata = await createClient({ applicationId: 'shop', servers: [`127.0.0.1:${port}`], logger: app.log })
  t.teardown(() => seata.close())
  for (const use of [() => seata.transaction({}, () => {}), () => seata.join('host:1:2', () => {})]) {
    registerByOlderApi()
    await use()
    await use()
    t.is(warnings.length, 1)
    t.regex(warnings.pop()!, IGNORED)
  }
})

test.serial('an SDK that starts after the plugin causes one warning', async (t) => {
  const { app, warnings } = appWithLog(t)
  await app.register(coordinator, { port: 0, kv: 'memory:' }).ready()
  trace.setGlobalTracerProvider(new TracerProvider())
  await eventually(() => warnings.length > 0)
  await app.close()
  t.is(warnings.length, 1)
  t.regex(warnings[0]!, /start the SDK before you register the plugin/)
})
