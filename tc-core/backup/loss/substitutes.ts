// Makes substitutes for the lost records of the cluster log and of the groups' log, so that all later ones still count.

import { randomBytes } from 'node:crypto'
import { Writer } from '../../base/bytes.ts'
import {
  type ClusterEffect,
  ClusterState,
  FragmentAdded,
  initialLayout,
  readClusterEffects,
  writeClusterEffects
} from '../../cluster/metadata/cluster-state.ts'
import { NO_MOVES } from '../../link/group-state.ts'
import type { LogAccess } from '../../replication/context.ts'
import { unlessDamaged } from '../../replication/damage.ts'
import { firstKeyOf } from '../../replication/gaps.ts'
import { decodeRecord, encodeRecord, type Record, RecordKind } from '../../replication/record.ts'
import { readAll } from '../../replication/slot.ts'
import type { Storage } from '../../storage/common/port.ts'
import type { StoreCalls } from '../store-calls.ts'
import { readState } from '../stored-state.ts'
import type { Writes } from './plan.ts'
import { type Remains, readRemains } from './remains.ts'

export interface MendedLog {
  /** All records by their keys. */
  readonly values: ReadonlyMap<string, Buffer>
  /** The keys whose records are missing or damaged. Those without a value lie behind the end of the log. */
  readonly lost: readonly string[]
}

/**
 * Replaces the lost records of the cluster log, if possible by their copies in a further store. Otherwise a record's
 * change is given up, except that every fragment with a log stays in the cluster.
 * @param lockParts used if the first record is lost
 */
export async function mendClusterLog(
  calls: StoreCalls,
  stores: readonly Storage[],
  remains: Remains,
  lockParts: number
): Promise<MendedLog> {
  const [meta, ...further] = stores.map((storage) => calls.access(storage, 'meta'))
  const state = new ClusterState()
  const later: ClusterEffect[] = []
  for (const { payload } of remains.records) readClusterEffects(payload, (effect) => later.push(effect))
  const added = later.flatMap((effect) => (effect.type === FragmentAdded.code ? effect.fragment : []))
  const used = await countLogs(calls, stores[0]!)
  for (const effect of later) state.apply(effect)
  return mend(meta!, remains, 1, async (index, _, isLast) => {
    for (const other of further) {
      const [bytes] = await readAll(other, [other.keys.copy(index)])
      const copy = bytes && unlessDamaged(() => decodeRecord(bytes, index, ''))
      if (copy) return copy
    }
    const effects =
      index === 1 ? await founding(calls, stores[0]!, Math.max(1, Math.min(used, ...added)), lockParts) : []
    const known = state.stores.known || used
    for (let fragment = known; isLast && fragment < used; fragment++)
      effects.push({ type: FragmentAdded.code, fragment })
    const w = new Writer(256)
    writeClusterEffects(w, effects)
    return substitute(index, w.written)
  })
}

/**
 * The effects that create a cluster with `count` fragments. If only fragment 0 is in use as a home, the others were
 * probably added later, and are added again. Founding the cluster with all of them would give rows other homes, which
 * would not know the locks that open transactions hold in fragment 0.
 */
async function founding(
  calls: StoreCalls,
  storage: Storage,
  count: number,
  lockParts: number
): Promise<ClusterEffect[]> {
  const homes = new Set<number>()
  for (let fragment = 0; fragment < count; fragment++) {
    const { locks, sessions } = (await readState(calls.access(storage, fragment), fragment)).state
    if (locks.count > 0) homes.add(fragment)
    for (const { branches } of sessions.values())
      for (const { home } of branches.flatMap((branch) => branch.homes)) homes.add(home)
  }
  const fragments = homes.size === 1 && homes.has(0) ? 1 : count
  const effects = initialLayout({ fragments, lockParts })
  for (let fragment = fragments; fragment < count; fragment++) effects.push({ type: FragmentAdded.code, fragment })
  return effects
}

/** Each record of the groups' log has the whole state, so the substitute for a lost one repeats its predecessor. */
export async function mendGroupLog(log: LogAccess): Promise<MendedLog> {
  const first = Buffer.from(JSON.stringify(NO_MOVES))
  return mend(log, await readRemains(log, 0), 0, async (index, before) => substitute(index, before?.payload ?? first))
}

/** The last substitute is written first, so that the log stays unreadable until it is whole. */
export function writesOf({ values, lost }: MendedLog): Writes {
  return lost.toReversed().map((key) => [key, values.get(key) ?? null])
}

/** @param least the minimum number of records in the log */
async function mend(
  { keys }: LogAccess,
  { records, damaged }: Remains,
  least: number,
  replace: (index: number, before: Record | undefined, isLast: boolean) => Promise<Record>
): Promise<MendedLog> {
  const byIndex = new Map(records.map((record) => [record.index, record]))
  let end = records.at(-1)?.index ?? least
  while (damaged.includes(end + 1)) end++
  const lost = Array.from({ length: end }, (_, i) => i + 1).filter((index) => !byIndex.has(index))
  for (const index of lost) byIndex.set(index, await replace(index, byIndex.get(index - 1), index === lost.at(-1)))
  return {
    values: new Map([...byIndex].map(([index, record]) => [keys.entry(index), encodeRecord(record)])),
    lost: [...lost, ...damaged.filter((index) => index > end)].map((index) => keys.entry(index))
  }
}

/** The writer is random, because that of the first record is the id of the store. */
function substitute(index: number, payload: Buffer): Record {
  const writer = randomBytes(8).readBigUInt64BE() >> 1n
  return { kind: RecordKind.Data, index, term: 0, writer, node: 'accept-loss', payload }
}

export async function countLogs(calls: StoreCalls, storage: Storage): Promise<number> {
  for (let fragment = 0; ; fragment++) {
    const log = calls.access(storage, fragment)
    if (!(await firstKeyOf(log, log.keys))) return fragment
  }
}
