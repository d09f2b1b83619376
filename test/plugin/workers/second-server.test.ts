// The second HTTP server of a worker.
import test from 'ava'
import { createApp } from '../../../plugin/server/http.ts'
import { listenAlso } from '../../../plugin/workers/second-server.ts'

test('it keeps connections open between two scrapes of the metrics', async (t) => {
  const app = createApp('silent', { write: () => {} })
  t.teardown(() => app.close())
  await app.listen({ host: '127.0.0.1', port: 0 })
  const address = await listenAlso(app, { host: '127.0.0.1', port: 0, isShared: false }, null)
  t.is((await fetch(`http://${address}/`)).headers.get('keep-alive'), 'timeout=72')
})
