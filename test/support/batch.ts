// Runs many test files in one worker of ava. A worker needs seconds to load ava and the product, far more than most files need for their tests.
import { globSync } from 'node:fs'
import { flushCompileCache, registerHooks } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { crc32 } from 'node:zlib'
import test, { registerCompletionHandler } from 'ava'
import { declarations } from './recorded-ava.ts'
import { extendRequestTimeouts } from './request-timeouts.ts'
import { setV8Flags } from './v8-flags.ts'

const TESTS = join(import.meta.dirname, '..')
/**
 * Each number below this has a file in test/batches. Ava's `concurrency` in package.json is the same, so that the isolated files use the cores when
 * the first batches have ended.
 */
export const BATCHES = 4
/** In place of a line for each skipped test. */
const LEFT_OUT =
  '  Slow tests need `npm test -- --slow`, long ones LONG_TESTS=1, measurements MEASURE=1, and a few tests Linux.'

/** The test files of a batch. A file's batch follows from its name alone, so adding a file moves no other. */
export function filesOf(batch: number): string[] {
  return globSync('**/*.test.ts', { cwd: TESTS })
    .map((file) => file.replaceAll('\\', '/'))
    .filter((file) => !file.endsWith('.isolated.test.ts') && crc32(file) % BATCHES === batch)
    .sort()
}

/** Declares the tests of all files of a batch. They run one after the other, and their titles begin with their file. */
export async function declareBatch(batch: number): Promise<void> {
  if (globSync('batches/*.batch.ts', { cwd: TESTS }).length !== BATCHES)
    throw new Error(`test/batches needs ${BATCHES} files, or some tests would never run`)
  setV8Flags()
  extendRequestTimeouts()
  // The apps share this worker with their clients and other tests, whose work they would report as their own overload.
  performance.eventLoopUtilization = () => ({ idle: 1, active: 0, utilization: 0 })
  // Ava starts to run as soon as the first test is declared. So declarations are recorded until all files are loaded.
  const recorder = new URL('recorded-ava.ts', import.meta.url).href
  const hooks = registerHooks({ resolve: (name, context, next) => next(name === 'ava' ? recorder : name, context) })
  const loaded = []
  for (const file of filesOf(batch)) {
    await import(pathToFileURL(join(TESTS, file)).href)
    loaded.push(...declarations.splice(0).map((declaration) => ({ file, ...declaration })))
  }
  hooks.deregister()
  flushCompileCache()
  exitAfterFailure()
  const listsSkips = process.env.QUIET_TESTS !== '1'
  if (batch === 0 && !listsSkips) console.log(LEFT_OUT)
  for (const { file, modifiers, args } of loaded) {
    if (modifiers.includes('skip') && !listsSkips) continue
    if (modifiers.some((name) => name.endsWith('Each')))
      throw new Error(
        `${file}: a hook for each test would apply to the whole batch; use t.teardown, or name the file *.isolated.test.ts`
      )
    const declare = modifiers.reduce((chain: any, name) => (name === 'serial' ? chain : chain[name]), test.serial)
    const [title, ...rest] = typeof args[0] === 'string' ? args : [modifiers.join('.'), ...args]
    declare(`${file} › ${title}`, ...rest)
  }
}

/** A failed test may leave a server running. Ava would then wait for its timeout before it says what has failed. */
function exitAfterFailure(): void {
  let hasFailed = false
  test.afterEach.always((t) => void (hasFailed ||= !t.passed))
  registerCompletionHandler(() => hasFailed && process.exit(1))
}
