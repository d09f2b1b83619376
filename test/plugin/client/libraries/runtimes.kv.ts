// On Bun and Deno, the work of a called service shares the fate of its transaction.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { temporaryDirectory } from '../../../support/directory.ts'
import { skipUnless } from '../../../support/skip.ts'
import { createService, sharedCoordinator, TRANSACTIONAL } from '../routes/service.ts'
import { install } from './install.ts'

const RUNTIMES = {
  Bun: ['@oven/bun-linux-x64', 'bin/bun', '--no-install'],
  Deno: ['@deno/linux-x64-glibc', 'deno', 'run', '-A', '--node-modules-dir=manual']
} as const
const CALLER = join(import.meta.dirname, 'runtime-caller.ts')
const onLinux = skipUnless(process.platform === 'linux' && process.arch === 'x64', 'needs Linux on x64')
const server = sharedCoordinator()

async function run(
  t: ExecutionContext,
  runtime: keyof typeof RUNTIMES,
  ...args: string[]
): Promise<{ stdout: string; stderr: string }> {
  const [name, path, ...flags] = RUNTIMES[runtime]
  const program = join(await install(name), 'node_modules', name, path)
  const env = { ...process.env, DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', DENO_DIR: temporaryDirectory(t) }
  return promisify(execFile)(program, [...flags, ...args], { env })
}

for (const runtime of ['Bun', 'Deno'] as const)
  onLinux(`${runtime}: a called service commits and rolls back with its caller`, async (t) => {
    const { app, work, fate, listen } = await createService(t, server(), { trust: () => true })
    app.post<{ Params: { status: string } }>(
      '/:status',
      TRANSACTIONAL,
      async ({ body, params, transaction }, reply) => {
        t.deepEqual([body, transaction.isLauncher], ['book', false])
        await work()
        return reply.code(Number(params.status)).send()
      }
    )
    const origin = await listen()
    const { stdout: output, stderr } = await run(t, runtime, CALLER, server(), origin)
    t.is(stderr.match(/sends no XID/g)?.length, runtime === 'Deno' ? 1 : undefined, stderr)
    const bypasses = runtime === 'Bun' && { early: /needs Node\.js/, undici: /needs Node\.js/ }
    const errors = { refused: /sold out/, failed: /has made the transaction rollback-only/, ...bypasses }
    for (const [index, [way, result]] of Object.entries<string>(JSON.parse(output)).entries()) {
      const error = Reflect.get(errors, way)
      t.regex(result, error || /^committed$/, way)
      t.is(await fate(index), error ? 'rolled back' : 'committed', way)
    }
  })

onLinux('Deno: a server refuses to start', async (t) => {
  const start = run(t, 'Deno', 'plugin/cli.ts', 'start', '--kv', 'memory:', '--port', '0', '--http-port', '0')
  await t.throwsAsync(start, { message: /needs Node\.js, but this is Deno/ })
})
