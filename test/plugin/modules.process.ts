// What the plugin loads with default options. This file needs a process of its own.
// test/upgrade/package.upgrade.ts limits the number of files, because users load the bundle, not these sources.
import { registerHooks } from 'node:module'
import test from 'ava'
import Fastify from 'fastify'
import { temporaryDirectory } from '../support/directory.ts'

const UNUSED = [
  /node_modules\/(undici|@exodus|@fastify|@opentelemetry|@prometheus-io|protobufjs|seek-bzip|jose|yaml|redis|lmdb|typebox|commander)\//,
  /gateway\/(nodes|migration|java\/(?!java-url)|discovery\/registry\/(?!url|kinds))/,
  // A single process reports on its store too, and its API has the same schemas.
  /tc-core\/(node\/cluster-|cluster\/(?!metadata|stores\/(store-health|store-metrics|member-watch)|admin\/table-view))/,
  // The certificates of stores are watched even without TLS of our own.
  /plugin\/(commands|workers|managed-etcd|security\/(tls(?!\/expiry|\/identity)|clients))\//
]

test('with default options, nothing of a cluster is loaded', async (t) => {
  // Fastify loads its own compilers now.
  const app = Fastify({ pluginTimeout: 0 })
  t.teardown(() => app.close())
  const loaded: string[] = []
  registerHooks({
    load(url, context, next) {
      if (!url.startsWith('node:')) loaded.push(url)
      return next(url, context)
    }
  })
  const { default: seata } = await import('../../plugin/index.ts')
  t.true(loaded.length <= 50, `the import loads ${loaded.length}`)
  const kv = `sqlite:${temporaryDirectory(t)}`
  await app.register(seata, { port: 0, kv })
  await app.listen({ host: '127.0.0.1', port: 0 })
  t.true(app.seata.health().ok)
  t.true(loaded.length > 200, `${loaded.length} modules`)
  t.deepEqual(
    loaded.filter((url) => UNUSED.some((pattern) => pattern.test(url))),
    []
  )
})
