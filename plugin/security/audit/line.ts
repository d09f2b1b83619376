// A line of the audit log. docs/guides/operate/access.md describes it for the programs that read it: fields may be added, but none is removed or changed.
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { safeJson } from '../../../tc-core/base/one-line.ts'

/** Longer texts are cut off: names from clients may have any length. */
const MAX_TEXT = 1_000

/** The same without endless texts. */
export function shortened(what: AuditRecord): AuditRecord {
  const short = Object.entries(what).map(([field, text]) => [field, cut(text)])
  return Object.fromEntries(short) as unknown as AuditRecord
}

/**
 * @param process the name of this process
 * @param times how many equal refusals the line stands for
 */
export function lineOf(what: AuditRecord, process: string, now: number, times = 1): string {
  const { result, action, subject, who, from, reason, callerReason, before, after } = what
  const line = {
    log: 'audit',
    time: new Date(now).toISOString(),
    process,
    result,
    action,
    subject,
    who,
    from,
    reason,
    callerReason,
    before,
    after,
    ...(times > 1 && { times })
  }
  return `${safeJson(JSON.stringify(line))}\n`
}

function cut(text?: string): string | undefined {
  return text === undefined || text.length <= MAX_TEXT ? text : `${text.slice(0, MAX_TEXT - 1)}…`
}
