// Shows that the rules of the log hold and are needed: random walks of the real code find no breach while every rule is kept, and find the breach
// that a rule prevents when this rule is broken.
import test from 'ava'
import { RULES } from '../../../tc-core/replication/rules.ts'
import { longTest } from '../../support/long-test.ts'
import { runs } from '../../support/runs.ts'
import { World } from './world.ts'

const STEPS = 1000
const WALKS_WITH_ALL = runs(40, 1000)
const WALKS_WITHOUT_ONE = 500

/** An append was acknowledged that is not part of the one history. */
const LOST = /^n\d acknowledging has [\d,]*, but [\d,]+ stands$/
/** A record was applied to another history than the one on which it was decided. */
const MISPLACED = /^\d+ was decided after \d+, not after [\d,]*$/
/** Chunks that the last snapshot in the chain needs were deleted. */
const GONE = /^n\d: Error: the snapshot at \S+ is damaged: chunks are missing\. /m

/** The breach that is expected without each rule. Any other breach would be another bug. */
const BREACHES: Readonly<Record<keyof typeof RULES, RegExp>> = {
  'lead-stays': LOST,
  'claim-checks': LOST,
  'snapshot-wins': MISPLACED,
  seal: MISPLACED,
  'last-word': MISPLACED,
  'ack-in-order': LOST,
  'stale-skipped': MISPLACED,
  'same-bytes': LOST,
  'chain-rises': GONE,
  'manifest-first': LOST,
  'base-stays': GONE
}

async function firstBreach(walks: number, without?: keyof typeof RULES, kind = /./): Promise<string | null> {
  for (let seed = 1; seed <= walks; seed++) {
    const breach = await new World(seed, without).run(STEPS)
    if (breach && kind.test(breach.message)) return `seed ${seed}: ${breach.message}`
  }
  return null
}

test('with every rule kept, random walks find no breach', async (t) => {
  t.is(await firstBreach(WALKS_WITH_ALL), null)
})

for (const [rule, text] of Object.entries(RULES) as [keyof typeof RULES, string][]) {
  longTest(`without the rule ${rule} its breach is found: ${text}`, async (t) => {
    t.truthy(await firstBreach(WALKS_WITHOUT_ONE, rule, BREACHES[rule]))
  })
}

test('the random walks are effective: leaders change, snapshots are taken and values are acknowledged', async (t) => {
  const world = new World(5)
  await world.run(3000)
  const keys = [...world.values.keys()]
  t.true(world.canon.length > 50, `${world.canon.length} values`)
  t.true(keys.some((key) => key.includes(':s:')))
  t.true(keys.filter((key) => key.includes(':e:')).length < world.lastValue)
})

longTest('the random walks are effective: leads are transferred and accepted, and snapshots are deltas', async (t) => {
  let takenOver = 0
  let deltas = 0
  for (let seed = 1; seed <= 80; seed++) {
    const world = new World(seed)
    await world.run(STEPS)
    takenOver += world.takenOver
    deltas += world.deltas
  }
  t.true(takenOver > 10, `${takenOver} times`)
  t.true(deltas > 10, `${deltas} deltas`)
})
