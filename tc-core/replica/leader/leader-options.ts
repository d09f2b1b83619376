// The options of a fragment's leader.

import type { Audit } from '../../base/audit.ts'
import type { Logger } from '../../base/logger.ts'
import type { Clock } from '../../base/runtime.ts'
import type { Fragment } from '../../core/fragment.ts'
import type { Recorder } from '../../history/recorder.ts'
import type { Callee } from '../../link/contract.ts'
import type { LogContext } from '../../replication/context.ts'
import type { Storage } from '../../storage/common/port.ts'
import type { NodeMetrics } from '../common/metrics.ts'
import type { Between, SnapshotPolicy } from '../common/replica-options.ts'
import type { History } from './admin-queries.ts'
import type { Admission } from './admission.ts'
import type { LeaderTracing } from './tracing.ts'

export interface LeaderOptions {
  readonly fragment: Fragment
  readonly log: LogContext
  readonly clock: Clock
  readonly logger: Logger
  /** Is told of requests that an application may not make. */
  readonly audit?: Audit | undefined
  readonly storage: Pick<Storage, 'linearizableReads' | 'embedded'>
  readonly snapshots: SnapshotPolicy
  readonly admission: Admission
  /** Called after each step, when nobody is changing the state. */
  readonly changedState: () => void
  readonly downstream: () => Callee | null
  /** Sends a message to the leader of another fragment, without a guarantee. */
  readonly between: Between
  readonly metrics?: NodeMetrics | undefined
  /** Null: tracing is off. */
  readonly tracing: LeaderTracing | null
  /** Default: nothing is remembered of ended transactions. */
  readonly history?: History | undefined
  /** Writes the history. */
  readonly recorder?: Recorder | undefined
  onDeposed(): void
  /** Damaged data or a defect: the fragment cannot continue. */
  onFailure(error: unknown): void
}
