// The cluster's state after one record of the cluster log, so that a start need not read the earlier ones. Each start
// and stop of a peer adds a record. The checkpoint is only a cache: the records stay, any process may overwrite it, and
// it counts only while the log has the very record that it was made from.
import { hash } from 'node:crypto'
import { deflateSync, inflateSync } from 'node:zlib'
import { SETTING_NAMES } from './cluster-settings.ts'
import { ClusterState, EFFECT_NAMES } from './cluster-state.ts'

/** Fits into a value of every store. */
export const MAX_CHECKPOINT_BYTES = 256 * 1024

/**
 * Changes when a version gets another field, effect or setting. Such a version reads the log, and makes its own
 * checkpoint.
 */
export const CHECKPOINT_FORMAT = hash('sha256', toJson([new ClusterState(), EFFECT_NAMES, SETTING_NAMES])).slice(0, 8)

export interface Checkpoint {
  readonly index: number
  /** The hash of the record at `index`. */
  readonly digest: string
  /** After decoding, this has only the fields of a ClusterState, and no methods. */
  readonly state: ClusterState
}

export const digestOf = (record: Buffer): string => hash('sha256', record)

/** Leaves out the oldest events if the checkpoint would be too large. */
export function encodeCheckpoint({ index, digest, state }: Checkpoint): Buffer {
  for (let { events } = state; ; events = events.slice(Math.ceil(events.length / 2))) {
    const bytes = deflateSync(toJson({ index, digest, state: { ...state, events } }))
    if (bytes.length <= MAX_CHECKPOINT_BYTES || events.length === 0) return bytes
  }
}

/** Null if it is damaged. */
export function decodeCheckpoint(bytes: Buffer): Checkpoint | null {
  try {
    return JSON.parse(String(inflateSync(bytes)), (_, value) =>
      value?.$map ? new Map(value.$map) : value?.$set ? new Set(value.$set) : value
    )
  } catch {
    return null
  }
}

/** Other objects hold references to `target` and to its parts, so these are changed in place. */
export function loadCheckpoint(target: ClusterState, { state }: Checkpoint): void {
  const { layout, stores, settings, ...rest } = state
  Object.assign(target, rest)
  Object.assign(target.layout, layout)
  Object.assign(target.stores, stores)
  Object.assign(target.settings, settings)
}

function toJson(data: unknown): string {
  return JSON.stringify(data, (_, value) =>
    value instanceof Map ? { $map: [...value] } : value instanceof Set ? { $set: [...value] } : value
  )
}
