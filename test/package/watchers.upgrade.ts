// The example of docs/guides/node/plugin.md in the usual development loops.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { read } from '../docs/markdown.ts'
import { COMPILE_CACHE } from '../support/compile-cache.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect } from '../support/processes.ts'
import { ROOT, run } from './project.ts'

const REGISTER = /await app.register\(seata.*/.exec(read('docs/guides/node/plugin.md'))![0].replace(/[78]091/g, '0')
const IGNORE_STORE = /--ignore-watch=[\w-]+/.exec(read('docs/guides/node/plugin.md'))![0]

const pluginOf = (edition: string) => `import seata from '${join(ROOT, 'plugin/index.ts')}'
export default async function plugin(app, options) {
  ${REGISTER}
  app.addHook('onListen', async () => console.log('${edition}', app.seata.address.port, app.seata.routesUrl))
}`

function watch(t: ExecutionContext, cwd: string, args: readonly string[]) {
  const env = { ...process.env, NODE_COMPILE_CACHE: COMPILE_CACHE }
  const child = spawn(process.execPath, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  t.teardown(async () => void (process.kill(-child.pid!, 'SIGKILL') && (await closed)))
  let output = ''
  child.stdout.on('data', (chunk) => (output += chunk))
  return async (pattern: RegExp) => {
    await eventually(() => pattern.test(output), String(pattern))
    return pattern.exec(output)!
  }
}

/** Begins a transaction, edits the app, and commits after the restart. Resolves with the watcher's output. */
async function edit(t: ExecutionContext, folder: string, args: readonly string[]): Promise<string> {
  const write = (edition: string) => writeFileSync(join(folder, 'plugin.mjs'), pluginOf(edition))
  write('first')
  const said = watch(t, folder, args)
  const started = async (edition: string) => {
    const [, port, url] = await said(new RegExp(`${edition} (\\d+) (\\S+)\n`))
    t.like(await (await fetch(`${url}/api/v1/openapi.json`)).json(), { openapi: '3.1.0' })
    const client = await connect(t, { port: Number(port) })
    await client.registerTM()
    return client
  }
  const { xid } = await (await started('first')).begin('order', 600_000)
  write('second')
  t.is((await (await started('second')).commit(xid)).globalStatus, GlobalStatus.Committed)
  return (await said(/.*/s))[0]
}

test('node --watch', async (t) => {
  const folder = temporaryDirectory(t)
  const app = `import Fastify from '${import.meta.resolve('fastify')}'
await Fastify({ pluginTimeout: 0 }).register(import('./plugin.mjs')).listen({ port: 0 })`
  writeFileSync(join(folder, 'app.mjs'), app)
  await edit(t, folder, ['--watch', 'app.mjs'])
})

longTest('node --watch, with workers', async (t) => {
  const args = ['start', '--port', '0', '--http-port', '0', '--workers', '2', '--log-level', 'error']
  await t.notThrowsAsync(watch(t, temporaryDirectory(t), ['--watch', join(ROOT, 'plugin/cli.ts'), ...args])(/Seata on/))
})

longTest('fastify start -w', async (t) => {
  const folder = temporaryDirectory(t)
  await run(folder, 'npm', 'install', '--prefix', folder, '--prefer-offline', '--no-audit', 'fastify-cli@8')
  const flags = [IGNORE_STORE, '--verbose-watch', '-T', '0', '-s', 'node_modules/app.sock']
  const output = await edit(t, folder, ['node_modules/fastify-cli/cli.js', 'start', '-w', ...flags, 'plugin.mjs'])
  t.regex(output, /occurred on 'plugin.mjs'/)
  t.notRegex(output, /occurred on 'seata-data/)
})
