// The store has lost its quorum and does not answer: clients must get clear errors in time, also while nothing happens.

import test from 'ava'
import { isDecision } from '../../gateway/clients/treatment.ts'
import { PARK_MS } from '../../tc-core/link/failover-times.ts'
import { runs } from '../support/runs.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 8
const SEEDS = runs(1, 5)
/** How long a request may take in the middle of an outage (ms). */
const PACE_MS = runs(20, 2)
const QUICK_MS = 100
const CLEAR =
  /^TransactionException\[(no leader serves (fragment \d+|any fragment), try again later|the store does not answer: .+)\]$/

test('without a quorum every request but a decision gets a clear error at most 100 ms after its parking limit, and with a quorum all fragments serve again', async (t) => {
  const all: number[] = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const steady = new Steady(seed, FRAGMENTS)
    const { failures, kv, open, time } = steady
    await steady.settled()
    steady.load(PACE_MS)
    await steady.advance(400)
    t.deepEqual(failures, [])
    const fair = kv.conditions
    kv.conditions = { ...fair, silent: true }
    // Long enough for the first begins to be tried at every other fragment.
    for (const until = time.now + 2 * PARK_MS; time.now < until; await steady.advance(100))
      t.true(
        Math.max(...[...open].map(([{ type }, since]) => (isDecision(type) ? 0 : time.now - since))) <= PARK_MS + 200
      )
    const longest = failures.reduce((most, { ms }) => Math.max(most, ms), 0)
    // Requests that arrive now need not wait for what the others have waited for in vain.
    failures.length = 0
    await steady.advance(1_000)
    const slow = failures.filter(({ ms }) => ms > QUICK_MS).length
    t.is(slow, 0, 'requests wait in the middle of an outage, although others have waited in vain')
    t.true(failures.length > 600 / PACE_MS)
    all.push(longest)
    t.true(longest > PARK_MS / 2 && longest <= PARK_MS + 100, `${longest} ms`)
    for (const { text } of failures) t.regex(text, CLEAR)
    kv.conditions = fair
    await steady.advance(2_000)
    failures.length = 0
    const back = time.now
    await steady.advance(1_000)
    t.deepEqual(failures, [])
    t.true(steady.figures(back, () => true).commits > 600 / PACE_MS)
  }
  t.log(all.map((ms) => ms.toFixed(0)).join(', '))
})

test('gateways learn of an outage of the store without any traffic, and a hiccup changes nothing', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const steady = new Steady(seed, FRAGMENTS)
    const { cluster, kv, time } = steady
    await steady.settled()
    // New leaders tidy up in the store, and would notice at once that it does not answer.
    await steady.advance(5_000)
    const leaders = steady.leaders.join()
    const troubled = () => cluster.gateways.filter(({ process }) => process!.links.troubles().length > 0).length
    const fair = kv.conditions
    const silence = async (ms: number, then: () => void) => {
      kv.conditions = { ...fair, silent: true }
      for (const until = time.now + ms; time.now < until; then()) await steady.advance(50)
      kv.conditions = fair
    }
    await silence(1_500, () => t.is(troubled(), 0, 'a hiccup of the store is reported as an outage'))
    await steady.advance(3_000)
    t.is(steady.leaders.join(), leaders, 'a hiccup of the store has moved leads')
    const start = time.now
    let noticed = 0
    await silence(10_000, () => {
      if (troubled() === cluster.gateways.length) noticed ||= time.now - start
    })
    t.true(noticed > 0 && noticed <= 3_500, `the gateways notice after ${noticed} ms`)
    const back = time.now
    await steady.until(() => troubled() === 0)
    t.true(time.now - back <= 1_000, `the gateways are healthy again ${time.now - back} ms after the store`)
  }
})
