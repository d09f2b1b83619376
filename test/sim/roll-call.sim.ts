// The episodes of a store's repair that a short series of random seeds can miss.

import test from 'ava'
import { runs } from '../support/runs.ts'
import { PEER_BUGS } from './peers/bugs.ts'
import { outcomesOf, seeds } from './pool.ts'

for (const aim of ['authors-called', 'stop-reports', 'no-deadline', 'awaits-replication'] as const)
  test.serial(PEER_BUGS[aim].rule, async (t) => {
    for (const { seed, breach } of await outcomesOf(seeds(1, runs(1, 3), { aim, peers: true }), 1))
      t.is(breach, null, `npm run sim -- --peers --seed ${seed} --aim ${aim} --trace`)
  })

test.serial(
  'a peer that is far behind does not take a snapshot that a failover has lost for a damaged one',
  async (t) => {
    t.like(await outcomesOf(seeds(712_410, 1, { peers: true }), 1), [{ breach: null }])
  }
)
