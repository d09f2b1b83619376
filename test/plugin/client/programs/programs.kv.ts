// Generated application programs keep the money together, and learn their true outcome. SEED and PROGRAMS choose others.
import test from 'ava'
import { runs } from '../../../support/runs.ts'
import { openBank } from './bank.ts'
import { generate, show } from './program.ts'

const FIRST = Number(process.env.SEED ?? 1)
const COUNT = Number(process.env.PROGRAMS ?? runs(150, 2_000))

test(`${COUNT} programs from seed ${FIRST}`, async (t) => {
  const run = await openBank(t)
  const ends: Record<string, number> = {}
  const failures: string[] = []
  for (let seed = FIRST; seed < FIRST + COUNT && failures.length < 10; seed++) {
    const program = generate(seed)
    const { end, faults } = await run(program)
    ends[end] = (ends[end] ?? 0) + 1
    if (faults.length > 0) failures.push(`seed ${seed}: ${faults.join('; ')}: ${show(program.body)}`)
  }
  t.log(ends)
  t.deepEqual(failures, [])
})
