// The start of the executable: compiled code is cached in the user's own folder, and without one it starts as well.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { temporaryDirectory } from '../../support/directory.ts'

const CLI = join(import.meta.dirname, '../../../plugin/cli.ts')

function version(env: NodeJS.ProcessEnv) {
  const { NODE_COMPILE_CACHE: _, XDG_CACHE_HOME: __, ...rest } = process.env
  return spawnSync(process.execPath, [CLI, '--version'], { encoding: 'utf8', env: { ...rest, ...env } })
}

/** The files in a folder and below, with the time of their last change. */
function files(folder: string): string[] {
  const found = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  return found.map(({ parentPath, name }) => `${name} ${statSync(join(parentPath, name)).mtimeMs}`).sort()
}

test('compiled code is cached under XDG_CACHE_HOME or ~/.cache, and used at the next start', (t) => {
  for (const [variable, below] of [
    ['XDG_CACHE_HOME', ''],
    ['HOME', '.cache']
  ] as const) {
    const home = temporaryDirectory(t)
    t.regex(version({ [variable]: home }).stdout, /^\d+\.\d+\.\d+(-rc\.\d+)?\n$/)
    const kept = files(join(home, below, 'fastify-seata'))
    t.true(kept.length > 10, `${kept.length} modules`)
    t.is(version({ [variable]: home }).status, 0)
    t.deepEqual(files(join(home, below, 'fastify-seata')), kept)
  }
})

test('compiled code is cached also if the process is killed', async (t) => {
  const home = temporaryDirectory(t)
  const { NODE_COMPILE_CACHE: _, ...rest } = process.env
  const args = [CLI, 'start', '--port', '0', '--http-port', '0', '--kv', 'memory:']
  const child = spawn(process.execPath, args, {
    env: { ...rest, XDG_CACHE_HOME: home },
    stdio: ['ignore', 'pipe', 'ignore']
  })
  t.teardown(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  child.kill('SIGKILL')
  await once(child, 'exit')
  const { length } = files(join(home, 'fastify-seata'))
  t.true(length > 50, `${length} modules`)
})

test('the process starts if the cache cannot be written', (t) => {
  const file = join(temporaryDirectory(t), 'file')
  writeFileSync(file, '')
  const { status, stdout, stderr } = version({ XDG_CACHE_HOME: file })
  t.is(status, 0, stderr)
  t.regex(stdout, /^\d+\.\d+\.\d+(-rc\.\d+)?\n$/)
})

test('a cache that other users may write to is not used', (t) => {
  const home = temporaryDirectory(t)
  const cache = join(home, 'fastify-seata')
  mkdirSync(cache)
  chmodSync(cache, 0o777)
  t.is(version({ XDG_CACHE_HOME: home }).status, 0)
  t.deepEqual(files(cache), [])
})
