// Records and manifests that were on their way when a store lost data, and now lie beyond the end of their log. Their
// writer removes them only if it gets the time. If they stayed, the log would grow toward them, and take them for its
// own. Late chunks are harmless, because a snapshot overwrites them.

import type { ClusterLog } from '../../cluster/metadata/cluster-log.ts'
import type { HaltReport } from '../../cluster/metadata/halt.ts'
import type { LogAccess } from '../../replication/context.ts'
import { damageIn } from '../../replication/damage.ts'
import { retry } from '../../replication/slot.ts'
import { readStateBeforeGap } from '../stored-state.ts'
import type { KeptFragment } from './kept-fragment.ts'
import { readRange, remainsOf } from './remains.ts'

/**
 * Keys that are searched on each side of the former end. The process that reported this end may have been behind the
 * leader.
 */
const REACH = 1_000

/**
 * Adds the late records. Without ordered keys, the search for gaps misses single ones.
 * @param around the former end of the log; null if no process has seen the store lose its newest writes
 */
export async function withLateRecords(
  log: LogAccess,
  kept: KeptFragment,
  around: number | null
): Promise<KeptFragment> {
  if (around === null) return kept
  const values = new Map<number, Buffer>()
  // The new log begins behind the last record that is found, so the search goes on from there.
  for (let first = Math.max(kept.stored.index + 1, around - REACH), end = around; first <= end + REACH;) {
    const found = await readRange(log, (n) => log.keys.entry(n), first, end + REACH)
    for (const [n, bytes] of found) values.set(n, bytes)
    first = end + REACH + 1
    end = Math.max(end, ...found.keys())
  }
  const late = remainsOf(values)
  const byIndex = new Map([...kept.records, ...late.records].map((record) => [record.index, record]))
  return {
    ...kept,
    records: [...byIndex.values()].sort((a, b) => a.index - b.index),
    damaged: [...new Set([...kept.damaged, ...late.damaged])],
    term: Math.max(kept.term, ...late.records.map(({ term }) => term))
  }
}

export async function removeLateManifests(log: LogAccess, fragment: number, has: number): Promise<void> {
  const { manifest } = await readStateBeforeGap(log, fragment)
  const late = await existing(log, (k) => log.keys.manifest(k), manifest + 1, manifest + REACH)
  if (late.length === 0) return
  const now = await readStateBeforeGap(log, fragment)
  if (now.index === has && now.manifest === manifest) await retry(log, () => log.lane.delete(late))
}

/** @param version the last record of the cluster log */
export async function removeLateClusterRecords(meta: LogAccess, log: ClusterLog, version: number): Promise<void> {
  const late = await existing(meta, (n) => meta.keys.entry(n), version + 1, version + REACH)
  await damageIn(log.readToEnd())
  if (late.length > 0 && log.version === version) await retry(meta, () => meta.lane.delete(late))
}

async function existing(log: LogAccess, key: (n: number) => string, first: number, last: number): Promise<string[]> {
  return Array.from((await readRange(log, key, first, last)).keys(), key)
}

/** The node in the reports of damage that `accept-loss` finds itself. */
export const ACCEPTOR = 'accept-loss'

/**
 * Whether processes have seen the store lose its newest writes. A report does not count if it only repeats that of an
 * interrupted `accept-loss`.
 */
export function mayHaveLateRecords(reports: readonly HaltReport[]): boolean {
  const found = reports.flatMap(({ node, evidence }) => (node === ACCEPTOR ? evidence : []))
  return reports.some(({ kind, evidence }) => kind === 'lost' && !found.includes(evidence))
}
