// The faults of a run, drawn from its seed. Each fault has a start and a duration.
//
// - Processes are killed, lose power or pause, also in the middle of a write, a takeover or a snapshot.
// - Connections break, slow down, are refused or work in only one direction, and the network is partitioned.
// - Stores go down, leave the outcome of a write unknown, apply writes late, return stale values or deleted keys, lose
//   data, or are swapped for the wrong store.
// - Clocks drift and jump.
// - Scripted sequences cover what chance would rarely produce, such as a node that is absent while a fragment is added
//   or a table moves.

import type { Random } from '../tc-core/core/random.ts'
import { blindSpot } from './blind-spot.ts'
import { KV_HOST, NORMAL } from './kv.ts'
import { missedMove } from './missed-move.ts'
import {
  type AnySlot,
  both,
  crash,
  cutRoutes,
  endAll,
  type Fault,
  hosts,
  leader,
  pair,
  pause,
  type Stage
} from './stage.ts'
import { storeDown, wrongStore } from './stores.ts'
import { TRIGGERED_FAULTS } from './traps.ts'

export const FAULTS: Readonly<Record<string, Fault>> = {
  crash: (stage) => crash(stage.random.pick(stage.cluster.nodes), false),
  crashLeader: (stage) => crash(leader(stage), false),
  powerLoss: (stage) => crash(leader(stage), true),
  gatewayCrash: (stage) => crash(stage.random.pick(stage.cluster.gateways), stage.random.next() < 0.3),
  pause: (stage) => pause(leader(stage)),
  gatewayPause: (stage) => pause(stage.random.pick(stage.cluster.gateways)),
  ...TRIGGERED_FAULTS,
  blindSpot,
  storeDown,
  wrongStore,
  restart: (stage, ms) => {
    const slot = stage.random.pick(stage.cluster.nodes)
    const node = slot.process
    const { machine } = slot
    if (node) machine.enter(() => void node.stop(500).then(() => machine === slot.machine && slot.kill(false)))
    return {
      text: `${slot.name} is stopped gracefully (${ms})`,
      end: () =>
        endAll(
          () => slot.kill(false),
          () => slot.start()
        )
    }
  },
  partition: (stage) => {
    const all = hosts(stage)
    const side = all.filter(() => stage.random.next() < 0.5)
    const routes = side.flatMap((a) =>
      all
        .filter((b) => !side.includes(b))
        .flatMap(
          (b) =>
            [
              [a, b],
              [b, a]
            ] as const
        )
    )
    return cutRoutes(stage, routes, `${side.join(' ')} are cut off from all others`)
  },
  oneWay: (stage) => {
    const [a, b] = pair(stage)
    const route = stage.random.next() < 0.5 ? ([a, b] as const) : ([b, a] as const)
    return cutRoutes(stage, [route], `nothing arrives from ${route[0]} at ${route[1]}`)
  },
  partial: (stage) => {
    const [a, b] = pair(stage)
    return cutRoutes(
      stage,
      [
        [a, b],
        [b, a]
      ],
      `${a} and ${b} are cut off from each other`
    )
  },
  // A firewall refuses connections. To the caller the other process seems dead, but it runs and reaches the store.
  wall: (stage) => {
    const { cluster, network, random } = stage
    const node = random.pick(cluster.nodes).host
    const other = random.pick(hosts(stage).filter((host) => host !== node && host !== KV_HOST))
    const route: [string, string] = random.next() < 0.5 ? [node, other] : [other, node]
    const routes = random.next() < 0.5 ? both(node, other) : [route]
    for (const [from, to] of routes) network.refuse(from, to)
    return {
      text: `connections are refused ${routes.map(([from, to]) => `from ${from} to ${to}`).join(' and ')}`,
      end: () => {
        for (const [from, to] of routes) network.allow(from, to)
      }
    }
  },
  kvSilent: ({ kv }) => {
    kv.conditions = { ...kv.conditions, silent: true }
    return { text: 'the store does not answer', end: () => void (kv.conditions = { ...kv.conditions, silent: false }) }
  },
  kvPartSilent: ({ kv, random, cluster }) => {
    const fragment = random.below(cluster.total)
    kv.blocked = `{sim:${fragment}}`
    return {
      text: `the store does not answer for fragment ${fragment}`,
      end: () => {
        kv.blocked = ''
      }
    }
  },
  kvErrors: ({ kv }) => {
    kv.conditions = { ...kv.conditions, lost: 0.1, applied: 0.1, late: 0.1 }
    return {
      text: 'calls to the store fail',
      end: () => void (kv.conditions = { ...kv.conditions, ...without(NORMAL) })
    }
  },
  kvSlow: ({ kv, random }) => {
    kv.conditions = { ...kv.conditions, slow: 10 + random.below(200) }
    return {
      text: `writes to the store take up to ${kv.conditions.slow} ms longer`,
      end: () => void (kv.conditions = { ...kv.conditions, slow: 0 })
    }
  },
  kvStale: ({ kv, random, cluster }) => {
    const { name, host } = random.pick(cluster.nodes)
    return { text: `${name} reads an older state of the store, if reads may be stale`, end: kv.freezeReads(host) }
  },
  resurrection: ({ kv, random }) => {
    kv.restoreSome(1 + random.below(20))
    return { text: 'deleted keys reappear' }
  },
  clockSet: ({ cluster, random }) => {
    const { machine, name } = random.pick(cluster.nodes)
    const ms = random.below(random.next() < 0.5 ? 1_000 : 10_000) - (random.next() < 0.5 ? 500 : 5_000)
    machine.correct(ms)
    return { text: `the clock of ${name} is corrected by ${ms} ms` }
  },
  clockWrong: ({ cluster, random }) => {
    const slot = random.pick(cluster.nodes)
    const hours = random.pick([-5, -1, 1, 5])
    // Before 0.9, a process whose clock was set back ran its timers at half speed until it was restarted.
    if (cluster.releaseOf(slot.name)) return { text: `the clock of ${slot.name} stays right` }
    const { machine } = slot
    machine.correct(hours * 3_600_000)
    return {
      text: `the clock of ${slot.name} is wrong by ${hours} h`,
      end: () => machine.correct(-hours * 3_600_000)
    }
  },
  operator: ({ operator, random }) => ({ text: operator.act(random) }),
  reset: ({ network, random }) => {
    const ends = [...network.streams]
    for (let n = 1 + random.below(4); n > 0 && ends.length > 0; n--) network.reset(random.pick(ends))
    return { text: 'connections break' }
  },
  slowWay: (stage) => {
    const [a, b] = pair(stage)
    const ms = 20 + stage.random.below(600)
    stage.network.slow(a, b, ms)
    return { text: `messages from ${a} to ${b} take up to ${ms} ms longer`, end: () => stage.network.slow(a, b, 0) }
  },
  // A registration waits longer for one home than another home keeps its lock without asking.
  farNode: ({ cluster, network, random }) => {
    const far = random.pick(cluster.nodes)
    const near = random.pick(cluster.nodes.filter((node) => node !== far))
    const ms = 700 + random.below(500)
    for (const [from, to] of both(far.host, near.host)) network.slow(from, to, ms)
    return {
      text: `messages between ${far.name} and ${near.name} take up to ${ms} ms longer`,
      end: () => {
        for (const [from, to] of both(far.host, near.host)) network.slow(from, to, 0)
      }
    }
  },
  missedMove,
  clientMoves: ({ apps, random }) => {
    const app = random.pick(apps)
    app.connection.reconnect()
    return { text: `${app.name} connects to another gateway` }
  },
  leaderStorm: (stage, ms) => {
    const { time } = stage
    const slots = new Set<AnySlot>()
    for (let at = 0; at < ms; at += 150 + stage.random.below(300)) {
      time.after(at, () => {
        const slot = leader(stage)
        slots.add(slot)
        slot.kill(false)
        time.after(60 + stage.random.below(300), () => slot.start())
      })
    }
    return {
      text: 'leaders are killed one after the other',
      end: () => {
        for (const slot of slots) slot.start()
      }
    }
  }
}

