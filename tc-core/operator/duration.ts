// The rule for times: a transaction has a duration only if both its ends were observed. Pages, lists, counts, metrics
// and exports all follow this file.
//
// The log has nearly each begin, but not when a leader has called a service or answered a caller. So a leader that inherits a
// decided transaction repeats its phase two without knowing whether that was over long ago.
import type { BranchDetail, Timeline, TransactionEvent } from './operator.ts'

/** What the rule needs of a transaction. */
export type Course = Pick<Timeline, 'status' | 'events' | 'declared' | 'detailsLost'> & {
  readonly branchList?: readonly Part[] | undefined
}
type Part = Pick<BranchDetail, 'id' | 'mode' | 'unseenCommit'>

/** When its last leader has taken it over (Unix ms); 0 if one leader has seen it all. */
export const takenOverAt = ({ events = [] }: Pick<Course, 'events'>): number =>
  events.find(({ kind }) => kind === 'leader')?.at ?? 0

/** Whether its last leader has seen the decision, and so all of phase two. */
export function isDecisionObserved(course: Pick<Course, 'events'>): boolean {
  const since = takenOverAt(course)
  return since === 0 || course.events!.some(({ kind, at }) => kind === 'decision' && at >= since)
}

export const isOfEngine = ({ branchList }: Pick<Course, 'branchList'>): boolean => branchList?.[0]?.mode === 'SAGA'

const isCommit = ({ status }: Course) => status === 'Committed' || status === 'AsyncCommitting'

/** The caller of a commit waits neither for AT branches, which only delete their undo logs, nor for unseen commits. */
const delaysCommit = (part: Part | undefined) => part?.mode !== 'AT' && !part?.unseenCommit

function isAwaited(course: Course, { branch }: TransactionEvent): boolean {
  return !isCommit(course) || delaysCommit(course.branchList?.find(({ id }) => id === branch))
}

/**
 * Whether the answer shows that the branch was still unfinished. XAER_NOTA does not, because a database also gives that
 * answer for an XA branch that was finished long ago.
 */
const isRefusal = ({ kind, status = '' }: TransactionEvent) =>
  kind === 'answer' && status.includes('Failed') && !status.includes('XAER_NOTA')

/** Whether the end that its last leader has seen is the real one, and no repetition. */
export function isEndObserved(course: Course): boolean {
  const { events = [], declared, detailsLost } = course
  // A declared transaction has ended in the time that a restore has lost.
  if (detailsLost || declared) return false
  if (isDecisionObserved(course)) return true
  const since = takenOverAt(course)
  if (events.some((event) => event.at >= since && isRefusal(event) && isAwaited(course, event))) return true
  // The log proves that nobody has finished a transaction that was waiting for an operator.
  const last = events.findLast(({ kind, at }) => at < since && (kind === 'failed' || kind === 'action'))
  const wasStopped = last?.kind === 'failed' || last?.text?.startsWith('pause ') === true
  return wasStopped && (!isCommit(course) || course.branchList?.some(delaysCommit) === true)
}

/** When the caller of a commit had its answer; 0 if that is not known. */
export function answeredAt(course: Course): number {
  // The engine of a saga answers for all its steps, which ends the transaction.
  if (!isCommit(course) || !isEndObserved(course) || isOfEngine(course)) return 0
  const isPart = (event: TransactionEvent) =>
    event.kind === 'decision' || (event.kind === 'answer' && event.branch !== undefined && isAwaited(course, event))
  return (course.events ?? []).reduce((last, event) => (isPart(event) ? Math.max(last, event.at) : last), 0)
}

/** The text of a begin whose time was lost with its leader: see core/step/spare-xids.ts. Histories contain it. */
export const APPROXIMATE_BEGIN = 'The exact time was lost with the leader, and is up to 1 s later.'

const isBeginObserved = ({ events = [] }: Course): boolean =>
  !events.some(({ kind, text }) => kind === 'begin' && text === APPROXIMATE_BEGIN)

/** The time until its caller had the outcome (ms); null if that is not known. */
export function durationOf(course: Course, begun: number, ended: number): number | null {
  return isBeginObserved(course) && isEndObserved(course) ? (answeredAt(course) || ended) - begun : null
}

/** Adds the field `duration`, if the transaction has ended at a known time. */
export function withDuration<T extends Timeline>(one: T): T {
  const duration = one.ended === null ? null : durationOf(one, one.begun, one.ended)
  return duration === null ? one : { ...one, duration }
}
