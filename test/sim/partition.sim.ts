// A node is cut off from other nodes, from the store or from both, and reconnected. Each fragment that it led moves to another node once and back
// once. There are no other changes of leaders.
import { longTest } from '../support/long-test.ts'
import { firstOrAll, runs } from '../support/runs.ts'
import { KV_HOST } from './kv.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 6
const LOOK_MS = 5
/** After the partition has ended. */
const WATCHED_MS = 3_000
/** Longer than a node watches the store heartbeat of a node that refuses its connections. */
const REFUSED_MS = 8_000

/** The hosts from which the first node is cut off. `nodes` are the other nodes. */
const CUTS: Readonly<Record<string, (nodes: readonly string[], gateways: readonly string[]) => readonly string[]>> = {
  everybody: (nodes, gateways) => [...nodes, ...gateways, KV_HOST],
  'all nodes': (nodes) => nodes,
  'one node': (nodes) => nodes.slice(0, 1),
  'the store': () => [KV_HOST],
  'the store and one node': (nodes) => [...nodes.slice(0, 1), KV_HOST]
}

for (const [from, cut] of Object.entries(CUTS)) {
  for (const direction of ['both directions', 'one direction']) {
    longTest(
      `a node is cut off from ${from} in ${direction}: its fragments move to other nodes once and back once`,
      async (t) => {
        for (const [i, ms] of [600, 4_000].entries()) {
          const steady = new Steady(i + 1, FRAGMENTS)
          await steady.settled()
          const { network, nodes, gateways } = steady.cluster
          const [me, ...others] = nodes.map(({ host }) => host)
          const far = cut(
            others,
            gateways.map(({ host }) => host)
          )
          const routes = far.flatMap((host) =>
            direction === 'both directions'
              ? [
                  [me!, host],
                  [host, me!]
                ]
              : [[host, me!]]
          )
          const home = steady.leaders
          for (const [a, b] of routes) network.cut(a!, b!)
          const gone = await moves(steady, ms)
          const hosts = home.map((_, fragment) => nodes[0]!.process!.fragment(fragment)!)
          if (far.includes(KV_HOST) && ms === 4_000) {
            t.false(
              hosts.some(({ serving }) => serving),
              'it does not serve without the store'
            )
            const heard = far.length === 1
            if (heard)
              t.false(
                hosts.some(({ role }) => role === 'leader'),
                'it leads nothing after it has heard of another leader'
              )
          }
          for (const [a, b] of routes) network.heal(a!, b!)
          const back = await moves(steady, WATCHED_MS)
          t.deepEqual(steady.leaders, home, `after ${ms} ms`)
          for (let fragment = 0; fragment < FRAGMENTS; fragment++) {
            const path = [...gone[fragment]!, ...back[fragment]!]
            const most = home[fragment] === nodes[0]!.name ? 2 : 0
            t.true(path.length <= most, `after ${ms} ms fragment ${fragment} of ${home[fragment]} went to ${path}`)
          }
        }
      }
    )
  }
}

// A firewall that refuses connections looks like a dead process. The store heartbeat shows that the process is alive.
for (const direction of ['both directions', 'one direction']) {
  longTest(
    `connections between two nodes are refused in ${direction}: a fragment moves away and back at most once, and no request fails`,
    async (t) => {
      for (const seed of firstOrAll([1, 10])) {
        const steady = new Steady(seed, FRAGMENTS)
        await steady.settled()
        // Links that break in their first seconds count as a mistake in the setup.
        await steady.advance(2_000)
        steady.load(runs(20, 2))
        const { network, nodes } = steady.cluster
        const [a, b] = nodes.map(({ host }) => host) as [string, string]
        const routes: [string, string][] = [[a, b]]
        if (direction === 'both directions') routes.push([b, a])
        const home = steady.leaders
        for (const [from, to] of routes) network.refuse(from, to)
        const gone = await moves(steady, REFUSED_MS)
        t.true(gone.some((path) => path.length > 0))
        for (const [from, to] of routes) network.allow(from, to)
        const back = await moves(steady, WATCHED_MS)
        t.deepEqual(steady.leaders, home, `seed ${seed}`)
        for (const [fragment, path] of gone.entries())
          t.true(
            path.length + back[fragment]!.length <= 2,
            `seed ${seed}, fragment ${fragment}: ${path}; ${back[fragment]}`
          )
        t.deepEqual(steady.failures, [])
      }
    }
  )
}

/** Advances the time by `ms`, and returns for each fragment the nodes that became its leader. */
async function moves(steady: Steady, ms: number): Promise<string[][]> {
  const paths: string[][] = Array.from({ length: FRAGMENTS }, () => [])
  const last = steady.leaders
  for (const until = steady.time.now + ms; steady.time.now < until; await steady.advance(LOOK_MS)) {
    for (const [fragment, leader] of steady.leaders.entries()) {
      if (leader === undefined || leader === last[fragment]) continue
      last[fragment] = leader
      paths[fragment]!.push(leader)
    }
  }
  return paths
}