function without({ lost, applied, late }: typeof NORMAL) {
  return { lost, applied, late }
}

const LONG: readonly string[] = [
  'longPause',
  'sleepyClaim',
  'lonelySuccessor',
  'island',
  'sleepyManifest',
  'farNode',
  'blindSpot',
  'missedMove'
]

/** Faults that delay no message for long. */
export const QUICK: readonly string[] = ['crash', 'crashLeader', 'gatewayCrash', 'restart', 'reset', 'clientMoves']

/** Half of the runs have all kinds of faults, the others repeat a few. */
function kindsOf(random: Random): readonly string[] {
  const names = Object.keys(FAULTS)
  const kinds = random.next() < 0.5 ? names : names.filter(() => random.next() < 0.3)
  return kinds.length > 0 ? kinds : names
}

/**
 * Draws faults of these kinds and schedules them between `from` and `to` (ms). All of them have ended at `to`. Returns the number of each kind.
 */
export function schedule(
  stage: Stage,
  from: number,
  to: number,
  kinds: readonly string[] = kindsOf(stage.random)
): Map<string, number> {
  const { random, time } = stage
  const drawn = new Map<string, number>()
  const count = 2 + random.below(9)
  for (let n = 0; n < count; n++) {
    const name = random.pick(kinds)
    // Long faults must begin early.
    const long = LONG.includes(name)
    // Two long faults of one kind would interfere with each other.
    if (long && drawn.has(name)) continue
    const at = from + random.next() * (to - from) * (long ? 0.4 : 0.85)
    const ms = Math.min(long ? 3_000 : 20 + random.below(random.next() < 0.5 ? 400 : 2_500), to - at - 1)
    drawn.set(name, (drawn.get(name) ?? 0) + 1)
    time.at(at, () => {
      const { text, end } = FAULTS[name]!(stage, ms)
      stage.trace(`fault: ${text}`)
      if (!end) return
      time.after(ms, () => {
        stage.trace(`end of fault: ${text}`)
        end()
      })
    })
  }
  return drawn
}
