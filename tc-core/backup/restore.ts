// Writes a backup to empty stores. The first record of the cluster log is written last. Until then a marker takes its
// place, so that no process starts on partial data, and only the same restore can continue after an interruption.
// The marker also has the time of the first attempt. So all attempts write the same generation, and a late write of an
// interrupted one changes nothing.

import { SeataError } from '../base/errors.ts'
import type { Clock } from '../base/runtime.ts'
import { type ClusterLog, RESTORING } from '../cluster/metadata/cluster-log.ts'
import { settingsOf } from '../cluster/metadata/cluster-settings.ts'
import {
  type ClusterEffect,
  type ClusterState,
  NodeLeft,
  Placed,
  SettingChanged
} from '../cluster/metadata/cluster-state.ts'
import { hasWorkers } from '../cluster/metadata/local-workers.ts'
import { FIRST_STORE, Restored, StoresMerged } from '../cluster/metadata/store-layout.ts'
import { type Packer, threadPoolPacker } from '../history/packer.ts'
import { readAll, retry, writeSlot } from '../replication/slot.ts'
import type { Storage } from '../storage/common/port.ts'
import { MemoryData, openMemory } from '../storage/memory.ts'
import { EMPTY_LOG, endAfter, type LogEnd, noteUnknownPeriod, putOnHold } from './after-backup.ts'
import { keyInStore, logOf, readBackup, type Summary, type Trailer } from './file.ts'
import { type Access, StoreCalls } from './store-calls.ts'
import { readState } from './stored-state.ts'

export interface RestoreOptions {
  readonly cluster: string
  readonly first: Storage
  /** The further stores: none, or as many as the backup had. */
  readonly further: readonly Storage[]
  readonly clock: Pick<Clock, 'now' | 'steady' | 'sleep'>
  /** Nothing ran after the backup, so the coordinator needs no hold, and its history lacks nothing. */
  readonly isPlannedMove?: boolean
  readonly packer?: Packer
  /** Called for each value, with the bytes of the file that were read. */
  progress(bytes: number): void
}

/** A file that was read once, and is intact. */
export interface CheckedBackup extends Trailer {
  readonly path: string
  /** The records of the cluster log by their keys in the file. */
  readonly clusterLog: ReadonlyMap<string, Buffer>
}

/** Writes in flight. Stores flush those that arrive together at once. */
const BATCH_VALUES = 512
const BATCH_BYTES = 2 * 1024 * 1024

/** Rejects with SEATA_BACKUP_DAMAGED. */
export async function checkBackup(path: string, progress: (bytes: number) => void = () => {}): Promise<CheckedBackup> {
  const clusterLog = new Map<string, Buffer>()
  const trailer = await readBackup(path, ({ key, value }, bytes) => {
    if (logOf(key) === 'meta') clusterLog.set(key, value)
    progress(bytes)
  })
  return { ...trailer, path, clusterLog }
}

/** Resolves with the full id of the new generation. Rejects with SEATA_RESTORE_FAILED. */
export function restore(backup: CheckedBackup, options: RestoreOptions): Promise<string> {
  const { cluster, first, further, progress, packer = threadPoolPacker } = options
  const calls = new StoreCalls(cluster, options.clock)
  return calls.run('SEATA_RESTORE_FAILED', async () => {
    checkCount(backup.summary, further.length + 1)
    const now = Math.floor(options.clock.now())
    const layout = (await newClusterLog(backup, options, calls, now)).log.state.stores
    const metas = [first, ...further].map((storage) => calls.access(storage, 'meta'))
    const fragments = Array.from({ length: layout.known }, (_, n) =>
      calls.access([first, ...further][layout.of(n)]!, n)
    )
    const groups = calls.access(first, 'groups')
    const meta = metas[0]!
    const head = meta.keys.entry(1)
    const marker = `${RESTORING} ${backup.checksum} ${metas.length} `
    // Each store has a marker of its own, because a repeated command may name other ones.
    const markers = metas.map((access) => ({ access, key: access === meta ? head : meta.keys.restoring }))
    const isMarked = async (access: Access, key: string) => isMarker((await readAll(access, [key]))[0], marker)
    // Only the first store's marker shows an unfinished restore. A restore that was killed at its very end leaves the
    // other markers behind, in stores that then go into use.
    const isRepeated = await isMarked(meta, head)
    for (const { access, key } of markers) {
      const logs = [access, groups, ...fragments].filter(({ storage }) => storage === access.storage)
      if (!isRepeated || !(await isMarked(access, key)))
        for (const log of logs) await checkEmpty(log, cluster, log === meta ? marker : null)
    }
    const mark = async ({ access, key }: (typeof markers)[number]) => {
      const outcome = await writeSlot(access, key, Buffer.from(marker + now))
      if (outcome.kind === 'written') return now
      if (outcome.kind !== 'taken' || !isMarker(outcome.bytes, marker)) throw notEmpty(access, cluster)
      return Number(outcome.bytes.toString().slice(marker.length))
    }
    const begunAt = await mark(markers[0]!)
    for (const other of markers.slice(1)) await mark(other)
    const { log, records } = await newClusterLog(backup, options, calls, begunAt)
    if (further.length > 0) await writeIdentities(metas, log)

    const batch = new Batch()
    const ends = new Map<Access, LogEnd>()
    const { checksum } = await readBackup(backup.path, async ({ part, key, value }, bytes) => {
      const name = logOf(key)
      const access = name === 'groups' ? groups : fragments[Number(name)]
      if (access && !backup.dropped.has(part)) {
        const stored = keyInStore(key, cluster)
        ends.set(access, endAfter(ends.get(access) ?? EMPTY_LOG, access.keys, stored, value))
        await batch.set(access, stored, value)
      }
      progress(bytes)
    })
    if (checksum !== backup.checksum) throw failed(`${backup.path} has changed meanwhile`)
    for (const [key, value] of records) if (key !== head) await batch.set(meta, key, value)
    await batch.write()
    if (!options.isPlannedMove) {
      const { at } = backup.summary
      const hold = async (access: Access) => {
        if (!(await putOnHold(access, ends.get(access) ?? EMPTY_LOG, at))) throw notEmpty(access, cluster)
      }
      // A fragment that was removed has no transactions, and no leader that could end its hold.
      await Promise.all(fragments.slice(0, log.state.total).map(hold))
      await noteUnknownPeriod(fragments[0]!, packer, {
        kind: 'restored',
        from: at,
        to: Math.max(at, layout.generation)
      })
    }
    // Nodes may have noted that the store was emptied.
    for (const access of metas)
      await retry(access, () => access.lane.delete([meta.keys.halt, meta.keys.seen, meta.keys.rollCall]))
    await retry(meta, () => meta.lane.set(head, records.get(head)!))
    for (const { access, key } of markers.slice(1)) await retry(access, () => access.lane.delete([key]))
    return log.fullId
  })
}

