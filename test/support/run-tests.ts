// Runs ava for `npm test`. It leaves out the slow tests without `--slow`, and lists single tests only with `--verbose`.
// Everything else is ava's own: the other arguments, the failures, the totals and the exit code.
import { stripVTControlCharacters } from 'node:util'
import { COMPILE_CACHE } from './compile-cache.ts'
import { setV8Flags } from './v8-flags.ts'

const TESTS_PER_LINE = 250
/** Ava writes each line separately. It uses the second sign on terminals that lack the first. */
const PASSED = /^ {2}[✔√] /

/** Filters the output, because ava has no quiet reporter, and accepts no custom one. */
function countPassedTests(): void {
  const write = process.stdout.write.bind(process.stdout)
  let passed = 0
  process.stdout.write = (chunk, ...rest: any[]) => {
    if (!PASSED.test(stripVTControlCharacters(String(chunk)))) return write(chunk, ...rest)
    if (++passed % TESTS_PER_LINE === 0) write(`  ${passed} tests so far (${Math.round(process.uptime())} s)\n`)
    return true
  }
}

process.env.ONLY_QUICK_TESTS = process.argv.includes('--slow') ? '' : '1'
process.argv = process.argv.filter((argument) => argument !== '--slow')
process.env.QUIET_TESTS = process.argv.includes('--verbose') ? '' : '1'
if (process.env.QUIET_TESTS) countPassedTests()
// V8 rejects cached code that was compiled under other flags, so they must not change once the workers are loading.
setV8Flags()
// With the variable, the cache also covers ava's own modules, and the threads that the product starts.
process.env.NODE_COMPILE_CACHE = COMPILE_CACHE
await import(new URL('cli.js', import.meta.resolve('ava')).href)
