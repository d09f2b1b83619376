// News about shared resources reach other gateways, whatever the body limit of their route is.
import test from 'ava'
import Fastify from 'fastify'
import { BODY_BYTES, HttpPeer, NEWS_PATH } from '../../../gateway/migration/http-peer.ts'
import type { News } from '../../../gateway/migration/shared-resources.ts'

test('news that are larger than a body arrive completely', async (t) => {
  const app = Fastify({ bodyLimit: BODY_BYTES, forceCloseConnections: true })
  t.teardown(() => app.close())
  const heard: News[] = []
  app.post<{ Body: News }>(NEWS_PATH, ({ body }) => ({ parts: heard.push(body) }))
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  const pairs = (length: number) => Array.from({ length }, (_, i) => [`${i}`, 'r'.repeat(100_000)] as const)
  const news = { uses: pairs(3), foreign: pairs(21) }
  await new HttpPeer({ id: 'a', name: 'a', url, localUrl: '', network: '' }, '', '').tell(news)
  t.deepEqual({ uses: heard.flatMap(({ uses }) => uses), foreign: heard.flatMap(({ foreign }) => foreign) }, news)
})
