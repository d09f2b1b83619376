// Apps that were written for a version without these routes: they start, and keep their own.
import test, { type ExecutionContext } from 'ava'
import Fastify, { type FastifyInstance } from 'fastify'
import seata from '../../../plugin/index.ts'

/** An app whose routes all answer `own`. */
async function start(t: ExecutionContext, { before = [], after = [] }: Partial<Record<'before' | 'after', string[]>>) {
  const lines: string[] = []
  const app = Fastify({
    forceCloseConnections: true,
    logger: { level: 'warn', stream: { write: (line) => lines.push(line) } }
  })
  t.teardown(() => app.close())
  const add = (paths: readonly string[], to: FastifyInstance) => {
    for (const path of paths) to.get(path, () => 'own')
  }
  add(before, app)
  await app.register(seata, { port: 0, kv: 'memory:' })
  add(after, app)
  await app.ready()
  const isOwn = async (path: string) => (await app.inject(path)).body === 'own'
  return { app, isOwn, warned: lines.flatMap((line) => JSON.parse(line).routes ?? []) }
}

for (const when of ['before', 'after'] as const) {
  test(`routes that the app adds ${when} the plugin are its own, and all others are served`, async (t) => {
    const paths = ['/ui/', '/api/v1/transactions', '/api/v1/locks/:id']
    const { app, isOwn, warned } = await start(t, { [when]: paths })
    t.deepEqual(new Set(warned), new Set(['/ui/', '/api/v1/transactions']))
    for (const path of ['/ui/', '/api/v1/transactions', '/api/v1/locks/7']) t.true(await isOwn(path), path)
    for (const path of ['/ui/settings.json', '/api/v1/overview', '/api/v1/locks', '/health'])
      t.is((await app.inject(path)).statusCode, 200, path)
  })

  test(`a folder of the app, added ${when} the plugin, stays whole`, async (t) => {
    const { isOwn } = await start(t, { [when]: ['/ui/*', '/api/:version/transactions/:id'] })
    for (const path of ['/ui/', '/ui/settings.json', '/ui/x/y.js', '/api/v1/transactions/7'])
      t.true(await isOwn(path), path)
    t.false(await isOwn('/api/v1/transactions'))
  })
}

test('a route for everything else leaves room for the pages', async (t) => {
  const { app, isOwn, warned } = await start(t, { before: ['/*'] })
  t.deepEqual(warned, [])
  t.true(await isOwn('/index.html'))
  t.regex((await app.inject('/ui/')).body, /<!doctype html>/i)
})
