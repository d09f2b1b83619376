// Describes the plan of `accept-loss` to the operator, beginning with what needs manual work.
import { type Loss, type LostRecords, needsPerson, type Verdict } from '../../../tc-core/backup/loss/plan.ts'

/** The most runs of consecutive lost records that are named for each fragment. */
const MAX_RUNS = 5

const LOST = 'If newer data exists, bring that back instead.'
const OPEN_ENDED = 'Nobody knows how much is missing.'
const UNCALLED =
  'Branches that were registered in lost records get no phase two, and their rows are not locked. Search your services for them.'
const REPAIRING = 'The repair can still succeed if the missing processes run. Agree only if they have ended.'
const REPLICATING =
  'The database still replicates from another server. If the missing writes arrive after you agree, replication stops for all tables. First let the database apply its relay log, and run STOP REPLICA.'
const MOVED =
  'If a coordinator has used another copy of this data, stop it for good: this store lacks whatever it has done.'

const RESTART =
  'Restart the coordinator. In a cluster, stop all nodes before you start any, and then restart the gateways.'
const SEARCH =
  'Before you go on, search your services for unfinished branches, as docs/guides/operate/backup.md describes under "Branches that the coordinator does not know".'
export const ON_HOLD =
  'It starts on hold: it serves no transaction and undoes nothing, until you have settled the open transactions and run `fastify-seata end-hold`. `fastify-seata status` says what is left to do.'

export function nextStep(loss: Loss): string {
  if (loss.isOnHold) return `${RESTART} ${ON_HOLD}`
  return needsPerson(loss) ? `${SEARCH} ${RESTART}` : RESTART
}

export function describeLoss(loss: Loss): string[] {
  const { reports, lostRecords, transactions, forgottenStores, recovered, newStoreId } = loss
  const needing = (what: Verdict['needs']) => transactions.filter(({ needs }) => needs === what)
  const settled = needing('nothing').length
  // The reports contain no branches, so any transaction that has not ended may have lost some.
  const mayLackBranches = loss.isOpenEnded || (lostRecords.length > 0 && needsPerson(loss))
  const when = (isTrue: boolean, line: string) => (isTrue ? [line] : [])
  return [
    ...listOf('The outcome of these transactions is not known. Save this list:', needing('outcome'), outcomeLine),
    ...listOf(
      'These transactions may have branches that nobody will call. Save this list:',
      needing('branches'),
      branchLine
    ),
    ...when(mayLackBranches, UNCALLED),
    ...when(settled > 0, `Transactions with a known outcome that need nothing: ${settled}. --json lists them.`),
    ...reports.map(
      ({ at, node, url, evidence }) =>
        `${at > 0 ? new Date(at).toISOString() : 'At an unknown time'}, ${node} about ${url}: ${evidence}`
    ),
    ...lostRecords.flatMap(recordLines),
    ...when(loss.isOpenEnded, OPEN_ENDED),
    ...when(recovered > 0, `${recovered} changes of the cluster will be recovered from a further store.`),
    ...when(forgottenStores > 0, `Further stores that are given up with all their transactions: ${forgottenStores}.`),
    ...when(loss.isEmpty, 'The store is empty: a new cluster will begin, with another storeId.'),
    ...when(newStoreId !== null, `The store will have the id ${newStoreId}. If you set storeId, use that.`),
    ...when(loss.isRepairing, REPAIRING),
    ...when(loss.isReplicating, REPLICATING),
    reports.some(({ kind }) => kind === 'lost') ? LOST : MOVED
  ]
}

/**
 * The loss as JSON, for programs. What the processes remembered is left out of the reports, because the verdicts
 * contain all of it.
 */
export function lossAsJson(loss: Loss | null): string[] {
  const shown = loss && {
    ...loss,
    reports: loss.reports.map(({ kind, node, at, url, evidence }) => ({ kind, node, at, url, evidence })),
    needsPerson: needsPerson(loss),
    nextStep: nextStep(loss)
  }
  return JSON.stringify({ loss: shown }, null, 2).split('\n')
}

function listOf(title: string, verdicts: readonly Verdict[], lineOf: (verdict: Verdict) => string): string[] {
  return verdicts.length > 0
    ? [title, ...verdicts.map((verdict) => `  The transaction ${verdict.xid} ${lineOf(verdict)}`)]
    : []
}

function outcomeLine({ outcome, isKept }: Verdict): string {
  if (outcome === 'conflicting')
    return 'was confirmed both as committed and as rolled back. If it is still open, it is paused until `tx resume` or `tx give-up`.'
  return isKept ? 'is undecided in the store, and may have been committed.' : 'is missing.'
}

function branchLine({ outcome, isKept }: Verdict): string {
  return `${isKept ? 'goes on with the branches that `tx show` lists' : 'is missing'}. Confirmed outcome: ${outcome}.`
}

function recordLines({ fragment, runs, forgottenUpTo }: LostRecords): string[] {
  const named = runs.slice(0, MAX_RUNS).map(([first, last]) => (first === last ? `${first}` : `${first} to ${last}`))
  const more = runs.length > MAX_RUNS ? `, and ${runs.length - MAX_RUNS} further runs` : ''
  const noun = runs.length === 1 && runs[0]![0] === runs[0]![1] ? 'record' : 'records'
  return [
    runs.length > 0
      ? `Fragment ${fragment} lacks the ${noun} ${named.join(', ')}${more}.`
      : `Fragment ${fragment} has other records than before.`,
    ...(forgottenUpTo === null ? [] : [`  No process remembers the lost records up to ${forgottenUpTo}.`])
  ]
}
