// `npm test`: checks types and lint while the tests run, and fails if any of the three does.
import { exec } from 'node:child_process'
import { once } from 'node:events'

/** Scripts of package.json. */
const CHECKS = ['check:product', 'lint']

const failures: string[] = []
for (const script of CHECKS)
  exec(`node --run ${script}`, (error, stdout, stderr) => {
    if (error) failures.push(`\n  ✘ npm run ${script} has failed\n\n${stdout}${stderr}`)
  })

await import('./run-tests.ts')
// Nothing is left to run then. So ava has set its own exit code, and its output cannot bury the failures.
await once(process, 'beforeExit')
for (const failure of failures) console.log(failure)
if (failures.length > 0) process.exitCode = 1
