// Makes sessions that have ended, as a fragment would pass them to the history.

import type { LeaderView } from '../../../tc-core/core/inspect/leader-view.ts'
import { type Branch, branchOf, Session } from '../../../tc-core/core/model/global-session.ts'
import { Notes } from '../../../tc-core/core/model/notes.ts'
import { originOf } from '../../../tc-core/core/model/origin.ts'
import { StringPool } from '../../../tc-core/core/model/string-pool.ts'
import { State } from '../../../tc-core/core/state/state.ts'
import { Conflicts } from '../../../tc-core/core/step/conflicts.ts'
import { DEFAULT_SETTINGS } from '../../../tc-core/core/step/settings.ts'
import type { Cause } from '../../../tc-core/operator/operator.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'

const texts = new StringPool()

export interface Wanted {
  readonly n: number
  readonly begun: number
  readonly name?: string
  readonly application?: string
  readonly resource?: string
  readonly lockKey?: string
  readonly applicationData?: string
  readonly cause?: Cause
  readonly branchType?: number
  readonly traceparent?: string
  readonly labels?: string
}

export function xidOf(n: number, begun: number): string {
  return `127.0.0.1:8091:${transactionId(0, begun, n % 4096)}`
}

export function session(wanted: Wanted): Session {
  const { n, begun, name = `tx-${n % 10}`, application = 'shop', resource = 'jdbc:mysql://db/shop' } = wanted
  const made = new Session(
    {
      xid: xidOf(n, begun),
      applicationId: application,
      transactionServiceGroup: 'default_tx_group',
      transactionName: name,
      timeout: 60_000,
      beginTime: begun,
      idempotencyKey: 0n
    },
    n,
    texts
  )
  const branch = {
    branchId: BigInt(n),
    branchType: wanted.branchType ?? BranchType.AT,
    resourceId: resource,
    clientId: `${application}:127.0.0.1:4000`,
    lockKey: wanted.lockKey ?? `orders:${n}`,
    applicationData: wanted.applicationData ?? '',
    idempotencyKey: 0n,
    homes: []
  }
  made.add(branchOf(branch, BranchStatus.PhaseOne_Done, texts))
  if (wanted.cause) made.notes = Object.assign(new Notes<Branch>(), { cause: wanted.cause })
  made.origin = originOf(wanted.traceparent ?? '', wanted.labels ?? '')
  made.status = GlobalStatus.AsyncCommitting
  return made
}

export function led(since = 0): LeaderView {
  return {
    state: new State(0, { maxOutcomes: 10 }),
    settings: DEFAULT_SETTINGS,
    conflicts: new Conflicts(),
    since,
    inherited: 0
  }
}
