// Balancing by load, with a whole cluster under load: leads move one at a time, no request fails, and nothing moves to and fro. The planted bug of a rule that
// does not ask whether a move helps must be found by the same checks.
import test from 'ava'
import { Balance, type BalanceLimits } from '../../tc-core/cluster/automation/balance.ts'
import { Repair } from '../../tc-core/cluster/automation/repair.ts'
import { runs } from '../support/runs.ts'
import { Steady } from './steady.ts'

/** Four fragments on three nodes: one node leads two of them. No move changes that. */
const FRAGMENTS = 4
const WATCHED_MS = runs(7_000, 15_000)

/** The moves of leads, as `fragment>node`, and the requests that failed. */
async function watch(seed: number, limits: Partial<BalanceLimits>, ms = WATCHED_MS) {
  const steady = new Steady(seed, FRAGMENTS, {
    // Gateways give each node the same share, so the rule has to look at small differences.
    shared: { balanceAbove: 1 },
    automation: () => [new Repair(), new Balance({ window: 5_000, ...limits })]
  })
  await steady.settled()
  steady.load()
  const moves: string[] = []
  let before = steady.leaders
  for (const end = steady.time.now + ms; steady.time.now < end && moves.length <= FRAGMENTS; await steady.advance(20)) {
    const { leaders } = steady
    const changed = [...leaders.keys()].filter((fragment) => leaders[fragment] !== before[fragment])
    moves.push(...changed.map((fragment) => `${fragment}>${leaders[fragment]}`))
    before = leaders
  }
  return { moves, failures: steady.failures }
}

test.serial('with even load nothing moves, although one node leads more fragments than the others', async (t) => {
  for (let seed = 1; seed <= runs(1, 2); seed++)
    t.deepEqual(await watch(seed, {}), { moves: [], failures: [] }, `seed ${seed}`)
})

test.serial(
  'a rule that moves leads although that does not help is found: they go to and fro, still without a failed request',
  async (t) => {
    const { moves, failures } = await watch(1, { minGain: Number.NEGATIVE_INFINITY, window: 1_000 }, 20_000)
    const moved = new Set(moves.map((move) => move.split('>')[0]))
    t.true(moved.size < moves.length, `no fragment moves again and again: ${moves}`)
    t.deepEqual(failures, [])
  }
)
