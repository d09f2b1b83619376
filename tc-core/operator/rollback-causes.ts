// The reason that a client gives for a rollback, and the groups in which the page Traces counts causes.

import { inline } from '../base/texts.ts'
import { MAX_REASON, REASON } from '../wire/own-client.ts'
import { shownMessage } from '../wire/shown-resource.ts'
import { WORK } from '../wire/work-report.ts'
import type { Cause, Timeline } from './operator.ts'

/**
 * How much of a reason is read. This is longer than any that our client sends, so that a password is hidden before the
 * text is cut.
 */
const MAX_READ = 1_000

/** One short line; empty if the client gives no reason. */
export function reasonIn(extraData: string): string {
  if (!extraData.startsWith(REASON)) return ''
  const [reason] = extraData.slice(REASON.length, MAX_READ).split(WORK, 1)
  // A copy, because a slice would keep the whole request in memory.
  return Buffer.from(inline(shownMessage(reason!), MAX_REASON)).toString()
}

/** @param subject the application's reason, the locked table, or the resource of the branch */
export const causeKey = (kind: Cause['kind'], subject = ''): string => (subject === '' ? kind : `${kind}:${subject}`)

/** Rollbacks with the same key have the same cause. Rows and ids are left out, because they differ each time. */
export function causeKeyOf({ cause, branchList = [] }: Timeline): string {
  const { kind = 'unknown', row = '', branch, reason } = cause ?? {}
  if (kind === 'lock-conflict') return causeKey(kind, row.split(':', 1)[0])
  if (reason && kind !== 'operator') return causeKey('requested', reason)
  return causeKey(kind, branchList.find(({ id }) => id === branch)?.resource)
}
