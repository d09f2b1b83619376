// Deletes the chunks of all snapshots before the newest one, except its base, because no reader needs them. Most of
// these snapshots have a manifest. Others were left by a leader that died or was deposed before it could write one, and
// can never get one (the rule `chain-rises`).
// A base that the newest snapshot does not need is never needed again: a leader writes deltas only of its own last full
// snapshot.
import { invariant } from '../base/invariant.ts'
import type { LogContext } from './context.ts'
import { retryBelowSnapshot } from './known-snapshot.ts'
import { AT_ONCE, type Pace } from './pace.ts'
import { keeps } from './rules.ts'
import { Abandoned, readAll, retry } from './slot.ts'
import { intactManifest, readSwept, writeSwept } from './snapshots.ts'

/** If a chunk exists behind the expected last one, the range to delete is extended by this many chunks. */
const BATCH = 128
/**
 * Chunks that are deleted at once, and the pause after them (ms). An append that arrives meanwhile waits: 128 chunks
 * would take 40 ms.
 */
const DELETE_BATCH = 4
const DELETE_PAUSE_MS = 2
/**
 * Keys in one read of the search, and the pause after it (ms): the search is not urgent, and must not delay appends.
 */
const SEARCH_BATCH = 32
const SEARCH_PAUSE_MS = 20
/** Number of reads after which the progress of the search is saved. */
const SEARCH_NOTE = 500

/** Deletes the chunks of all older snapshots that this replica knows. */
export async function sweep(log: LogContext, pace: Pace = AT_ONCE): Promise<void> {
  const { position } = log
  const swept = await sweptUpTo(log)
  const { snapshot, base, bases, barriers } = position
  const isOver = (index: number) => index < snapshot && (index !== base || !keeps(log, 'base-stays'))
  const due = [...barriers.filter((index) => index >= swept), ...bases].filter(isOver)
  // Delete each snapshot twice, one snapshot interval apart: a process that was frozen while writing chunks may have
  // continued meanwhile.
  for (const [index, count] of position.deleted) await deleteChunks(log, index, count, pace)
  const deleted = new Map<number, number>()
  for (const index of new Set(due)) deleted.set(index, await deleteChunks(log, index, position.chunks, pace))
  position.deleted = deleted
  position.bases = position.bases.filter((index) => !deleted.has(index))
  position.barriers = position.barriers.filter((index) => index >= snapshot)
  if (swept >= position.from) await pace(() => saveProgress(log, snapshot))
}

/**
 * Searches for chunks among the records that this replica has not read: leaders of earlier versions left some behind,
 * and nothing tells where. This is done once for a store; a later leader continues where this one stops.
 */
export async function searchLeftovers(log: LogContext, pace: Pace = AT_ONCE): Promise<void> {
  const { from } = log.position
  if ((await sweptUpTo(log)) >= from) return
  let batch: number[] = []
  let looks = 0
  for await (const index of possibleLeftovers(log)) {
    batch.push(index)
    if (batch.length < SEARCH_BATCH) continue
    await search(log, batch, pace)
    batch = []
    if (++looks % SEARCH_NOTE === 0) await saveProgress(log, index + 1)
  }
  await search(log, batch, pace)
  await saveProgress(log, from)
}

/**
 * The records after which chunks may have been left: those with a manifest, and all records between two manifests of
 * different terms. Between two manifests of the same term, one leader led all the time and completed every snapshot, so
 * the search can skip years of records.
 */
async function* possibleLeftovers(log: LogContext): AsyncGenerator<number> {
  const { from } = log.position
  const swept = await sweptUpTo(log)
  let before = { index: 0, term: 0 }
  for (let k = 1; before.index < from; k += SEARCH_BATCH) {
    const places = Array.from({ length: SEARCH_BATCH }, (_, i) => k + i)
    const values = await readAll(
      log,
      places.map((place) => log.keys.manifest(place))
    )
    for (const [i, bytes] of values.entries()) {
      const next = intactManifest(places[i]!, bytes) ?? { index: from, term: Number.POSITIVE_INFINITY }
      const first = next.term === before.term ? next.index : before.index + 1
      for (let index = Math.max(first, swept); index <= next.index && index < from; index++) yield index
      if (next.index > before.index) before = next
    }
  }
}

async function search(log: LogContext, indexes: readonly number[], pace: Pace): Promise<void> {
  const names = indexes.map((index) => log.keys.chunk(index, 0))
  const found = await pace(() => readAll(log, names))
  for (const [i, index] of indexes.entries()) {
    // A base is left to `sweep`, which deletes it once the newest snapshot no longer needs it.
    if (found[i] && !log.position.bases.includes(index)) await deleteChunks(log, index, log.position.chunks, pace)
  }
  await log.sleep(SEARCH_PAUSE_MS)
  if (log.abandoned()) throw new Abandoned()
}

async function sweptUpTo(log: LogContext): Promise<number> {
  const { position } = log
  if (position.swept !== null) return position.swept
  const { index, bases } = await readSwept(log, log.keys)
  position.bases = [...new Set([...position.bases, ...bases])]
  return (position.swept = index)
}

async function saveProgress(log: LogContext, index: number): Promise<void> {
  log.position.swept = index
  await writeSwept(log, log.keys, { index, bases: log.position.bases })
}

/**
 * Deletes the chunks of one snapshot, the last one first: after an interruption, the first ones show that there are
 * more. There are `count` chunks, or more if one is found behind them. Returns the number of keys that were deleted.
 */
export async function deleteChunks(
  log: LogContext,
  index: number,
  count: number,
  pace: Pace = AT_ONCE
): Promise<number> {
  const { lane, keys, position } = log
  const isNeeded = index === position.snapshot || (index === position.base && index > 0 && keeps(log, 'base-stays'))
  invariant(!isNeeded || !keeps(log, 'chain-rises'), 'the chunks of the newest snapshot and of its base stay', index)
  let all = Math.max(1, count)
  while (await retry(log, () => lane.get(keys.chunk(index, all)))) all += BATCH
  for (let end = all; end > 0; end -= DELETE_BATCH) {
    const first = Math.max(0, end - DELETE_BATCH)
    const names = Array.from({ length: end - first }, (_, i) => keys.chunk(index, first + i))
    await pace(() => retryBelowSnapshot(log, (cover) => lane.delete(names, cover)))
    await log.sleep(DELETE_PAUSE_MS)
    if (log.abandoned()) throw new Abandoned()
  }
  return all
}
