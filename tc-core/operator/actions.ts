// What operators are told of the actions of our client: which branch is what, and how far it is known to have come.
// Seata's statuses cannot say that. PhaseOne_Done may only mean that the fence has a row, and a commit undoes a branch
// whose phase one has failed.
import { cut } from '../base/texts.ts'
import { ACTION_KINDS, type ActionFacts, KEYS_ACTION } from '../wire/action-facts.ts'
import { DELAYED, VETO } from '../wire/own-client.ts'
import { OPEN_CALL, parseWork } from '../wire/work-report.ts'
import { isDecisionObserved, takenOverAt } from './duration.ts'
import type { ActionDetail, BranchDetail, Cause, Timeline } from './operator.ts'

/** The fields beside `actionContext`. plugin/client/branches/progress.ts writes the five that are named here. */
type Fields = Partial<ActionFacts & Record<'fenced' | 'required' | 'failed' | 'role' | 'unseenCommit', unknown>>

/** The most names of steps in a cause. */
const MAX_NAMED = 6

/**
 * Adds `action` to the branches of our client, and marks a veto as internal.
 * @param data the whole application data of each branch, of which the details have only the first part
 */
export function withActions(
  branches: readonly BranchDetail[],
  data: readonly string[],
  isCommitted: boolean
): BranchDetail[] {
  const all = branches.map(({ mode }, i) => (mode === 'TCC' ? fieldsIn(data[i]!) : undefined))
  const named = new Set(all.flatMap((fields) => (Array.isArray(fields?.succeeded) ? fields.succeeded : [])))
  return branches.map((branch, i) => {
    const fields = all[i]
    if (branch.resource === VETO.resourceId) return { ...branch, internal: true }
    if (!fields) return branch
    const kind = branch.resource === KEYS_ACTION ? 'key' : kindOf(fields)
    const name = cut(actionName(branch.resource))
    const hasFailed = fields.failed === true || branch.status === 'PhaseOne_Failed'
    // Phase one of a message does nothing.
    const isDone = named.has(branch.id) || kind === 'message' || hasSucceeded(fields, branch, isCommitted)
    const phaseOne = hasFailed ? 'failed' : isDone ? 'succeeded' : 'started'
    return { ...branch, action: { ...(kind && { kind }), name, phaseOne } }
  })
}

/** The name that the application knows, for the resources that our client names itself. */
export function actionName(resource: string): string {
  if (resource === KEYS_ACTION) return 'Idempotency-Key'
  return resource.startsWith(DELAYED) ? resource.slice(DELAYED.length) : resource
}

/** Undefined for the data of another client. */
function fieldsIn(data: string): Fields | undefined {
  try {
    const fields = data.includes('actionContext') && JSON.parse(data)
    return fields.actionContext && (fields.kind ?? fields.role ?? fields.fenced) !== undefined ? fields : undefined
  } catch {
    return undefined
  }
}

/** The client of 3.0.0 names no kind, but only its messages have these two marks together. */
function kindOf({ kind, role, unseenCommit }: Fields): ActionDetail['kind'] {
  return (
    ACTION_KINDS.find((one) => one === kind) ?? (role === 'action' && unseenCommit === true ? 'message' : undefined)
  )
}

function hasSucceeded(fields: Fields, { status }: BranchDetail, isCommitted: boolean): boolean {
  const { kind, inLauncher, fenced, required } = fields
  if (fields.hasSucceeded === true || (isCommitted && (inLauncher || required))) return true
  // A called service may still be running when its caller commits. Without a fence, only its own commit shows the end.
  if (fenced === undefined) return status === 'PhaseTwo_Committed'
  // `fenced` says that the row was reported, which usually happens after the handler. But a launcher reports the row of
  // a required branch before the handler runs. The client of 3.0.0 sends neither `kind` nor `inLauncher`, so each of
  // its required branches may be a launcher's.
  return fenced === true && (!required || (kind !== undefined && !inLauncher))
}

/** What has become of an action, in both phases. */
export function stateOf(
  { kind, phaseOne }: ActionDetail,
  { status }: BranchDetail
): NonNullable<ActionDetail['state']> {
  if (status !== 'PhaseTwo_Committed' && status !== 'PhaseTwo_Rollbacked')
    return kind === 'message' && phaseOne === 'succeeded' ? 'scheduled' : phaseOne
  if (phaseOne === 'failed' || status === 'PhaseTwo_Rollbacked') return 'undone'
  if (phaseOne === 'started') return 'unknown'
  return kind === 'message' ? 'stored' : 'committed'
}

/**
 * What is known of the time before a timeout.
 * @param report that of the launcher, which spans may have even if it has come too late for the record
 */
export function beforeTimeout(
  record: Timeline,
  report = parseWork(record.events?.find(({ work }) => work)?.work ?? '')
): Pick<Cause, 'running' | 'unreported' | 'afterOutage'> {
  const { application, events = [], branchList = [] } = record
  const names = (list: readonly string[]) => [...new Set(list)].slice(0, MAX_NAMED)
  const running = names(report.flatMap(({ service, action }) => (service.startsWith(OPEN_CALL) && action) || []))
  if (running.length > 0) return { running }
  const decided = events.find(({ kind }) => kind === 'decision')?.at ?? Infinity
  const late = new Set(events.flatMap(({ kind, at, branch }) => (kind === 'report' && at >= decided ? branch : [])))
  const isOpen = ({ id, action, client }: BranchDetail) => {
    if (!action || action.kind === 'key') return false
    if (!client.startsWith(`${application}:`)) return action.phaseOne === 'started' || late.has(id)
    // A launcher that has sent a report would have named its own steps.
    return action.phaseOne === 'started' && report.length === 0
  }
  const unreported = names(branchList.filter(isOpen).map(({ action }) => action!.name))
  // Whether an outage of the coordinator may have caused the timeout. It has not if there is a report, which shows that
  // the launcher's work was still running. Without one, the launcher may have decided in time, and not reached the
  // coordinator. That needs a change of leader before the timeout, so the last leader must have seen the timeout.
  const afterOutage = report.length === 0 && takenOverAt(record) > 0 && isDecisionObserved(record)
  return { ...(unreported.length > 0 && { unreported }), ...(afterOutage && { afterOutage }) }
}
