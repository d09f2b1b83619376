// A leader with a slow path to the store gives way, but leaders stay if the store is slow for all.

import { mock } from 'node:test'
import test from 'ava'
import { StorePaths } from '../../tc-core/cluster/leadership/store-paths.ts'
import { StoreHeartbeat } from '../../tc-core/cluster/neighbors/store-heartbeat.ts'
import { WriteTimes } from '../../tc-core/cluster/neighbors/write-times.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { runs } from '../support/runs.ts'
import { type Random, random } from '../tc-core/core/random.ts'
import { Steady } from './steady.ts'

const SEEDS = Array.from({ length: runs(1, 20) }, (_, i) => i + 1)
type Delay = (chance: Random) => number

async function loaded(seed: number) {
  const steady = new Steady(seed, 3, { nodes: 2 + (seed % 2) })
  steady.kv.callMs = 5_000
  await steady.settled()
  steady.load(100)
  await steady.advance(8_000)
  const termOf = (fragment: number) =>
    Math.max(...steady.cluster.nodes.map(({ process }) => process?.fragment(fragment)?.term ?? 0))
  return { steady, chance: random(seed), terms: () => [0, 1, 2].map(termOf).join() }
}

/** Returns what went wrong. */
async function slowForOne(seed: number, delay: Delay, wasSlowForAll: boolean): Promise<string[]> {
  const { steady, chance, terms } = await loaded(seed)
  const [slow, preferred, faults] = [steady.cluster.nodes[0]!, steady.leaders.join(), [] as string[]]
  if (wasSlowForAll) {
    steady.kv.lateMs = () => delay(chance)
    await steady.advance(6_000)
  }
  steady.kv.lateMs = ({ host }) => (host === slow.host ? delay(chance) : 0)
  await steady.advance(12_000)
  if (steady.leaders.includes(slow.name)) faults.push('the slow node leads')
  const [before, since] = [terms(), steady.time.now]
  await steady.advance(10_000)
  // A new process knows nothing of its path yet.
  slow.kill(false)
  slow.start()
  await steady.advance(20_000)
  if (terms() !== before) faults.push('a lead has moved')
  if (steady.longest(since) > 200) faults.push('requests are slow')
  steady.kv.lateMs = () => 0
  await steady.advance(10_000)
  if (steady.leaders.join() !== preferred) faults.push('the leads have not returned')
  return [...faults, ...steady.failures.map(({ text }) => text)]
}

async function slowForAll(seed: number, delay: Delay): Promise<string[]> {
  const { steady, chance, terms } = await loaded(seed)
  const before = terms()
  for (const ms of [5_000, 5_000, 40_000]) {
    steady.kv.lateMs = (_, isWrite) => (isWrite ? delay(chance) : 0)
    await steady.advance(ms)
    steady.kv.lateMs = () => 0
    await steady.advance(9_000)
  }
  return [...(terms() === before ? [] : ['a lead has moved']), ...steady.failures.map(({ text }) => text)]
}

const twoSpeeds: Delay = (chance) => (chance.below(3) === 0 ? 0 : 800)
const DELAYS: Record<string, Delay> = {
  '80 ms': () => 80,
  '500 ms': () => 500,
  '0 to 700 ms': (chance) => chance.below(700),
  '0 to 1,500 ms': (chance) => chance.below(1_500),
  '0 or 800 ms': twoSpeeds
}

for (const [name, delay] of Object.entries(DELAYS)) {
  const declare = longUnless(name === '500 ms')
  declare(`a node whose calls take ${name} gives way for as long as that lasts`, async (t) => {
    for (const seed of SEEDS) t.deepEqual(await slowForOne(seed, delay, seed % 4 < 2), [], `seed ${seed}`)
  })

  declare(`leaders stay if the writes of all nodes take ${name}`, async (t) => {
    for (const seed of SEEDS) t.deepEqual(await slowForAll(seed, delay), [], `seed ${seed}`)
  })
}

longTest('a lead does not move to and fro if two of five calls of a node take 80 ms', async (t) => {
  const { steady, chance, terms } = await loaded(2)
  const moves = () =>
    terms()
      .split(',')
      .reduce((sum, term) => sum + Number(term), 0)
  const before = moves()
  steady.kv.lateMs = ({ host }) => (host === steady.cluster.nodes[0]!.host && chance.below(5) < 2 ? 80 : 0)
  await steady.advance(180_000)
  t.true(moves() - before <= 4, `${moves() - before} moves`)
})

const PLANTED_BUGS = [
  {
    bug: 'a slow leader never gives way',
    plant: () => mock.method(StorePaths.prototype, 'isMuchQuicker', () => false),
    run: (seed: number) => slowForOne(seed, () => 500, true),
    fault: 'the slow node leads'
  },
  {
    bug: 'a slow node gets its leads back',
    plant: () => mock.method(StorePaths.prototype, 'isSlower', () => false),
    run: (seed: number) => slowForOne(seed, () => 500, false),
    fault: 'a lead has moved'
  },
  {
    bug: 'a node is judged by its quickest write',
    plant: () =>
      mock.getter(WriteTimes.prototype, 'worstMs', function (this: WriteTimes) {
        return Math.min(...this.latest)
      }),
    run: (seed: number) => slowForAll(seed, twoSpeeds),
    fault: 'a lead has moved'
  },
  {
    bug: 'one quick write lets a follower depose a stalled leader',
    plant: () =>
      mock.method(StoreHeartbeat.prototype, 'writeMs', function (this: StoreHeartbeat) {
        return this.times.latest.at(-1) ?? 0
      }),
    run: (seed: number) => slowForAll(seed, twoSpeeds),
    fault: 'a lead has moved'
  }
]

for (const { bug, plant, run, fault } of PLANTED_BUGS)
  test.serial(`the simulator finds the planted bug that ${bug}`, async (t) => {
    plant()
    t.teardown(() => mock.reset())
    let faults: string[] = []
    for (let seed = 1; seed <= 10 && !faults.includes(fault); seed++) faults = await run(seed)
    t.true(faults.includes(fault))
  })
