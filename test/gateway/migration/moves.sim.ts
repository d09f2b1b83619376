// Transaction groups move to and fro under load while gateways fail, and no two upstreams ever serve a group at the same time. Planted bugs, one for each
// reason in the protocol, must be found. `SEEDS=500 npx ava test/gateway/migration/moves.sim.ts` tries more.
import test from 'ava'
import { firstOrAll, runs } from '../../support/runs.ts'
import { BUGS, type Bug, MovingWorld } from './moving-world.ts'

const SEEDS = Number(process.env.SEEDS ?? runs(2, 20))
/** In so many runs, each planted bug must show. */
const BUG_SEEDS = 60

test('a group that moves is never served by two upstreams, and no begin fails', async (t) => {
  let moved = 0
  let begun = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new MovingWorld(seed)
    await world.run()
    t.deepEqual(world.judge.breaches, [], `seed ${seed}`)
    t.is(world.waiting, 0, `seed ${seed}: begins that wait forever`)
    t.is(world.failedBegins, 0, `seed ${seed}: failed begins`)
    moved += world.moved
    begun += world.judge.begun
  }
  t.log(`${moved} moves, ${begun} transactions`)
  t.true(moved >= SEEDS, 'moves that succeeded')
})

// This tests the judge, not the product, so the short run takes one bug.
for (const bug of firstOrAll(Object.keys(BUGS) as Bug[])) {
  test(`the judge notices when this is wrong: ${BUGS[bug]}`, async (t) => {
    for (let seed = 1; seed <= BUG_SEEDS; seed++) {
      const world = new MovingWorld(seed, bug)
      await world.run()
      if (world.judge.breaches.length > 0) return t.pass()
    }
    return t.fail(`not found in ${BUG_SEEDS} runs`)
  })
}
