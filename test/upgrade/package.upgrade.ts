// The package as npm distributes it: packed, installed into an empty project, imported with its types, and run as a command.

import { type SpawnSyncReturns, spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import test from 'ava'
import { packageFile } from '../package/project.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { SqlServer } from '../support/sql-server.ts'

const root = join(import.meta.dirname, '../..')
const node = process.execPath

function run(command: string, args: string[], cwd: string): SpawnSyncReturns<string> {
  return spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, npm_config_loglevel: 'error' } })
}

/** Resolves with the first line that a program prints, or the first one that matches. The program ends with the test. */
async function firstLine(
  t: TestContext,
  args: string[],
  cwd: string,
  env: NodeJS.ProcessEnv = {},
  fits: (line: string) => boolean = () => true
): Promise<string> {
  const child = spawn(node, args, { cwd, env: { ...process.env, ...env } })
  t.teardown(() => child.kill('SIGKILL'))
  for await (const line of createInterface({ input: child.stdout })) if (fits(line)) return line
  return 'nothing'
}

const USER = `import Fastify from 'fastify'
import seata, { type SeataHealth, type SeataOptions } from 'fastify-seata'

const options: SeataOptions = { port: 0, kv: 'memory:', maxTransactions: 10 }
const app = Fastify()
await app.register(seata, options)
await app.ready()
const health: SeataHealth = app.seata.health()
const port: number = app.seata.address!.port
console.log(JSON.stringify({ ok: health.ok, listens: port > 0 }))
await app.close()
// @ts-expect-error: no such option
const wrong: SeataOptions = { prot: 1 }
void wrong
`

/** Prints how many files the plugin and the client add to the start of an app. */
const COUNTER = `import { registerHooks } from 'node:module'
import Fastify from 'fastify'
import 'pg'

const app = Fastify({ pluginTimeout: 0 })
const files = new Set()
registerHooks({ load: (url, context, next) => (url.startsWith('file:') && files.add(url), next(url, context)) })
await app.register(import('fastify-seata'), { host: '127.0.0.1', port: 0, ...JSON.parse(process.argv[2]) })
await app.register(import('fastify-seata/client'), { applicationId: 'shop' })
await app.ready()
await app.seata.transaction({ name: 'first' }, async () => {})
console.log(files.size)
`

test('npm pack gives a package that works in an empty project: import, types and command', async (t) => {
  const project = temporaryDirectory(t)
  writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'user', type: 'module', private: true }))
  const file = await packageFile()
  t.is(readFileSync(join(file, '../package.json'), 'utf8'), readFileSync(join(root, 'package.json'), 'utf8'))
  const installed = run('npm', ['install', '--no-audit', '--no-fund', file, 'fastify@5', '@types/node@26'], project)
  t.is(installed.status, 0, installed.stderr)

  // TypeScript's older module resolution (`moduleResolution: node`) ignores `exports`.
  const manifest = JSON.parse(readFileSync(join(project, 'node_modules/fastify-seata/package.json'), 'utf8'))
  t.deepEqual(manifest.exports['.'], { types: `./${manifest.types}`, default: `./${manifest.main}` })
  t.false('prepare' in manifest.scripts)

  for (const name of ['go.mod', 'go.sum', 'log.go', 'main.go'])
    t.true(existsSync(join(project, 'node_modules/fastify-seata/examples/raftkv', name)), name)

  const start = [join(project, 'node_modules/.bin/fastify-seata'), 'start', '--port', '0', '--http-port', '0']
  t.regex(await firstLine(t, [...start, '--kv', 'lmdb:./with'], project), /store lmdb:/)
  // All that follows works without the optional packages.
  t.is(run('npm', ['prune', '--omit=optional', '--no-audit'], project).status, 0)
  t.false(existsSync(join(project, 'node_modules/lmdb')))
  const refused = run(node, [...start, '--kv', 'lmdb:./without'], project)
  t.is(refused.status, 1)
  t.regex(refused.stderr, /the optional package lmdb cannot be loaded .* --include=optional/)

  writeFileSync(join(project, 'user.ts'), USER)
  const ran = run(node, ['user.ts'], project)
  t.is(ran.stdout, '{"ok":true,"listens":true}\n', ran.stderr)

  const database = await SqlServer.start(t, 'PostgreSQL')
  writeFileSync(join(project, 'counter.js'), COUNTER)
  for (const options of [{ kv: 'sqlite:./counted' }, { kv: database.url(), peers: true, routes: 'none' }]) {
    const files = Number(await firstLine(t, ['counter.js', JSON.stringify(options)], project))
    t.log(`${files} files`)
    t.true(files > 20 && files <= 300)
  }

  const compilerOptions = { module: 'nodenext', target: 'es2024', strict: true, noEmit: true, types: ['node'] }
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['user.ts'] }))
  const checked = run(join(root, 'node_modules/.bin/tsc'), ['-p', '.'], project)
  t.is(checked.status, 0, checked.stdout)

  cpSync(join(root, 'examples/plugin/app.ts'), join(project, 'app.ts'))
  const said = await firstLine(
    t,
    ['app.ts'],
    project,
    { PORT: '0', TC_PORT: '0', ROUTES_PORT: '0' },
    (line) => !line.startsWith('{')
  )
  t.regex(said, /^Seata on port \d+$/)

  const command = spawn(node, start, { cwd: project })
  t.teardown(() => command.kill('SIGKILL'))
  const line = await new Promise<string>((resolve) =>
    command.stdout.once('data', (chunk: Buffer) => resolve(chunk.toString()))
  )
  t.regex(line, /^fastify-seata \d+\.\d+\.\d+(-rc\.\d+)?: Seata on 127\.0\.0\.1:\d+, .* store sqlite:\.\/data\n$/)
  command.kill('SIGTERM')
  t.is(await new Promise((resolve) => command.on('exit', resolve)), 0)
})
