// Simulates many power cuts on many recordings: `node test/tc-core/storage/crash/run.ts [--seed N] [--recordings N] [--cuts N] [--scheme sqlite|lmdb]`.
// With `--save`, replaces the stored recording, which is used on machines without strace.
//
// This records the system calls of a process that writes to SQLite or LMDB. It replays them on a simulated disk, and
// cuts the power at a random moment. Every record that the store had confirmed must survive.
import { parseArgs } from 'node:util'
import { cutPower } from './cut.ts'
import { saveSteps } from './saved.ts'
import { failureOf, record } from './trace.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    recordings: { type: 'string', default: '10' },
    cuts: { type: 'string', default: '100' },
    scheme: { type: 'string', default: 'sqlite' },
    save: { type: 'boolean', default: false }
  }
})

const { scheme } = values
const first = Number(values.seed)
let failed = 0
for (let seed = first; seed < first + Number(values.recordings); seed++) {
  const failure = failureOf(scheme, seed)
  const steps = record(scheme, values.save ? 100 : 200, seed, failure)
  if (values.save) saveSteps(scheme, steps)
  let lossy = 0
  for (let cut = 0; cut < Number(values.cuts); cut++) {
    const faults = await cutPower(scheme, steps, cut)
    if (faults.length > 0 && ++lossy <= 3)
      console.log(`  cut ${cut}: ${faults.slice(0, 3).join(', ')} (${faults.length})`)
  }
  const flushes = steps.filter((step) => step.kind === 'flushed' && !step.isDone).length
  console.log(
    `${scheme}, recording ${seed} (${failure}: ${flushes} failed): ${lossy} of ${values.cuts} cuts lose something`
  )
  failed += lossy
}
process.exitCode = failed > 0 ? 1 : 0
