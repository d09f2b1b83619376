// Power cuts: whatever fails, and whenever the power is cut, embedded stores keep all acknowledged writes.
import test from 'ava'
import { skipUnless } from '../../../support/skip.ts'
import { cutPower } from './cut.ts'
import { savedSteps } from './saved.ts'
import { canTrace, failureOf, record, type Step } from './trace.ts'

const CUTS = 15
/** Seeds of the recordings that are made now, not loaded. */
const SEEDS = [1]

async function lossesIn(scheme: string, steps: readonly Step[]): Promise<string[]> {
  const losses: string[] = []
  for (let seed = 0; seed < CUTS; seed++)
    for (const fault of await cutPower(scheme, steps, seed)) losses.push(`cut ${seed}: ${fault}`)
  return losses
}

test.serial('a disk that flushes nothing is noticed', async (t) => {
  const steps = savedSteps('sqlite').filter(({ kind }) => kind !== 'flush' && kind !== 'flushed')
  t.true((await lossesIn('sqlite', steps)).length > 0)
})

for (const scheme of ['sqlite', 'lmdb']) {
  test.serial(`${scheme}: a kept recording`, async (t) => {
    t.deepEqual(await lossesIn(scheme, savedSteps(scheme)), [])
  })

  for (const seed of SEEDS) {
    const recorded = skipUnless(canTrace(), 'needs the right to run strace')
    recorded(`${scheme}: as it writes now, ${failureOf(scheme, seed) ?? 'and nothing fails'}`, async (t) => {
      t.deepEqual(await lossesIn(scheme, record(scheme, 100, seed, failureOf(scheme, seed))), [])
    })
  }
}
