// Runs the apps of docs/guides/node/plugin.md as they are printed, with other addresses.
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { configure } from '../../plugin/config/config.ts'
import { createApp } from '../../plugin/server/http.ts'
import { startNode } from '../../plugin/server/node-command.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { connect, startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { NodeProgram } from '../support/processes.ts'
import { blocksOf, ROOT, read } from './markdown.ts'

const KEY = 'the key of the cluster, long enough to count'
const page = read('docs/guides/node/plugin.md')
const [coordinator] = blocksOf('docs/guides/node/plugin.md', 'ts')
const [ofNodes, ofJava] = ['nodes', 'upstream'].map((option) =>
  coordinator!.replace("kv: 'sqlite:./seata-data'", new RegExp(`\\| \`(${option}: .*)\` \\|`).exec(page)![1]!)
)

async function run(t: ExecutionContext, code: string) {
  const backend = Fastify({ forceCloseConnections: true }).all('/*', () => 'backend')
  t.teardown(() => backend.close())
  const folder = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const here = code
    .replace("'fastify-seata'", `'${join(ROOT, 'plugin/index.ts')}'`)
    .replace(/http:\S+:8080/, await backend.listen({ host: '127.0.0.1', port: 0 }))
    .replace(/(port: |127\.0\.0\.1:)(8091|7091|3000)\b/g, '$10')
  const report = "console.log('at', app.seata.address.port, app.listeningOrigin, app.seata.routesUrl)"
  writeFileSync(join(folder, 'app.mts'), here + report)
  const program = new NodeProgram(t, [join(folder, 'app.mts')], { SEATA_CLUSTER_KEY: KEY }, folder)
  const [, port, app, routes] = await program.line(/^at (\d+) (\S+) (\S+)$/m)
  const textAt = async (url: string, method = 'GET') => (await fetch(url, { method })).text()

  await eventually(async () => (await textAt(`${routes}/health`)) === '"ok"')
  const client = await connect(t, { port: Number(port) })
  await client.registerTM()
  t.is((await client.commit((await client.begin()).xid)).globalStatus, GlobalStatus.Committed)
  t.regex(await textAt(routes!), /<!doctype html>/i)
  for (const path of ['/health', '/metrics', '/ui/', '/api/v1/transactions']) t.is(await textAt(app + path), 'backend')
  t.is(await textAt(`${app}/api/v1/auth/login`, 'POST'), 'backend')
}

test('a coordinator', (t) => run(t, coordinator!))

test('a gateway for our nodes', async (t) => {
  const app = createApp('silent', { write: () => {} })
  t.teardown(() => app.close())
  const options = { name: 'n1', kv: 'memory:', link: '127.0.0.1:0', httpPort: 0, clusterKey: KEY }
  const { link } = await startNode(configure(options, 'node'), app)
  await run(t, ofNodes!.replace(/node\d:9091/g, link))
})

// Our coordinator speaks the protocol of a Java server. test/java has the gateway in front of real ones.
test('a gateway for Java servers', async (t) => {
  const { port } = await startApp(t)
  await run(t, ofJava!.replace('seata:8091', `127.0.0.1:${port}`))
})
