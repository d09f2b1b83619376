// Failovers at moments that chance seldom hits. Each is a whole run.
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { type Kv, NORMAL } from '../kv.ts'
import { leaderOf, othersThan, separate } from './episodes.ts'
import { wholeOrHalted } from './failovers.ts'
import { RelayLog } from './relay-log.ts'
import type { Site } from './site.ts'

function nextCall(kv: Kv, matches: (...call: Parameters<Kv['onCall']>) => boolean): Promise<void> {
  return new Promise((hit) => (kv.onCall = (...call) => matches(...call) && hit()))
}

async function startPeers(site: Site, count: number): Promise<void> {
  while (site.peers.size < count) site.start()
  await site.serves('after the start')
  await site.settles('after the start')
}

/** The former primary has written an append. Its answer comes late, or it was a retry. */
async function appendInFlight(site: Site): Promise<void> {
  const { world, replication, kv } = site
  await startPeers(site, 1)
  const { store, machine } = leaderOf(site)
  const promote = replication.lag()
  await site.serves('before a failover')
  const isLate = world.random.next() < 0.5
  const repaired = async () => {
    while (site.repairedAt < 0) await machine.sleep(1)
  }
  let appends = 0
  store.beforeAnswer = async (key) => {
    if (!key.startsWith('{sim:0}:e:')) return
    if (++appends === 1) throw new StorageError('injected: unknown')
    if (appends !== 3) return
    promote()
    if (!isLate) return
    // The other connections break, so the process looks for a loss.
    kv.conditions = { ...NORMAL, lost: 1 }
    await machine.sleep(1_500)
    kv.conditions = NORMAL
    await repaired()
  }
  await repaired()
  for (const until = world.time.now + world.scaled(500); world.time.now < until; await world.pause(1))
    for (const key of replication.missing()) throw new Breach(`${key} is confirmed after a repair without it`)
  await site.serves('after a failover', 10_000)
}

/** The leader has opened a roll call for records that nobody else has, and dies. */
async function deathInRepair(site: Site): Promise<void> {
  const { world, replication, kv } = site
  await startPeers(site, 2)
  const leader = leaderOf(site)
  const { machine, node } = othersThan(leader, site)[0]!
  const heal = separate(site, leader.machine.host, [machine.host], false)
  const promote = replication.lag()
  void leader.order()
  await world.pause(world.scaled(100))
  site.mayHalt = true
  promote()
  const puttingBack = nextCall(kv, (_, kind) => kind === 'insert').then(() => true)
  if (!(await Promise.race([puttingBack, world.pause(world.scaled(3_000))]))) return
  const followed = node.health.fragments.filter(
    ({ fragment, role }) => role === 'follower' && leader.node.fragment(fragment)?.role === 'leader'
  )
  leader.kill()
  heal()
  await world.pause(world.scaled(3_000))
  for (const { fragment } of followed)
    if (node.fragment(fragment)?.role === 'leader') throw new Breach(`${machine.name} takes a lead during a roll call`)
  await wholeOrHalted(site)
}

/** The store loses the start of a peer, which dies. Only the lost records show that this peer has existed. */
async function lostNewcomer(site: Site): Promise<void> {
  const { world, replication } = site
  await startPeers(site, 1)
  const promote = replication.lag()
  await startPeers(site, 2)
  const newcomer = site.everStarted[1]!
  site.mayHalt = true
  newcomer.kill()
  promote()
  await world.pause(world.scaled(5_000))
  if (site.repairedAt > 0) throw new Breach(`a repair has ended without an answer of ${newcomer.name}`)
  await wholeOrHalted(site)
}

/** The new primary has received all writes, and applies them while it already takes ours. */
async function lateReplay(site: Site): Promise<void> {
  const { world, replication, kv } = site
  await startPeers(site, world.random.pick([1, 2, 3]))
  const promote = replication.lag()
  const log = new RelayLog(kv.values)
  await site.serves('before a failover')
  await world.pause(world.scaled(2_000))
  // The connections break with the former primary.
  kv.conditions = { ...NORMAL, lost: 1 }
  await world.pause(world.scaled(3_000))
  log.close()
  promote()
  kv.conditions = NORMAL
  kv.replication = world.random.pick(['running', 'unknown'] as const)
  await world.pause(kv.replication === 'running' ? world.random.pick([0, 20_000]) : 1_000)
  while (log.applyNext()) await world.pause(50)
  await site.serves('after a failover', 15_000)
  for (const key of replication.missing()) throw new Breach(`${key} stays lost`)
}

/** A new peer has read the manifest of a snapshot that the replica lacks. */
async function snapshotBeingRead(site: Site): Promise<void> {
  const { world, replication, kv } = site
  world.snapshotRecords = 15
  await startPeers(site, 1)
  const promote = replication.lag()
  await nextCall(kv, (_, kind, key) => kind === 'delete' && key.includes(':e:'))
  const { machine } = site.start()
  await nextCall(kv, (from, kind, key) => from === machine && kind === 'getMany' && key.includes(':c:'))
  promote()
  await site.serves('after a failover', 10_000)
}

/** No call fails before a snapshot covers the lost records, because the next append is answered late. */
async function snapshotBeingWritten(site: Site): Promise<void> {
  const { world, replication, kv } = site
  world.snapshotRecords = 15
  await startPeers(site, 1)
  const { store, machine } = leaderOf(site)
  await nextCall(kv, (_, kind, key) => kind === 'delete' && key.startsWith('{sim:0}:e:'))
  const promote = replication.lag()
  await nextCall(kv, (_, kind, key) => kind === 'set' && key.startsWith('{sim:0}:c:'))
  promote()
  const late = machine.sleep(world.scaled(300))
  store.beforeAnswer = async (key) => (key.includes(':e:') ? late : undefined)
  await site.serves('after a failover', 10_000)
  await world.within(5_000, 'after a failover', () =>
    [...replication.xids].flatMap((xid) => (site.named.has(xid) ? [] : `nobody names ${xid}`))
  )
}

export const BAD_MOMENTS = {
  appendInFlight,
  deathInRepair,
  lostNewcomer,
  lateReplay,
  snapshotBeingRead,
  snapshotBeingWritten
}
