// Random walks: whatever fails, every transaction whose end is in the log is in the history, and no other.
import test from 'ava'
import { compareNewest } from '../../../tc-core/operator/operator-lists.ts'
import { runs } from '../../support/runs.ts'
import { slowTest } from '../../support/slow-test.ts'
import { HistoryWorld } from './world.ts'

const SEEDS = runs(8, 25)
const MINUTES = 10

slowTest('no ended transaction is lost, however often leaders and the store fail', async (t) => {
  let undone = 0
  let twice = 0
  let all = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new HistoryWorld(seed * 10)
    await world.run(MINUTES * 60_000)
    const { items } = await world.all()
    const found = items.map(({ xid }) => xid)
    t.deepEqual(found.toSorted(), world.expected.toSorted(), `seed ${seed}`)
    t.deepEqual(items, items.toSorted(compareNewest), `seed ${seed}`)
    t.true(world.keys.length < 70, `seed ${seed}: ${world.keys.length} keys are left`)
    twice += (await world.written()) - found.length
    all += found.length
    undone += world.undone.size
  }
  t.true(twice < all / 100, `${twice} of ${all} are there twice`)
  t.true(undone > SEEDS, 'leaders went on after they had been replaced')
})

test('the same seed gives the same run', async (t) => {
  const run = async () => {
    const world = new HistoryWorld(7)
    await world.run(120_000)
    return `${world.time.hash} ${world.keys}`
  }
  t.is(await run(), await run())
})
