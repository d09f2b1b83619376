// How long clients wait when a node is killed, stopped, paused or cut off. This is measured on virtual time, where only the protocol takes time. Nodes
// that are only slow must keep their fragments.
import test from 'ava'
import { longUnless } from '../support/long-test.ts'
import { firstOrAll, runs } from '../support/runs.ts'
import { KV_HOST } from './kv.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 6
const SEEDS = runs(1, 3)
const WATCHED_MS = 1_500

async function loaded(seed: number, pace = runs(20, 2)) {
  const steady = new Steady(seed, FRAGMENTS)
  await steady.settled()
  steady.load(pace)
  await steady.advance(400)
  const [victim, ...others] = steady.cluster.nodes
  const { gateways, network } = steady.cluster
  const hosts = (slots: readonly { readonly host: string }[]) => slots.map(({ host }) => host)
  const far = {
    gateways: hosts(gateways),
    everybody: [...hosts(others), ...hosts(gateways), KV_HOST],
    store: [KV_HOST]
  }
  const cut = (from: keyof typeof far) => {
    for (const host of far[from]) {
      network.cut(victim!.host, host)
      network.cut(host, victim!.host)
    }
  }
  const heal = (from: keyof typeof far) => {
    for (const host of far[from]) {
      network.heal(victim!.host, host)
      network.heal(host, victim!.host)
    }
  }
  return { steady, victim: victim!, cut, heal }
}

type Loaded = Awaited<ReturnType<typeof loaded>>

/** Without a failure the longest wait within a few seconds is 30 to 60 ms, because some messages are late. */
const failures: readonly [string, number, number, (loaded: Loaded) => void][] = [
  ['a node is killed', 75, 100, ({ victim }) => victim.kill(false)],
  ['a node transfers its fragments and stops', 75, 100, ({ victim }) => stop(victim)],
  ['the machine of a node loses power', 800, 1_000, ({ victim }) => victim.kill(true)],
  ['a node is paused', 800, 1_000, ({ victim }) => victim.machine.pause()],
  ['a node is cut off from all other hosts', 800, 1_000, ({ cut }) => cut('everybody')],
  ['a node is cut off from the store', 800, 1_000, ({ cut }) => cut('store')],
  ['a node is cut off from the gateways', 600, 800, ({ cut }) => cut('gateways')]
]

function stop(victim: Loaded['victim']): void {
  victim.machine.enter(() => void victim.process!.stop(2_000).then(() => victim.kill(false)))
}

for (const [title, half, most, fail] of failures) {
  longUnless(!/paused|all other hosts|the gateways/.test(title))(
    `${title}: no request fails, and the longest wait is at most ${half} ms in half of the runs and at most ${most} ms in all`,
    async (t) => {
      const longest: number[] = []
      for (let seed = 1; seed <= SEEDS; seed++) {
        const world = await loaded(seed)
        const at = world.steady.time.now
        fail(world)
        await world.steady.advance(WATCHED_MS)
        t.deepEqual(world.steady.failures, [])
        longest.push(world.steady.longest(at))
      }
      longest.sort((a, b) => a - b)
      t.log(longest.map((ms) => ms.toFixed(0)).join(', '))
      t.true(longest[Math.floor(SEEDS / 2)]! <= half)
      t.true(longest.at(-1)! <= most)
    }
  )
}

test('a restarted node gets its fragments back one after the other, and no request fails', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { steady, victim } = await loaded(seed)
    const own = [...steady.leaders.keys()].filter((fragment) => steady.leaders[fragment] === victim.name)
    t.true(own.length > 1)
    victim.kill(false)
    await steady.until(() => steady.leaders.every((leader) => leader !== undefined && leader !== victim.name))
    victim.start()
    const back = new Map<number, number>()
    await steady.until(() => {
      for (const fragment of own) {
        if (steady.leaders[fragment] === victim.name && !back.has(fragment)) back.set(fragment, steady.time.now)
      }
      return back.size === own.length
    })
    const times = [...back.values()]
    t.true(
      times.every((at, n) => n === 0 || at - times[n - 1]! >= 100),
      `seed ${seed}: ${times.join(', ')}`
    )
    t.deepEqual(steady.failures, [])
  }
})

test('a node that is cut off from the gateways keeps its fragments: gateways reach it through another node until the direct link works again', async (t) => {
  const { steady, victim, cut, heal } = await loaded(1)
  const leads = steady.leaders
  const links = () =>
    steady.cluster.gateways.map(({ process }) => process!.links.state.find(({ node }) => node === victim.name))
  cut('gateways')
  await steady.until(() => links().every((link) => link?.up && link.through !== null))
  t.is(victim.process!.health.gateways.length, 2, 'the broken links are closed')
  await steady.advance(3_500)
  t.deepEqual(steady.leaders, leads)
  heal('gateways')
  await steady.advance(10_500)
  t.true(links().every((link) => link?.up && link.through === null))
  t.deepEqual(steady.leaders, leads)
  t.deepEqual(steady.failures, [])
})

test('no node claims a fragment that is being transferred, from a stopping node or back to it, even if the store is slow', async (t) => {
  for (const slow of [10, 60]) {
    for (const seed of firstOrAll([1, 2])) {
      const { steady, victim } = await loaded(seed)
      const terms = () =>
        steady.leaders.map((_, fragment) =>
          Math.max(...steady.cluster.nodes.map(({ process }) => process?.fragment(fragment)?.term ?? 0))
        )
      steady.kv.conditions = { ...steady.kv.conditions, slow }
      await steady.advance(100)
      // Two nodes may claim a fragment at the same time while the cluster starts.
      steady.warnings.length = 0
      const [leads, before] = [steady.leaders, terms()]
      const later = (by: number) => before.map((term, f) => (leads[f] === victim.name ? term + by : term))
      stop(victim)
      await steady.advance(1_300)
      t.deepEqual(terms(), later(1), `up to ${slow} ms a record, seed ${seed}`)
      victim.start()
      await steady.advance(2_500)
      t.deepEqual(terms(), later(2), `up to ${slow} ms a record, seed ${seed}, back again`)
      t.deepEqual(steady.leaders, leads)
      const links = steady.cluster.gateways.flatMap(({ process }) => process!.links.state)
      t.true(
        links.every(({ up, through }) => up && through === null),
        'all links are direct again'
      )
      t.false(steady.warnings.includes('another node took the lead of this fragment'))
      t.deepEqual(steady.failures, [])
    }
  }
})

test('a paused gateway keeps all its links, and a node that is paused briefly keeps its fragments', async (t) => {
  // The links must be busy: the time that one was idle before a pause also counts as silence.
  const { steady, victim } = await loaded(1, 2)
  const leads = steady.leaders
  const { machine, process } = steady.cluster.gateways[0]!
  for (const [target, ms] of [
    [machine, 2_500],
    // From 300 ms of silence on, a gateway may try a relay.
    [victim.machine, 280]
  ] as const) {
    steady.warnings.length = 0
    target.pause()
    await steady.advance(ms)
    target.resume()
    await steady.advance(2_000)
    t.deepEqual(steady.warnings, [])
    t.true(process!.links.state.every(({ up, through }) => up && through === null))
  }
  victim.machine.pause()
  await steady.advance(300)
  victim.machine.resume()
  await steady.advance(2_000)
  t.true(process!.links.state.every(({ up, through }) => up && through === null))
  t.deepEqual(steady.leaders, leads)
})
