// The audit log, as the parts of a process see it: who did what, and who was refused.

/** The most characters in the reason that a caller gives for an action. */
export const MAX_REASON = 1_000

export interface AuditRecord {
  /** `refused`: the caller was not allowed to do it. `failed`: it was allowed, and did not work. */
  readonly result: 'done' | 'refused' | 'failed'
  /** What was done or tried, for example `retry`, `drain` or `register`. */
  readonly action: string
  /** What it is about: an XID, a node, a resource. */
  readonly subject: string
  /** The user, token or application; empty if the caller is unknown. */
  readonly who: string
  /** `ip:port`, or the name of another process. */
  readonly from: string
  /** Why it was done, as told by the caller, or why it was refused or failed. */
  readonly reason: string
  /** Why an action that failed was tried, if the caller has told it. */
  readonly callerReason?: string
  readonly before?: string
  readonly after?: string
}

export interface Audit {
  /** Never throws, and never waits. */
  record(what: AuditRecord): void
}

export const NO_AUDIT: Audit = { record: () => {} }

/** The part of a record that says why an action failed, and why it was tried. */
export function failed(reason: string, callerReason = ''): Pick<AuditRecord, 'result' | 'reason' | 'callerReason'> {
  return { result: 'failed', reason, ...(callerReason !== '' && { callerReason }) }
}
