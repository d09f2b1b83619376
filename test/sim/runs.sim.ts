// The simulator: a seed gives the same run in any process, runs with faults have no breaches, and all kinds of faults occur.
import test from 'ava'
import { firstOrAll, IS_LONG, runs } from '../support/runs.ts'
import { FAILED_SEEDS } from './failed-seeds.ts'
import { FAULTS } from './faults.ts'
import { outcomesOf, runAll, seeds } from './pool.ts'
import { Totals } from './totals.ts'
import type { Outcome } from './world.ts'

const SAME = runs(2, 6)
const RUNS = runs(6, 25)
/** The long test goes on until every kind of fault has occurred, which depends on how many kinds there are. */
const MOST_RUNS = runs(RUNS, 200)
/** The release checks also run the seeds from 1 on, with `npm run sim`. */
const FIRST = 1_000_001

async function outcomes(...args: Parameters<typeof seeds>): Promise<Outcome[]> {
  return (await outcomesOf(seeds(...args))).sort((a, b) => a.seed - b.seed)
}

test.serial(
  'the same seed gives exactly the same run, in any process and after any other runs; other seeds give other runs',
  async (t) => {
    const first = await outcomes(1, SAME)
    const again = (await outcomesOf([...seeds(1, SAME)].reverse(), 1)).reverse()
    t.deepEqual(again, first)
    t.is(new Set(first.map(({ hash }) => hash)).size, SAME)
  }
)

test.serial('without faults every transaction ends, and there is no breach', async (t) => {
  // In seed 5, a leader's clock is behind that of the one before. In seed 10, a leader keeps repeating its writes.
  const all = await Promise.all([5, 10].map((first) => outcomes(first, runs(1, 5), { faults: false })))
  for (const { seed, breach, counts } of all.flat()) {
    t.is(breach, null, `seed ${seed}`)
    t.true(counts.committed! > 10)
  }
})

test.serial(
  `${RUNS} runs with faults have no breach, and include every kind of request; the long ones every kind of fault`,
  async (t) => {
    const totals = new Totals()
    const missing = () => Object.keys(FAULTS).filter((name) => totals.faultsOf(name) === 0)
    await runAll(seeds(FIRST, MOST_RUNS), (outcome) => {
      t.is(outcome.breach, null, `npm run sim -- --seed ${outcome.seed} --trace`)
      totals.add(outcome)
      return totals.runs < RUNS || missing().length > 0
    })
    t.log(totals.text)
    if (IS_LONG) t.deepEqual(missing(), [])
    for (const name of ['committed', 'rolledBack', 'registered', 'conflicts', 'statuses', 'queries', 'errors']) {
      t.true(totals.count(name) > RUNS, `${totals.count(name)} ${name}`)
    }
  }
)

test.serial('seeds that failed once have no breach', async (t) => {
  const failed = firstOrAll(Object.keys(FAILED_SEEDS)).map((seed) => ({ seed: Number(seed) }))
  for (const { seed, breach } of await outcomesOf(failed)) t.is(breach, null, `${seed}: ${FAILED_SEEDS[seed]}`)
})

// The store is emptied, and a late write makes a node of the old cluster a member of the new one.
test.serial('a node that has stopped using its store may be replaced', async (t) => {
  const [outcome] = await outcomesOf([{ seed: 2100045, aim: 'anchored' }])
  t.is(outcome!.breach, null)
})

// The store loses a claim, and a late write of the previous leader takes its index.
test.serial('a node does not continue a log that has forked', async (t) => {
  const [outcome] = await outcomesOf([{ seed: 3100271, aim: 'anchored' }])
  t.is(outcome!.breach, null)
})
