// Picks the options that fragments need from the configuration of a process.
import { DEFAULT_POLICY } from '../base/defaults.ts'
import { DEFAULT_LIMITS, type Limits } from '../base/limits.ts'
import type { OperatorSettings, Settings } from '../core/step/settings.ts'
import type { SnapshotPolicy } from '../replica/common/replica-options.ts'

interface Options extends Limits, OperatorSettings {
  readonly snapshotRecords: number
  readonly snapshotBytes: number
  /** In seconds. */
  readonly snapshotInterval: number
}

/** Copies what fragments need out of the whole configuration, which also contains secrets. */
export function fragmentSettingsOf(options: Options): { settings: Partial<Settings>; snapshots: SnapshotPolicy } {
  return {
    settings: { ...pick<OperatorSettings>(options, DEFAULT_POLICY), limits: pick(options, DEFAULT_LIMITS) },
    snapshots: { records: options.snapshotRecords, bytes: options.snapshotBytes, ms: options.snapshotInterval * 1000 }
  }
}

/** The properties of `from` that `defaults` has as well. */
function pick<T extends object>(from: NoInfer<T>, defaults: T): T {
  return Object.fromEntries(Object.keys(defaults).map((name) => [name, from[name as keyof T]])) as T
}
