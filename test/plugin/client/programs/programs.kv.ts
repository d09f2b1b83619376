// Generated application programs keep the money together, and learn their true outcome. SEED and PROGRAMS choose others.
//
// This tests the client for Node.js with random applications, which move money between four services on PostgreSQL,
// once with AT and once with XA. They combine all kinds of branches with caught errors, missing `await`, refusals,
// retries, redirects, timeouts, version columns, writers outside transactions, and lost answers. In the end, the money
// must add up, the caller must have learned the true outcome, and no transaction may be open. A seed reproduces a
// program, but not its timing.
import test from 'ava'
import { runs } from '../../../support/runs.ts'
import { openBank } from './bank.ts'
import { generate, show } from './program.ts'

const FIRST = Number(process.env.SEED ?? 1)
const COUNT = Number(process.env.PROGRAMS ?? runs(60, 2_000))

for (const mode of ['at', 'xa'] as const) {
  test.serial(`${mode.toUpperCase()}: programs from seed ${FIRST}`, async (t) => {
    t.timeout(3_600_000)
    const run = await openBank(t, mode)
    const ends: string[] = []
    for (let seed = FIRST; seed < FIRST + COUNT; seed++) {
      const program = generate(seed)
      const { end, faults } = await run(program)
      t.deepEqual(faults, [], `seed ${seed}: ${show(program.body)}`)
      ends.push(end)
    }
    t.log(Array.from(Map.groupBy(ends, String), ([end, { length }]) => `${length} ${end}`).join(', '))
  })
}
