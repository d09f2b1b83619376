// Episodes in which the store loses its newest writes. If all peers survive, they must go on with a whole history.
// Otherwise they may halt, or wait until an operator stops them, which ends the run.

import { type Call, callIn } from '../../../tc-core/cluster/metadata/stored-call.ts'
import { JOURNAL_MS } from '../../../tc-core/replication/journal.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { KV_HOST, NORMAL } from '../kv.ts'
import { hostsOf, leaderOf, othersThan, separate, storm } from './episodes.ts'
import { NODES } from './generations.ts'
import type { Peer } from './peer.ts'
import type { Site } from './site.ts'

async function outage({ world, kv }: Site, promote: () => void): Promise<void> {
  if (world.aim === 'trim-covered') {
    await new Promise<void>((hit) => (kv.onCall = (_, kind, key) => kind === 'delete' && key.includes(':e:') && hit()))
    return promote()
  }
  // Behind a proxy, no call need fail.
  const ms = world.random.pick([0, 300, 1_500, 4_000])
  kv.conditions = { ...NORMAL, silent: ms > 0 }
  await world.pause(ms)
  promote()
  kv.conditions = NORMAL
}

/** Cuts the tail again at some write of the repair. Returns the function that calls this off. */
function duringRepair({ world, kv, replication }: Site, deeper: () => void): () => void {
  let promote = deeper
  let writes = 1 + world.random.below(6)
  kv.onCall = (_machine, kind, key) => {
    if (kind !== 'insert' && !(kind === 'set' && /roll-call|answer/.test(key))) return
    if (--writes === 0) promote()
    else if (writes > 0 && world.random.next() < 0.2) promote = replication.lag()
  }
  return () => (kv.onCall = () => {})
}

/** Loses the report of a repair, just before its end is written. */
function beforeEnd({ kv, replication }: Site): () => void {
  let promote: (() => void) | undefined
  const callOff = () => (kv.onCall = () => {})
  kv.onCall = (_machine, kind, key) => {
    if (kind === 'set' && key.endsWith(':repaired')) promote ??= replication.lag()
    if (kind !== 'set' || !key.endsWith(':roll-call') || !promote) return
    promote()
    callOff()
  }
  return callOff
}

async function failover(site: Site): Promise<void> {
  const { world, replication } = site
  const { random } = world
  const deeper = replication.lag()
  await world.pause(random.below(1_000))
  const promote = replication.lag()
  // Its start is lost, and perhaps a lead that it was given.
  const added = random.next() < 0.35 ? [site.start()] : []
  await site.serves('before a failover', 8_000, added)
  await site.settles('before a failover')
  await world.pause(world.scaled(random.below(2_500)))
  await outage(site, promote)
  const cutAgain = world.aim === 'report-returns' ? beforeEnd : duringRepair
  const callOff = random.next() < 0.4 ? cutAgain(site, deeper) : null
  const old = [...site.peers]
  if (random.next() < 0.4) added.push(site.start())
  await site.serves('after a failover', 10_000, old)
  callOff?.()
  await world.within(5_000, 'after a failover', () => [
    ...replication.missing().map((key) => `${key} stays lost`),
    ...[...replication.xids].flatMap((xid) => (site.named.has(xid) ? [] : `nobody names ${xid}`)),
    ...old.flatMap(({ name, node }) =>
      replication.xids.size === 0 || node.health.stores[0]!.repaired ? [] : `${name} raises no alert`
    )
  ])
  await site.serves('after a failover', 10_000)
  if (world.aim === 'trims-again')
    await world.within(5_000, 'after a repair', () => replication.leftovers.map((key) => `${key} is never trimmed`))
  if (replication.isForked) await world.end()
  for (const peer of added) await peer.stop()
}

/** A new peer finds the new primary long before the others, whose connections and names still lead to the former one. */
async function lateSurvivors(site: Site): Promise<void> {
  const { world, replication } = site
  const { random } = world
  const promote = replication.lag()
  const added = random.next() < 0.35 ? [site.start()] : []
  await site.serves('before a failover', 8_000)
  await site.settles('before a failover')
  const heals = hostsOf(site.peers).map((host) => separate(site, host, [KV_HOST], false))
  const isLossy = random.next() < 0.8
  if (isLossy) promote()
  // Otherwise their heartbeats would keep arriving, and only luck would let the new peer replace them.
  else site.kv.appliesTimedOut = false
  const early = site.start()
  // The others may also have lost their access for good, as after a change of the password.
  if (isLossy) await world.pause(world.scaled(random.pick([2_000, 7_000, 16_000])))
  else await site.serves('beside peers without a store', 10_000, [early])
  if (isLossy && early.leads) throw new Breach(`${early.name} leads a shortened log`)
  site.kv.appliesTimedOut = true
  for (const heal of heals) heal()
  await site.serves('after a failover', 10_000)
  await world.within(5_000, 'after a failover', () => replication.missing().map((key) => `${key} stays lost`))
  if (replication.isForked) await world.end()
  for (const peer of [early, ...added]) await peer.stop()
}

