// accept-loss never reverses a decision that it can know. SEED=N draws other cases.
import test from 'ava'
import { runs } from '../../support/runs.ts'
import { judgeLoss, LOSSES } from './losses.ts'

const FIRST_SEED = Number(process.env.SEED ?? 1)

for (const name of Object.keys(LOSSES))
  test.serial(`after a loss of ${name}, known decisions go on, and a person gets the rest`, async (t) => {
    const seen = new Set<string>()
    for (let seed = FIRST_SEED; seed < FIRST_SEED + runs(4, 100); seed++) {
      const plan = await judgeLoss(name, seed).catch((error) => t.fail(`seed ${seed}: ${error.stack}`))
      for (const { outcome } of plan.loss.transactions) seen.add(outcome)
    }
    t.deepEqual([...seen].sort(), ['commit', 'rollback', 'unknown'])
  })

test.serial('a late record counts where the samples of Redis miss it', async (t) => {
  for (const seed of [514, 613, 670])
    await t.notThrowsAsync(judgeLoss('the newest writes under running servers', seed), `seed ${seed}`)
})
