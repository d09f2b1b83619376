// Processes that are paused for longer than all timeouts, such as on a suspended virtual machine, and what they do after they resume.
import test from 'ava'
import { longUnless } from '../support/long-test.ts'
import { firstOrAll, runs } from '../support/runs.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 6

async function loaded(seed: number) {
  const steady = new Steady(seed, FRAGMENTS)
  await steady.settled()
  steady.load(runs(20, 2))
  await steady.advance(400)
  steady.warnings.length = 0
  const { nodes, gateways } = steady.cluster
  const terms = () =>
    steady.leaders.map((_, fragment) => Math.max(...nodes.map(({ process }) => process!.fragment(fragment)?.term ?? 0)))
  return { steady, nodes, gateways, terms, home: steady.leaders, before: terms() }
}

for (const [ms, seeds] of [
  [3_100, [1, 2]],
  [16_000, [3]]
] as const) {
  const declare = longUnless(ms === 3_100)
  declare(
    `a node that was paused for ${ms / 1_000} s gets its own fragments back and no others, and no request fails`,
    async (t) => {
      for (const seed of firstOrAll<number>(seeds)) {
        const { steady, nodes, terms, home, before } = await loaded(seed)
        const [{ machine, name }] = nodes as [(typeof nodes)[0]]
        machine.pause()
        await steady.advance(ms)
        machine.resume()
        await steady.advance(4_000)
        t.deepEqual(steady.leaders, home)
        // Once to another node, and once back.
        t.deepEqual(
          terms(),
          before.map((term, fragment) => (home[fragment] === name ? term + 2 : term))
        )
        t.deepEqual(steady.failures, [])
      }
    }
  )

  declare(
    `after all nodes and gateways were paused for ${ms / 1_000} s, links and leaders are unchanged`,
    async (t) => {
      for (const seed of firstOrAll<number>(seeds)) {
        const { steady, nodes, gateways, terms, home, before } = await loaded(seed)
        for (const { machine } of [...nodes, ...gateways]) machine.pause()
        await steady.advance(ms)
        for (const { machine } of [...nodes, ...gateways]) machine.resume()
        await steady.advance(4_000)
        t.deepEqual([steady.leaders, terms()], [home, before])
        t.deepEqual(
          steady.warnings.filter((text) => /link/.test(text)),
          []
        )
      }
    }
  )
}

test('short pauses of one idle node cause few heartbeats in the store', async (t) => {
  const steady = new Steady(1, 1, { nodes: 3 })
  await steady.advance(10_000)
  const { machine } = steady.cluster.nodes[0]!
  const beats = () =>
    [...steady.kv.values]
      .filter(([key]) => key.includes(':live}'))
      .reduce((sum, [, value]) => sum + Number(String(value).split(':')[1]), 0)
  const before = beats()
  for (let i = 0; i < 5; i++) {
    machine.pause()
    await steady.advance(250)
    machine.resume()
    await steady.advance(3_750)
  }
  const perSecond = (beats() - before) / 20
  t.true(perSecond > 0 && perSecond <= 8, `${perSecond} a second`)
})
