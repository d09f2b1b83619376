// Finds out what halted stores are known to lack, and lets processes use them again. If the first store is older than the others, its cluster log is
// completed from their copies, so that their fragments and the homes of their locks are found again.

import { SeataError } from '../base/errors.ts'
import type { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import { EventNoted } from '../cluster/metadata/cluster-state.ts'
import type { HaltReport } from '../cluster/metadata/halt.ts'
import { MoveEnded } from '../cluster/metadata/table-placement.ts'
import { findStores } from '../cluster/stores/identity.ts'
import { readSeen } from '../cluster/stores/witness.ts'
import { AUTOMATION_PROTOCOL } from '../link/protocol.ts'
import { readAll, retry, writeSlot } from '../replication/slot.ts'
import { chunked, type Storage } from '../storage/common/port.ts'
import { MemoryData, openMemory } from '../storage/memory.ts'
import type { BackupOptions } from './backup.ts'
import { type Harmed, harmedIn } from './harmed.ts'
import { removeLateClusterRecords, removeLateRecords } from './late-records.ts'
import { findOpenCall } from './open-call.ts'
import { type Access, StoreCalls } from './store-calls.ts'
import { readState } from './stored-state.ts'

const BATCH = 30

export interface Gap {
  readonly fragment: number
  /** The last record in the store, and the last one that is known to have been there. */
  readonly has: number
  readonly had: number
  /** Transactions that were open, and that the store does not know. */
  readonly xids: readonly string[]
  /** Up to this record, nobody remembers what the lost ones contained. */
  readonly forgotten: number
}

export interface Loss {
  readonly reports: readonly (HaltReport & { readonly url: string })[]
  readonly gaps: readonly Gap[]
  readonly harmed: readonly Harmed[]
  /** Records of the cluster log that a further store still has. */
  readonly recovered: number
  /** Further stores that the nodes had, and that the cluster log does not name. Their fragments are given up. */
  readonly forgottenStores: number
  /** Nothing is left, so a new cluster will begin. */
  readonly isEmpty: boolean
  /** No process has halted, but a repair waits for answers. */
  readonly isRepairing: boolean
  /** The missing writes may still arrive. This is no reason to refuse: a hosted database may never stop replicating. */
  readonly isReplicating: boolean
}

export interface AcceptOptions extends Pick<BackupOptions, 'cluster' | 'first' | 'further' | 'clock'> {
  readonly by: string
  /** Nothing is written before this resolves. */
  agree(loss: Loss): Promise<void>
}

/** Resolves with false if no loss is recorded. Rejects with SEATA_ACCEPT_FAILED, or because a store is missing or damaged. */
export function acceptLoss(options: AcceptOptions): Promise<boolean> {
  const { cluster, first, further, clock, agree } = options
  const calls = new StoreCalls(cluster, clock)
  return calls.run('SEATA_ACCEPT_FAILED', async () => {
    const log = calls.clusterLog(first, 'accept-loss')
    await log.readToEnd()
    const { whole, missing } = await completeLog(log, options, calls)
    const stores = await findStores(whole, first, await further(whole.state.stores), calls.identityOf)
    const reportsOf = async (storage: Storage) =>
      (await calls.identityOf(storage)).reports.map((report) => ({ ...report, url: storage.url }))
    const readReports = async () => {
      const halts = (await Promise.all(stores.map(reportsOf))).flat()
      const call = halts.length > 0 ? null : await findOpenCall(calls.access(first, 'meta'), whole.fullId)
      return { call, reports: call ? [{ ...call.report, url: first.url }] : halts }
    }
    const { call, reports } = await readReports()
    if (reports.length === 0) return false
    const { gaps, harmed, fence } = await findGaps(whole, stores, reports, calls)
    const own = reports.filter(({ id }) => whole.version === 0 || id === whole.fullId)
    const forgottenStores = Math.max(0, ...own.map((report) => (report.stores ?? 0) - stores.length))
    const replicationOf = (storage: Storage) =>
      retry(calls.access(storage, 'meta'), async () => storage.primary?.replication())
    await agree({
      reports,
      gaps,
      harmed,
      forgottenStores,
      recovered: missing.length,
      isEmpty: whole.version === 0,
      isRepairing: call !== null,
      isReplicating: (await Promise.all(stores.map(replicationOf))).includes('running')
    })
    // The question may have been open for long. Further nodes may have reported the same loss meanwhile.
    const present = new Set((await readReports()).reports.map(nameOf))
    if (!reports.some((report) => present.has(nameOf(report))))
      throw new SeataError('SEATA_ACCEPT_FAILED', ['this loss is no longer the recorded one: repeat the command'])

    for (const { fragment, has, had } of own.length > 0 ? gaps : [])
      await removeLateRecords(calls.access(stores[whole.state.stores.of(fragment)]!, fragment), fragment, has, had)
    const metas = stores.map((storage) => calls.access(storage, 'meta'))
    if (own.length > 0) await removeLateClusterRecords(metas[0]!, log)
    // The first one goes last. A part of the log might lack the generation, by which a repeated command recognizes the further stores.
    for (const [key, bytes] of missing.toReversed())
      if ((await writeSlot(metas[0]!, key, bytes)).kind !== 'written')
        throw new SeataError('SEATA_ACCEPT_FAILED', ['the cluster log has changed meanwhile: repeat the command'])
    await log.change(({ layout, protocol }) => {
      // The end of a move that does not exist only raises the version of the layout, past the fences of lost moves.
      const ends = Array.from({ length: fence - layout.version }, () => ({ type: MoveEnded.code, version: 0 }) as const)
      const event = {
        at: clock.now(),
        by: options.by,
        event: 'store',
        subject: reports[0]!.url,
        text: `a loss was accepted: ${reports[0]!.evidence}`
      }
      return protocol < AUTOMATION_PROTOCOL ? [] : [...ends, { type: EventNoted.code, ...event }]
    })
    if (call) {
      await call.end()
      return true
    }
    // The halt notes go last, so that an interrupted command can be repeated.
    for (const note of ['seen', 'rollCall', 'halt'] as const)
      for (const meta of metas) await retry(meta, () => meta.lane.delete([meta.keys[note]]))
    return true
  })
}

const nameOf = ({ node, at }: HaltReport) => `${node} ${at}`

/** The cluster log with the records that only a further store has, and these by their keys. */
async function completeLog(log: ClusterLog, { first, further }: AcceptOptions, calls: StoreCalls) {
  const meta = calls.access(first, 'meta')
  const id = log.fullId || (await calls.identityOf(first)).reports[0]?.id
  const [last] = await readAll(meta, [meta.keys.entry(log.version)])
  let longest: Buffer[] = []
  for (const storage of await further(log.state.stores)) {
    if ((await calls.identityOf(storage)).owner !== id) continue
    const copy = await readCopy(calls.access(storage, 'meta'))
    // The log may have gone another way since.
    if (copy.length > longest.length && (!last || copy[log.version - 1]?.equals(last))) longest = copy
  }
  if (longest.length <= log.version) return { whole: log, missing: [] }
  const data = new MemoryData()
  for (const [i, bytes] of longest.entries()) data.values.set(meta.keys.entry(i + 1), bytes)
  const whole = calls.clusterLog(openMemory(data), 'accept-loss')
  await whole.readOn()
  return { whole, missing: [...data.values].slice(log.version) }
}

const seenIn = (access: Access) => retry(access, () => readSeen(access.lane, access.keys))

async function readCopy(access: Access): Promise<Buffer[]> {
  const keys = Array.from({ length: (await seenIn(access)).copied }, (_, i) => access.keys.copy(i + 1))
  const records: (Buffer | null)[] = []
  for (const some of chunked(keys, BATCH)) records.push(...(await readAll(access, some)))
  return records.every((bytes) => bytes !== null) ? records : []
}

/** Also finds the newest layout that a fragment knows of. */
async function findGaps(
  log: ClusterLog,
  stores: readonly Storage[],
  reports: readonly HaltReport[],
  calls: StoreCalls
) {
  const layout = log.state.stores
  const seen = await Promise.all(stores.map((storage) => seenIn(calls.access(storage, 'meta'))))
  const known = Map.groupBy(
    reports.flatMap(({ fragments }) => fragments),
    ({ fragment }) => fragment
  )
  const last = Math.max(layout.known - 1, ...known.keys())
  const gaps: Gap[] = []
  const harmed: Harmed[][] = []
  let fence = 0
  for (let fragment = 0; fragment <= last; fragment++) {
    const { state, index: has } = await readState(calls.access(stores[layout.of(fragment)]!, fragment), fragment)
    const told = known.get(fragment) ?? []
    const had = Math.max(...told.map(({ index }) => index), ...seen.map(({ ends }) => ends[fragment] ?? 0))
    const xids = [...new Set(told.flatMap(({ xids }) => xids))].filter(
      (xid) => !state.sessions.get(xid) && !state.outcomes.get(xid)
    )
    const forgotten = Math.min(had, ...told.map(({ recentFrom = had + 1 }) => recentFrom - 1))
    harmed.push(harmedIn(state, told))
    if (had > has || xids.length > 0) gaps.push({ fragment, has, had, xids, forgotten })
    fence = Math.max(fence, state.fence)
  }
  return { gaps, harmed: harmed.flat(), fence }
}
