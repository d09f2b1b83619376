// What happens to the replicas of an app. Each episode leaves as many running as it found.
import { MAX_LEFTOVERS } from '../../../tc-core/cluster/metadata/transient.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { KV_HOST, NORMAL } from '../kv.ts'
import { both } from '../stage.ts'
import { TRUSTED } from './bugs.ts'
import type { Peer } from './peer.ts'
import type { Site } from './site.ts'

export const leaderOf = ({ peers, world }: Site) =>
  [...peers].find(({ leads }) => leads) ?? world.random.pick([...peers])
export const othersThan = (peer: Peer, { peers }: Site) => [...peers].filter((other) => other !== peer)
export const hostsOf = (peers: Iterable<Peer>) => Array.from(peers, ({ machine }) => machine.host)

/** Returns the function that ends it. */
export function separate(
  { world: { network, random } }: Site,
  host: string,
  others: readonly string[],
  mayRefuse = true
) {
  const [begin, end] = mayRefuse && random.next() < 0.5 ? (['refuse', 'allow'] as const) : (['cut', 'heal'] as const)
  const routes = others.flatMap((other) => both(host, other))
  for (const route of routes) network[begin](...route)
  return () => {
    for (const route of routes) network[end](...route)
  }
}

/** No order fails at a replica that stays. */
async function rollingDeployment(site: Site, start = () => site.start()): Promise<void> {
  for (const old of [...site.peers]) {
    const next = start()
    await site.serves('in a deployment', 6_000, [next])
    void old.stop()
    for (let isLast = false; !isLast; await site.world.pause(100)) {
      isLast = !old.machine.alive
      if (!(await next.order())) throw new Breach(`an order fails at ${next.name} while ${old.name} stops`)
    }
  }
}

async function losses(site: Site): Promise<void> {
  const { random } = site.world
  const lost = new Set([leaderOf(site), ...[...site.peers].filter(() => random.next() < 0.4)])
  for (const peer of lost) peer.kill(random.next() < 0.5)
  if (random.next() < 0.5) await site.serves('after a loss')
  for (const host of hostsOf(lost)) site.start(random.next() < 0.5 ? { host } : {})
}

async function crashLoop(site: Site): Promise<void> {
  const { world } = site
  const count = site.peers.size
  const old = [...site.peers]
  const isTotal = world.random.next() < 0.7
  for (const peer of isTotal ? old : old.slice(1)) peer.kill()
  for (let rounds = world.random.pick([2, 5, 14]); rounds > 0; rounds--) {
    const bad = [site.start(), site.start(), site.start()]
    await world.pause(world.scaled(100 + world.random.below(600)))
    const members = Math.max(...bad.map(({ node }) => node.log.state.members.size))
    if (isTotal && members > 2 * MAX_LEFTOVERS) throw new Breach(`a crash loop has left ${members} members`)
    for (const peer of bad) peer.kill()
  }
  while (site.peers.size < count) site.start()
}

/** Sometimes for so long that the others remove it. */
async function freeze(site: Site): Promise<void> {
  const { world } = site
  const peer = leaderOf(site)
  peer.machine.pause()
  await site.serves('beside a frozen leader', 6_000, othersThan(peer, site))
  if (world.aim === 'removed-returns') return returnSlowly(site, peer)
  await world.pause(world.random.pick([0, 3_000, 13_000]))
  peer.machine.resume()
}

/** A frozen peer wakes just after its removal. Its first attempts to join come to nothing, as when others write first. */
async function returnSlowly(site: Site, peer: Peer): Promise<void> {
  const { world } = site
  const others = othersThan(peer, site)
  await world.within(30_000, 'beside a frozen peer', () =>
    others.flatMap(({ name, node }) => (node.health.members.length > others.length ? `${name} keeps it` : []))
  )
  const { log } = peer.node
  const { change } = log
  log.change = async () => {}
  peer.machine.resume()
  await world.pause(world.scaled(4_000))
  log.change = change
  await world.within(3_000, 'after freeze', () => (log.state.members.size > others.length ? [] : ['it stays out']))
}

/** The leader reaches only the store. The larger side goes on, and in a tie the leader. */
async function cutOff(site: Site): Promise<void> {
  // Links count after they have lasted for a while.
  await site.world.pause(2_500)
  const peer = leaderOf(site)
  const others = othersThan(peer, site)
  const heal = separate(site, peer.machine.host, hostsOf(others))
  await site.world.pause(4_000)
  if (others.length > 1) await site.serves('beside a leader that is cut off', 8_000, others)
  heal()
}

