// Generated application programs keep the money together, and learn their true outcome. SEED and PROGRAMS choose others.
import test from 'ava'
import { runs } from '../../../support/runs.ts'
import { openBank } from './bank.ts'
import { generate, show } from './program.ts'

const FIRST = Number(process.env.SEED ?? 1)
const COUNT = Number(process.env.PROGRAMS ?? runs(150, 2_000))

const BATCH = 50

const teardowns: (() => unknown)[] = []
const run = await openBank({ teardown: (then) => teardowns.unshift(then) })
test.after.always(async () => {
  for (const then of teardowns) await then()
})

for (let first = FIRST; first < FIRST + COUNT; first += BATCH) {
  test.serial(`programs from seed ${first}`, async (t) => {
    const ends: string[] = []
    for (let seed = first; seed < Math.min(first + BATCH, FIRST + COUNT); seed++) {
      const program = generate(seed)
      const { end, faults } = await run(program)
      t.deepEqual(faults, [], `seed ${seed}: ${show(program.body)}`)
      ends.push(end)
    }
    t.log(Array.from(Map.groupBy(ends, String), ([end, { length }]) => `${length} ${end}`).join(', '))
  })
}