/** One survivor finds the new primary minutes after the others, and may have no link to them either. */
async function lateSurvivor(site: Site): Promise<void> {
  const { world, replication } = site
  const { random } = world
  while (site.peers.size < 2) site.start()
  await site.serves('before a failover', 8_000)
  await site.settles('before a failover')
  const promote = replication.lag()
  await site.serves('before a failover', 8_000)
  await world.pause(world.scaled(1_500))
  const late = random.pick([...site.peers])
  const others = random.next() < 0.5 ? hostsOf(othersThan(late, site)) : []
  const heal = separate(site, late.machine.host, [KV_HOST, ...others], false)
  await outage(site, promote)
  await world.pause(random.pick([40_000, 70_000, 180_000]))
  // For a moment, an injected error of the store can take the place of that text.
  await world.within(1_000, 'during a roll call', () =>
    othersThan(late, site).some(({ node }) => node.health.stores[0]!.trouble?.includes(late.node.health.name))
      ? []
      : [`nobody says that ${late.name} is missing`]
  )
  heal()
  await site.serves('after a failover', 10_000)
  await world.within(5_000, 'after a failover', () => replication.missing().map((key) => `${key} stays lost`))
  if (replication.isForked) await world.end()
}

function openCall({ kv }: Site): Call | null {
  const call = callIn(kv.values.get('{sim:meta}:roll-call'), new Keys('sim', 'meta'))
  return call?.isOver ? null : call
}

/** What an operator does if a repair waits for a process that has ended. */
async function giveUpRepair(site: Site): Promise<void> {
  const { world, kv } = site
  const isCalled = ({ node }: Peer) => openCall(site)?.names.includes(node.health.name)
  const isStuck = () => site.halted.size === 0 && site.everStarted.some((peer) => isCalled(peer) && !peer.machine.alive)
  for (const until = world.time.now + world.scaled(12_000); world.time.now < until; await world.pause(200))
    if (!isStuck()) return
  const survivor = [...site.peers].find(isCalled)
  if (!survivor) return world.end('halts')
  await survivor.stop()
  if (!kv.values.has('{sim:meta}:halt')) throw new Breach(`${survivor.name} leaves no report`)
}

/** Nobody can notice the loss of records that only dead processes knew, unless a repair has been begun. */
export async function wholeOrHalted(site: Site): Promise<void> {
  const { world, replication, kv } = site
  await world.pause(world.scaled(2_000))
  let operator: Promise<void> | null = null
  await world.within(40_000, 'without a halt', () => {
    operator ??= giveUpRepair(site).finally(() => (operator = null))
    if (kv.values.has('{sim:meta}:halt'))
      return [...site.peers].flatMap(({ name }) => (site.halted.has(name) ? [] : `${name} goes on`))
    if (site.halted.size > 0 || openCall(site)) return ['the repair does not end']
    return replication.missing(({ machine }) => machine.alive).map((key) => `${key} stays lost`)
  })
  if (site.halted.size > 0) return world.end('halts')
  const [missing] = replication.missing()
  if (missing && site.repairedAt > replication.failedOverAt) throw new Breach(`a repair has ended without ${missing}`)
  if (missing || replication.isForked) return world.end()
  site.mayHalt = false
}

async function failoverInStorm(site: Site): Promise<void> {
  const { world, replication } = site
  site.mayHalt = true
  const faults = storm(site)
  await world.pause(world.random.below(3_000))
  const promote = replication.lag()
  await world.pause(world.random.below(3_000))
  promote()
  await faults
  await wholeOrHalted(site)
}

/** A zone with the primary and a leader is cut off, and goes on for a moment before it is lost. */
async function lostZone(site: Site): Promise<void> {
  const { world, replication } = site
  if (world.random.next() < 0.3 && !leaderOf(site).options.node) await failover(site)
  await site.serves('before a zone is lost')
  const promote = replication.lag()
  await world.pause(world.scaled(world.random.below(1_500)))
  site.mayHalt = true
  const peer = leaderOf(site)
  const heal = separate(site, peer.machine.host, hostsOf(othersThan(peer, site)), false)
  await world.pause(world.random.below(1_000))
  peer.kill()
  heal()
  await outage(site, promote)
  site.start(peer.options)
  await wholeOrHalted(site)
}

/** A new peer writes to the shortened logs while all who know better are frozen. */
async function forkedStore(site: Site): Promise<void> {
  const { world, replication } = site
  const promote = replication.lag()
  await site.serves('before a failover', 8_000, [site.start()])
  site.mayHalt = true
  const frozen = [...site.peers]
  for (const { machine } of frozen) machine.pause()
  promote()
  site.start()
  await world.pause(world.scaled(world.random.pick([2_000, 7_000])))
  for (const { machine } of frozen) machine.resume()
  await wholeOrHalted(site)
}

/** The node that replaces the lost one has its name, and none of its memory. */
export async function lostNode(site: Site): Promise<void> {
  for (const node of NODES) site.start(node)
  await site.serves('after the start')
  await site.settles('after the start')
  await lostZone(site)
}

export async function deliberateRestore(site: Site): Promise<void> {
  const { world, replication } = site
  const peer = site.start()
  await site.serves('after the start')
  const restore = replication.lag()
  await site.serves('after the dump')
  await site.rests()
  await world.pause(JOURNAL_MS + 5_000)
  site.mayHalt = true
  restore()
  void peer.order()
  await wholeOrHalted(site)
  throw new Breach('a restore is undone')
}

export const FAILOVERS = { failover, lateSurvivor, lateSurvivors, failoverInStorm, lostZone, forkedStore }
