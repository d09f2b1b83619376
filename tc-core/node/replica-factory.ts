// What a single node and a node of a cluster have in common: their options, their access to the store, and how they set up a replica.

import type { Audit } from '../base/audit.ts'
import { DEFAULT_SNAPSHOTS } from '../base/defaults.ts'
import { DEFAULT_LIMITS, type Limits } from '../base/limits.ts'
import type { Logger } from '../base/logger.ts'
import { type Runtime, systemRuntime } from '../base/runtime.ts'
import { ListedNames } from '../base/transaction-names.ts'
import type { StoreAccess } from '../cluster/stores/stores.ts'
import { DEFAULT_SETTINGS, type Settings } from '../core/step/settings.ts'
import { type LockHomes, onlyHome } from '../link/lock-homes.ts'
import { LockLayout } from '../link/lock-layout.ts'
import type { NodeMetrics } from '../replica/common/metrics.ts'
import type { ReplicaOptions, SnapshotPolicy } from '../replica/common/replica-options.ts'
import type { Storage, StorageError } from '../storage/common/port.ts'
import { FencedStorage } from '../storage/fenced.ts'
import type { Tracing } from '../telemetry/tracing.ts'
import { type Holdings, LossRecorder } from './loss-recorder.ts'

/** Appends that any leader may have in flight. No record contains this number, so it must stay the same in every version. */
const WINDOW = 2
/** Appends in flight to the store. A second one would only make records smaller. */
const INFLIGHT = 1

export interface NodeOptions extends Pick<ReplicaOptions, 'without'> {
  readonly cluster: string
  /** For logs and health reports. In a cluster it is unique, and the same after a restart. */
  readonly name: string
  /** If not empty, a store with another id is refused. */
  readonly storeId?: string
  readonly settings?: Partial<Settings>
  readonly snapshots?: Partial<SnapshotPolicy>
  readonly logger: Logger
  /** Is told of refused links, and of requests that an application may not make. */
  readonly audit?: Audit | undefined
  readonly runtime?: Runtime
  /** Default: tracing is off. */
  readonly tracing?: Tracing | undefined
  readonly metrics?: NodeMetrics | undefined
  /** Appends that a leader may have in flight, at most WINDOW. */
  readonly inflight?: number
}

/** What differs between the replicas of a node, or between the two kinds of node. */
type ReplicaParts = Pick<
  ReplicaOptions,
  'fragment' | 'historySettings' | 'downstream' | 'sendHomeMessage' | 'changed' | 'fullFollower' | 'confirmed'
> & {
  /** Null if the cluster was created with a single fragment. */
  readonly homes: LockHomes | null
  readonly protocol: Settings['protocol']
  readonly limits?: Limits
  readonly readRate?: number
  /** Default: the first store. */
  readonly store?: StoreAccess
  readonly isStoreDown?: Settings['isStoreDown']
}

export class ReplicaFactory {
  readonly #options: NodeOptions
  /** What every part of the node needs that reads or writes a log. */
  readonly shared
  /** The limits of this process. */
  readonly limits: Limits
  readonly losses: LossRecorder
  readonly #fenced: FencedStorage
  /** The newest layout of homes that the node has read. */
  readonly layout = new LockLayout()
  /** The names under load control: as in the option, and with the limits that operators have set. */
  readonly listed: { readonly option: ListedNames; current: ListedNames }

  constructor(options: NodeOptions, storage: Storage, holdings: Holdings) {
    const { cluster, name: node, logger, metrics, runtime: clock = systemRuntime } = options
    const fenced = (this.#fenced = new FencedStorage(storage, logger))
    const measured: Storage = metrics?.measured(fenced) ?? fenced
    this.#options = options
    this.losses = new LossRecorder(cluster, node, clock, holdings)
    const onLoss = this.#onLoss(fenced, storage, 0)
    this.shared = { cluster, node, writer: clock.id(), storage: measured, onLoss, clock, logger }
    this.limits = options.settings?.limits ?? DEFAULT_LIMITS
    const option = new ListedNames(options.settings?.loadControl)
    this.listed = { option, current: option }
  }

  /** Wraps a further store as the first one is wrapped. */
  accessTo(storage: Storage, store: number): StoreAccess {
    const { logger, metrics } = this.#options
    const fenced = new FencedStorage(storage, logger, this.#fenced)
    return { storage: metrics?.measured(fenced, store) ?? fenced, onLoss: this.#onLoss(fenced, storage, store) }
  }

  #onLoss(fenced: FencedStorage, storage: Storage, store: number) {
    return (error: StorageError) => {
      fenced.fence(error)
      void this.losses.record(storage, store, error)
    }
  }

  optionsFor({
    homes,
    protocol,
    limits = this.limits,
    readRate,
    store,
    isStoreDown,
    ...parts
  }: ReplicaParts): ReplicaOptions {
    const { settings, snapshots, audit, tracing, metrics, without, inflight = INFLIGHT } = this.#options
    return {
      ...this.shared,
      ...store,
      ...parts,
      listed: () => this.listed.current,
      window: WINDOW,
      inflight,
      settings: {
        ...DEFAULT_SETTINGS,
        homes: homes ?? onlyHome(parts.fragment),
        layout: this.layout,
        protocol,
        isStoreDown,
        ...settings,
        limits
      },
      snapshots: { ...DEFAULT_SNAPSHOTS, readRate, ...snapshots },
      audit,
      tracing,
      metrics,
      without
    }
  }
}
