// A line of the audit log. docs/guides/operate/access.md describes it for the programs that read it: fields may be
// added, but none is removed or changed.
//
// These are the events, with their value of `action`:
// - An operator ran a command: the command's name, such as `retry` or `drain`
// - An operator changed the cluster's settings: `settings`
// - An operator changed the list of nodes through Seata's `changeCluster` route: `members`
// - Somebody logged in: `login`
// - An HTTP request was refused: the request's HTTP method and route
// - The process refused a connection under its TLS settings: `connect`
// - A node or peer refused a connection from another coordinator process: `link`
// - The rules for clients did not admit a service: `register`
// - The rules did not allow a service to lock rows in a database: `lock`
// - The coordinator refused a request about another application's transaction or branch: `global-commit`,
//   `global-rollback`, `global-report` or `branch-report`
// - The process had to drop lines, because it could not write them or saw over 1,000 different refusals in a minute:
//   `audit`
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { safeJson } from '../../../tc-core/base/one-line.ts'

/** Longer texts are cut off: names from clients may have any length. */
const MAX_TEXT = 1_000

/** Cuts every text of the record to MAX_TEXT characters. */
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