/** Whether a restored store is on hold. Even after a planned move it is, if the coordinator was on hold before. */
export function isOnHold({ cluster, first, clock }: Pick<RestoreOptions, 'cluster' | 'first' | 'clock'>) {
  const calls = new StoreCalls(cluster, clock)
  // The hold of fragment 0 is the last to end.
  return calls.run('SEATA_RESTORE_FAILED', async () => (await readState(calls.access(first, 0), 0)).state.hold.isOn)
}

const failed = (why: string) => new SeataError('SEATA_RESTORE_FAILED', [why])

function checkCount({ stores }: Summary, given: number): void {
  if (given === 1 || given === stores) return
  const fitting = stores === 1 ? 'one store' : `one store or ${stores}`
  throw failed(`this backup needs ${fitting}, but ${given} are given. A cluster can get further stores afterwards`)
}

/**
 * The cluster log of the backup, with one more record. It is made in memory, so a log of a later version is refused
 * before anything is written.
 */
async function newClusterLog(
  { clusterLog }: CheckedBackup,
  { cluster, further }: RestoreOptions,
  calls: StoreCalls,
  time: number
) {
  const data = new MemoryData()
  for (const [key, value] of clusterLog) data.values.set(keyInStore(key, cluster), value)
  // This log writes a checkpoint, so that the first start is quick.
  const log = calls.clusterLog(openMemory(data), 'restore', 0n, false)
  await log.change((state) => {
    // A group of a managed etcd may have been about to become a store.
    const isMerged = further.length === 0 && (state.stores.count > 1 || state.stores.groups.length > 0)
    const generation = Math.max(time, state.stores.generation + 1)
    return [
      { type: Restored.code, generation },
      ...withoutMembers(state),
      ...(isMerged ? [{ type: StoresMerged.code } as const] : [])
    ]
  })
  return { log, records: data.values }
}

/**
 * Removes all members, so that any nodes may start on the restored data. These neither wait for the former members nor
 * connect to them, as those may still run on their own store.
 */
function withoutMembers(state: ClusterState): ClusterEffect[] {
  // Workers record a number of replicas that is meant for one machine.
  const replicas = { type: SettingChanged.code, name: 'replicas', value: settingsOf({}).replicas } as const
  return [
    ...[...state.members.keys()].map((name) => ({ type: NodeLeft.code, name }) as const),
    ...[...state.placement.keys()].map((fragment) => ({ type: Placed.code, fragment, nodes: '' }) as const),
    ...(hasWorkers(state) ? [replicas] : [])
  ]
}

/**
 * Every log that was ever used has its first record or its first manifest. The `marker` of a killed attempt may have
 * arrived in the first store only now.
 */
async function checkEmpty(access: Access, cluster: string, marker: string | null): Promise<void> {
  const { keys } = access
  const values = await readAll(access, [keys.entry(1), keys.manifest(1), keys.history(1), keys.storeOwner])
  if (values.some((value) => value !== null && !isMarker(value, marker))) throw notEmpty(access, cluster)
}

/** Whether the value is this marker, with the time of any attempt. */
function isMarker(value: Buffer | null | undefined, marker: string | null): boolean {
  return marker !== null && value?.toString('latin1', 0, marker.length) === marker
}

function notEmpty({ storage }: Access, cluster: string): SeataError {
  return failed(`${storage.url} is not empty: it has data of the cluster ${cluster}, or a part of another backup`)
}

/** The further stores take the places of the former ones, in the order in which they are given. */
async function writeIdentities(metas: readonly Access[], log: ClusterLog): Promise<void> {
  const ids = [FIRST_STORE, ...log.state.stores.added.map(({ id }) => id)]
  for (const [i, access] of metas.entries()) {
    const { keys, storage } = access
    const write = async (key: string, text: string) => {
      if ((await writeSlot(access, key, Buffer.from(text))).kind !== 'written')
        throw failed(`${storage.url} is given twice, or is not empty`)
    }
    await write(keys.storeId, ids[i]!)
    if (i > 0) await write(keys.storeOwner, log.fullId)
  }
}

class Batch {
  #writes: (() => Promise<void>)[] = []
  #bytes = 0

  async set(access: Access, key: string, value: Buffer): Promise<void> {
    this.#writes.push(() => retry(access, () => access.lane.set(key, value)))
    this.#bytes += value.length
    if (this.#writes.length >= BATCH_VALUES || this.#bytes >= BATCH_BYTES) await this.write()
  }

  async write(): Promise<void> {
    this.#bytes = 0
    await Promise.all(this.#writes.splice(0).map((write) => write()))
  }
}
