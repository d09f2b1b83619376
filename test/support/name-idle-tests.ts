// `npm run test:idle`: runs the quick tests, and names those during which their worker had nothing to do.
// It only reports. A test that waits for a child process or a disk idles longer on a busy machine, so no limit would
// give the same result everywhere.
import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'

const REPORTED_MS = 250

const tests: { title: string; ms: number }[] = []

/** Tests that run at the same time share their waits, and each wait counts for the test that ends next. */
function watch(worker: Worker): void {
  let before = 0
  worker.on('message', ({ ava: event }) => {
    const hasEnded = event?.type === 'test-passed' || event?.type === 'test-failed'
    // What precedes the last declaration is the loading of modules, which is no test's fault.
    if (!hasEnded && event?.type !== 'declared-test') return
    const { idle } = worker.performance.eventLoopUtilization()
    if (hasEnded) tests.push({ title: event.title, ms: Math.max(0, idle - before) })
    before = idle
  })
}

const seconds = (ms: number) => `${(ms / 1000).toFixed(1).padStart(6)} s`

process.on('worker', watch)
await import('./run-tests.ts')
await once(process, 'beforeExit')
const idlers = tests.filter(({ ms }) => ms >= REPORTED_MS).sort((a, b) => b.ms - a.ms)
console.log(`\n  Tests that were idle for ${REPORTED_MS} ms or more: ${idlers.length}`)
for (const { title, ms } of idlers) console.log(`${seconds(ms)}  ${title}`)
console.log(`${seconds(tests.reduce((sum, { ms }) => sum + ms, 0))}  all ${tests.length} tests together`)
