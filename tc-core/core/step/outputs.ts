// What comes out of a fragment's step.

import type { AuditRecord } from '../../base/audit.ts'
import { clearList } from '../../base/collections.ts'
import type { AnyMessage } from '../../base/schema.ts'
import type { BranchCall } from '../../link/contract.ts'
import type { Effect } from '../model/effects.ts'
import type { Session } from '../model/global-session.ts'
import type { Request } from '../model/inputs.ts'
import type { HomeMessage } from '../model/lock-messages.ts'
import type { Release } from '../model/release.ts'

/** A message to the leader of another fragment. It may be lost: the core repeats what has to arrive. */
export interface Send {
  readonly to: number
  readonly message: HomeMessage
  readonly release: Release
}

export interface Reply {
  readonly request: Request
  readonly message: AnyMessage
  readonly release: Release
}

/** A log line for the operator about something that may need attention. */
export interface Note {
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
  readonly xid: string
}

/** A transaction that has ended, with its final status. */
export interface Ended {
  readonly session: Session
  readonly status: number
  /** The status before the final one: it tells how the transaction came to its end. */
  readonly before: number
}

/** All outputs of a step, in order. One object serves many steps; the caller clears it. */
export class Outputs {
  readonly effects: Effect[] = []
  readonly replies: Reply[] = []
  readonly calls: { readonly call: BranchCall; readonly release: Release }[] = []
  readonly sends: Send[] = []
  /** For the log and the audit log. Both are rare, and a list for each would cost time in every step. */
  readonly notes: (Note | AuditRecord)[] = []
  /** For metrics and traces: the state does not have these sessions any more. */
  readonly ended: Ended[] = []

  clear(): void {
    clearList(this.effects)
    clearList(this.replies)
    clearList(this.calls)
    clearList(this.sends)
    clearList(this.notes)
    clearList(this.ended)
  }
}
