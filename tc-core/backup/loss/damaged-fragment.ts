// Gives up the damaged part of a fragment's log. Records behind a gap cannot be applied, because they build on the lost
// ones. So the state before the damage becomes a snapshot that covers them, and their outcomes go to the operator.

import { SeataError } from '../../base/errors.ts'
import { type KnownFragment, packTransactions } from '../../cluster/metadata/halt.ts'
import { Snapshot } from '../../core/snapshot/snapshot.ts'
import { saveSnapshot } from '../../replication/barrier.ts'
import type { LogAccess, Machine } from '../../replication/context.ts'
import { evidenceOf, unlessDamaged } from '../../replication/damage.ts'
import { findLastAcrossGaps } from '../../replication/last-key.ts'
import { probe } from '../../replication/liveness-probe.ts'
import { decodeRecord, encodeRecord, type Record, RecordKind } from '../../replication/record.ts'
import { readAll, retry, writeSlot } from '../../replication/slot.ts'
import { encodeHint, intactManifest, readHint, readSwept } from '../../replication/snapshots.ts'
import { readState, type StoredState, toolLog } from '../stored-state.ts'
import { transactionsIn } from './known-transactions.ts'
import { readRemains } from './remains.ts'

/** After a loss of the newest writes, so many records may still have been on their way: see late-records.ts. */
const LATE_RECORDS = 2
/** A leader answers a probe within this time (ms). */
const PROBE_MS = 3_000

export interface FragmentDamage {
  readonly evidence: string
  /** What the records behind the damage tell. */
  readonly known: KnownFragment
  /** Rejects with SEATA_ACCEPT_FAILED if a process leads the fragment, and so still has all its data. */
  refuseIfLed(): Promise<void>
  accept(): Promise<void>
}

/** @param isHalted processes have reported that the store lost its newest writes */
export async function inspectFragment(
  log: LogAccess,
  fragment: number,
  isHalted: boolean
): Promise<{ stored: StoredState; damage?: FragmentDamage }> {
  const whole = await readState(log, fragment)
  if (!whole.damage) return { stored: whole }
  const beforeGap = await readState(log, fragment, true)
  const stored = whole.index > beforeGap.index ? whole : beforeGap
  const { keys } = log
  const last = await findLastAcrossGaps(log, (k) => keys.manifest(k), 0)
  const manifest = last && intactManifest(last.n, last.bytes)
  const hinted = await hintedSnapshots(log)
  const snapshots = [manifest?.index ?? 0, ...hinted]
  const { records, damaged } = await readRemains(log, stored.index, snapshots)
  if (isHalted && !stored.damage && records.length + damaged.length <= LATE_RECORDS) return { stored }

  let end = Math.max(stored.index + 1, records.at(-1)?.index ?? 0, ...snapshots)
  while (damaged.includes(end + 1)) end++
  let unreadable = end
  for (const { index } of records.toReversed()) if (index === unreadable) unreadable--
  const term = records.reduce(
    (highest, { term }) => Math.max(highest, term),
    Math.max(stored.term, manifest?.term ?? 0)
  )
  const recent = packTransactions(
    transactionsIn([...(await skippedLast(log, stored)), ...records]),
    unreadable + 1,
    Number.POSITIVE_INFINITY
  )
  const damage: FragmentDamage = {
    evidence: evidenceOf(whole.damage),
    known: { fragment, index: end, xids: [], ...recent },
    refuseIfLed: () => refuseIfLed(log, fragment),
    async accept() {
      const strays = damaged.filter((index) => index > end).map((index) => keys.entry(index))
      await retry(log, () => log.lane.delete(strays))
      await replaceLog(log, {
        ...stored,
        index: end + 1,
        term: term + 1,
        manifest: Math.max(stored.manifest, last?.n ?? 0)
      })
    }
  }
  return { stored, damage }
}

/** If an earlier version has claimed the lead in a gap, the last record that was read was skipped, although it counts. */
async function skippedLast(log: LogAccess, { index, term }: StoredState): Promise<Record[]> {
  const [bytes] = await readAll(log, [log.keys.entry(index)])
  const record = bytes && unlessDamaged(() => decodeRecord(bytes, index, ''))
  return record && record.term < term ? [record] : []
}

/** The hints have no checksum, so they count only if something is where they point. */
async function hintedSnapshots(log: LogAccess): Promise<number[]> {
  const { keys } = log
  const found: number[] = []
  for (const index of [(await readHint(log, keys)).trimmed, (await readSwept(log, keys)).index])
    if ((await readAll(log, [keys.entry(index + 1), keys.chunk(index, 0)])).some(Boolean)) found.push(index)
  return found
}

async function refuseIfLed(log: LogAccess, fragment: number): Promise<void> {
  const ask = () => retry(log, () => probe(log.lane, log.keys.alive))
  const question = await ask()
  await log.sleep(PROBE_MS)
  if ((await ask()) !== question) throw stillLed(fragment)
}

function stillLed(fragment: number): SeataError {
  const why = `a running process leads fragment ${fragment}, and has all its data. Keep it running, and let it repair the store`
  return new SeataError('SEATA_ACCEPT_FAILED', [`${why}: see docs/guides/operate/damage.md`])
}

/** Writes a lead record, which deposes a leader that was only paused, and the state as the snapshot after it. */
async function replaceLog(access: LogAccess, { state, index, term, manifest }: StoredState): Promise<void> {
  const { keys, lane } = access
  const lead = encodeRecord({ kind: RecordKind.Lead, index, term, writer: 0n, node: '', payload: Buffer.alloc(0) })
  if ((await writeSlot(access, keys.entry(index), lead)).kind !== 'written') throw stillLed(state.fragment)
  // Nothing is read into its machine.
  const log = toolLog(access, {} as Machine)
  Object.assign(log.position, { index, manifest })
  const { trimmed } = await readHint(log, keys)
  await saveSnapshot(log, index, term, new Snapshot(state))
  const hint = encodeHint({ k: log.position.manifest, trimmed: trimmed < index ? trimmed : 0 })
  await retry(log, () => lane.set(keys.hint, hint))
}
