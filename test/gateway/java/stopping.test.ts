// A gateway with nothing but Java servers behind it stops. Others can go on with its transactions.
import test from 'ava'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { startApp } from '../../support/app.ts'
import { FakeServer } from './fake-server.ts'

test('a stopping gateway still begins transactions until its clients are quiet', async (t) => {
  const java = new FakeServer(systemRuntime, '127.0.0.1', 0)
  t.teardown(() => java.close())
  const { app, client } = await startApp(t, { upstream: `java:file://127.0.0.1:${await java.listening}`, kv: '' })
  const tm = await client()
  await tm.registerTM()
  await tm.begin()
  const closed = app.close()
  t.is((await tm.begin()).resultCode, 1)
  await closed
})
