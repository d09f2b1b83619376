// Finds out what halted or damaged stores are known to lack, and lets processes use them again.

import { SeataError } from '../../base/errors.ts'
import type { ClusterLog } from '../../cluster/metadata/cluster-log.ts'
import { EventNoted } from '../../cluster/metadata/cluster-state.ts'
import { addReport, HALT_MS, type HaltReport, isAbout } from '../../cluster/metadata/halt.ts'
import { MoveEnded } from '../../cluster/metadata/table-placement.ts'
import { findStores } from '../../cluster/stores/identity.ts'
import { readSeen } from '../../cluster/stores/witness.ts'
import { AUTOMATION_PROTOCOL } from '../../link/protocol.ts'
import { retry } from '../../replication/slot.ts'
import type { Storage } from '../../storage/common/port.ts'
import type { BackupOptions } from '../backup.ts'
import { findOpenCall } from '../open-call.ts'
import { type Access, StoreCalls } from '../store-calls.ts'
import { type FragmentDamage, inspectFragment } from './damaged-fragment.ts'
import { type Harmed, harmedIn } from './harmed.ts'
import { ACCEPTOR, mayHaveLateRecords, removeLateRecords } from './late-records.ts'
import { mendGroupLog, writeSubstitutes } from './substitutes.ts'
import { type ClusterLogSources, wholeClusterLog } from './whole-cluster-log.ts'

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
  /** The id that the store will have, if damage may have changed it. */
  readonly newStoreId: string | null
  /** Nothing is left, so a new cluster will begin. */
  readonly isEmpty: boolean
  /** No process has halted, but a repair waits for answers. */
  readonly isRepairing: boolean
  /** The missing writes may still arrive. This is no reason to refuse: a hosted database may never stop replicating. */
  readonly isReplicating: boolean
}

export interface AcceptOptions extends ClusterLogSources, Pick<BackupOptions, 'cluster' | 'clock'> {
  /** What the store's engine has found of a loss. */
  readonly evidence?: string | undefined
  readonly by: string
  /** No data is changed before this resolves. */
  agree(loss: Loss): Promise<void>
}

/** Resolves with false if no loss is recorded or found. Rejects with SEATA_ACCEPT_FAILED, or because a store is missing. */
export function acceptLoss(options: AcceptOptions): Promise<boolean> {
  const { cluster, first, further, clock, agree } = options
  const calls = new StoreCalls(cluster, clock)
  return calls.run('SEATA_ACCEPT_FAILED', async () => {
    const log = calls.clusterLog(first, 'accept-loss')
    const { whole, recovered, lost, write } = await wholeClusterLog(log, options, calls)
    const stores = await findStores(whole, first, await further(whole.state.stores), calls.identityOf)
    const reportsOf = async (storage: Storage) =>
      (await calls.identityOf(storage)).reports.map((report) => ({ ...report, url: storage.url }))
    const readReports = async () => {
      const halts = (await Promise.all(stores.map(reportsOf))).flat()
      const call = halts.length > 0 ? null : await findOpenCall(calls.access(first, 'meta'), whole.fullId)
      return { call, reports: call ? [{ ...call.report, url: first.url }] : halts }
    }
    const { call, reports: recorded } = await readReports()
    const own = recorded.filter((report) => whole.version === 0 || isAbout(report, whole.fullId))
    const isHalted = mayHaveLateRecords(own)
    const { gaps, harmed, fence, damages } = await findGaps(whole, stores, recorded, calls, isHalted)
    const groupLog = calls.access(first, 'groups')
    const groups = await mendGroupLog(groupLog)
    const reportOf = (evidence: string, { url } = first) =>
      ({ kind: 'lost', id: whole.fullId, node: ACCEPTOR, at: clock.now(), evidence, fragments: [], url }) as const
    const found = [
      ...[options.evidence ?? [], lostRecords(lost), lostRecords(groups.lost)].flat().map((text) => reportOf(text)),
      ...damages.map(({ evidence, known }) => reportOf(evidence, stores[whole.state.stores.of(known.fragment)]))
    ]
    const reports = [...recorded, ...found]
    if (reports.length === 0) return false
    await Promise.all(damages.map((damage) => damage.refuseIfLed()))
    const forgottenStores = Math.max(0, ...own.map((report) => (report.stores ?? 0) - stores.length))
    const replicationOf = (storage: Storage) =>
      retry(calls.access(storage, 'meta'), async () => storage.profile.primary?.replication())
    await agree({
      reports,
      gaps,
      harmed,
      forgottenStores,
      recovered,
      newStoreId: lost.length > 0 && whole.fullId !== log.fullId ? whole.fullId : null,
      isEmpty: whole.version === 0,
      isRepairing: call !== null,
      isReplicating: (await Promise.all(stores.map(replicationOf))).includes('running')
    })
    // The question may have been open for long. Further nodes may have reported the same loss meanwhile.
    const present = new Set((await readReports()).reports.map(nameOf))
    if (recorded.length > 0 && !recorded.some((report) => present.has(nameOf(report))))
      throw new SeataError('SEATA_ACCEPT_FAILED', ['this loss is no longer the recorded one: repeat the command'])

    const metas = stores.map((storage) => calls.access(storage, 'meta'))
    if (found[0]) {
      // Processes that wait for a repair would otherwise serve at once, before the operator has kept the services out.
      await retry(metas[0]!, () => addReport(metas[0]!.lane, cluster, found[0]!))
      await clock.sleep(HALT_MS)
    }
    const shortened = gaps.filter(
      ({ fragment }) => isHalted && !damages.some(({ known }) => known.fragment === fragment)
    )
    for (const { fragment, has, had } of shortened)
      await removeLateRecords(calls.access(stores[whole.state.stores.of(fragment)]!, fragment), fragment, has, had)
    await write(isHalted)
    await writeSubstitutes(groupLog, groups)
    for (const damage of damages) await damage.accept()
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
    if (call && found.length === 0) {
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

function lostRecords([first, ...more]: readonly string[]): string[] {
  return first
    ? [`${first}${more.length > 0 ? ` and ${more.length} later records are` : ' is'} missing or damaged`]
    : []
}

const seenIn = (access: Access) => retry(access, () => readSeen(access.lane, access.keys))

/** Also finds the newest layout that a fragment knows of. */
async function findGaps(
  log: ClusterLog,
  stores: readonly Storage[],
  reports: readonly HaltReport[],
  calls: StoreCalls,
  isHalted: boolean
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
  const damages: FragmentDamage[] = []
  let fence = 0
  for (let fragment = 0; fragment <= last; fragment++) {
    const { stored, damage } = await inspectFragment(
      calls.access(stores[layout.of(fragment)]!, fragment),
      fragment,
      isHalted
    )
    const { state, index: has } = stored
    if (damage) damages.push(damage)
    const told = [known.get(fragment) ?? [], damage?.known ?? []].flat()
    const had = Math.max(...told.map(({ index }) => index), ...seen.map(({ ends }) => ends[fragment] ?? 0))
    const xids = [...new Set(told.flatMap(({ xids }) => xids))].filter(
      (xid) => !state.sessions.get(xid) && !state.outcomes.get(xid)
    )
    const forgotten = Math.min(had, ...told.map(({ recentFrom = had + 1 }) => recentFrom - 1))
    harmed.push(harmedIn(state, told))
    if (had > has || xids.length > 0) gaps.push({ fragment, has, had, xids, forgotten })
    fence = Math.max(fence, state.fence)
  }
  return { gaps, harmed: harmed.flat(), fence, damages }
}