/** Several faults at once. */
export async function storm(site: Site): Promise<void> {
  const { world, kv } = site
  const { random, network } = world
  const conditions = (more: object) => {
    kv.conditions = { ...NORMAL, ...more }
    return () => (kv.conditions = NORMAL)
  }
  const faults: ((peer: Peer) => () => unknown)[] = [
    () => conditions({ silent: true }),
    () => conditions({ lost: 0.1, applied: 0.1, late: 0.1 }),
    ({ machine }) => kv.freezeReads(machine.host),
    ({ machine }) => separate(site, machine.host, [KV_HOST], false),
    (peer) => separate(site, peer.machine.host, hostsOf(othersThan(peer, site)).slice(random.below(2))),
    () => () => network.streams.size > 0 && network.reset(random.pick([...network.streams])),
    ({ machine }) => {
      machine.pause()
      return () => machine.resume()
    },
    (peer) => {
      peer.kill(random.next() < 0.3)
      site.start()
      return () => {}
    }
  ]
  const strike = async () => {
    await world.pause(random.below(3_000))
    const [kind, peer] = [random.below(faults.length), random.pick([...site.peers])]
    world.trace(`fault ${kind} at ${peer.name}`)
    const end = faults[kind]!(peer)
    await world.pause(random.below(4_000))
    end()
  }
  await Promise.all(Array.from({ length: 2 + random.below(6) }, strike))
}

/** Staging starts on a dump. Either side may be of version 0.4, which does not check whom it links to. */
async function copy(site: Site): Promise<void> {
  const { world } = site
  const trusting = world.random.pick(['nobody', 'original', 'copy'])
  const isAccepted = trusting === 'original' || (trusting === 'copy' && world.bug === 'accepts-members')
  const staging = site.copy(isAccepted ? TRUSTED : 'staging')
  await world.pause(world.random.below(1_000))
  for (const { links } of [staging.start(), staging.start()])
    if (trusting === 'copy' || world.bug === 'dials-members') links.memberNeededAt = () => undefined
  await world.pause(world.scaled(1_000))
  // The branches of a replica that is gone go to any other.
  if (site.peers.size > 1) {
    world.random.pick([...site.peers]).kill()
    site.start()
  }
  await Promise.all([site.serves('beside a copy', 10_000), staging.serves('on a copy', 12_000)])
  for (const peer of staging.peers) peer.kill()
}

/** Laptops with the URL of production reach its store, and none of its peers. */
async function strays(site: Site): Promise<void> {
  const { world } = site
  // Counters stand still in a calm cluster.
  await world.pause(world.random.pick([0, 5_500]))
  const laptops = Array.from({ length: 1 + world.random.below(2) }, () => site.start())
  for (const laptop of laptops) site.peers.delete(laptop)
  const hide = (peer: Peer) => {
    separate(site, peer.machine.host, hostsOf(laptops))
    return peer
  }
  site.peers.forEach(hide)
  let mayLead = false
  const watch = () => {
    if (mayLead) return
    for (const { name, leads } of laptops) if (leads) throw new Breach(`the stray ${name} leads`)
    world.time.after(50, watch)
  }
  watch()
  await world.within(8_000, 'beside production', () =>
    laptops.flatMap(({ name, node }) => (node.linkTrouble ? [] : `the stray ${name} has not stepped aside`))
  )
  await site.serves('beside a stray')
  if (world.random.next() < 0.5) await rollingDeployment(site, () => hide(site.start()))
  else {
    // While production is down, nothing tells that it will be back.
    mayLead = true
    const old = [...site.peers]
    await Promise.all(old.map((peer) => peer.stop()))
    await world.pause(world.random.below(6_000))
    for (const _ of old) hide(site.start())
  }
  await world.pause(world.scaled(3_000))
  await site.serves('beside a stray', 10_000)
  mayLead = true
  await Promise.all(laptops.map((laptop) => laptop.stop()))
}

/** The apps fill their heaps, one after the other. Only the last peer keeps its replicas. */
async function crowded(site: Site): Promise<void> {
  for (const [i, peer] of [...site.peers].entries()) {
    peer.crowding = 'severe'
    const holds = () => (peer.node.health.fragments.length > 0 ? [`${peer.name} keeps its replicas`] : [])
    if (i < site.peers.size - 1) await site.world.within(4_000, 'without memory', holds)
    await site.serves('without memory')
  }
  if (site.peers.size > 1) {
    leaderOf(site).kill()
    await site.serves('without memory and the last holder', 8_000)
    site.start()
  }
  for (const peer of site.peers) peer.crowding = 'none'
}

export const EPISODES: Readonly<Record<string, (site: Site) => Promise<void>>> = {
  rollingDeployment,
  losses,
  crashLoop,
  freeze,
  cutOff,
  storm,
  copy,
  strays,
  crowded
}
