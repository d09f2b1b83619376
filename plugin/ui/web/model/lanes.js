// What the timeline of a transaction shows: a lane for the transaction and one for each branch, with bars for work and marks for moments.

import { named, t, visible } from '../texts/text.js'
import { statusText } from './sentences.js'

/**
 * @import { BranchDetail, TransactionDetail, TransactionEvent } from '../../../../tc-core/link/operator.ts'
 * @typedef {'work' | 'good' | 'warn' | 'bad' | 'idle' | 'turn'} Tone
 * @typedef {{ from: number, to: number, tone: Tone, title: string, runs: boolean }} Bar
 * @typedef {{ at: number, tone: Tone, title: string }} Mark
 * @typedef {{ branch: BranchDetail | null, bars: Bar[], marks: Mark[], hidden: number }} Lane
 */

/** Of a branch that is retried for hours, these attempts are drawn: the first ones, and the last ones. */
const FIRST = 2
const LAST = 4

/** @param {TransactionEvent} event */
export function eventText({ kind, status = '', text = '' }) {
  const what = named('event', kind)
  const name = status === '' ? '' : named('status', status, named('answer', status))
  return [what, name, kind === 'no-answer' ? named('silence', text, visible(text)) : visible(text)]
    .filter((part) => part !== '')
    .join(' · ')
}

/**
 * @param {TransactionDetail} transaction
 * @param {number} now
 * @returns {Lane[]}
 */
export function lanesOf(transaction, now) {
  const { events, branchList } = transaction
  const end = transaction.ended ?? now
  return [ownLane(transaction, end), ...branchList.map((branch) => branchLane(branch, events, end, transaction))]
}

/**
 * @param {TransactionDetail} transaction
 * @param {number} end
 * @returns {Lane}
 */
function ownLane({ events, begun, stage, status, ended }, end) {
  const decided = events.find(({ kind }) => kind === 'decision')?.at
  const failed = stage === 'failed'
  /** @type {Bar[]} */
  const bars = [
    {
      from: begun,
      to: decided ?? end,
      tone: decided === undefined && stage !== 'open' ? 'warn' : 'work',
      title: t('lane.open'),
      runs: decided === undefined && ended === null
    }
  ]
  if (decided !== undefined) {
    const tone = ended !== null ? 'good' : failed ? 'bad' : 'warn'
    bars.push({ from: decided, to: end, tone, title: statusText(status), runs: ended === null && !failed })
  }
  const own = events.filter(({ branch, kind }) => branch === undefined && kind !== 'begin')
  return { branch: null, bars, marks: own.map(markOf), hidden: 0 }
}

/**
 * @param {TransactionEvent} event
 * @returns {Mark}
 */
function markOf(event) {
  const { at, kind } = event
  const tone = /^(failed|refused|no-answer)$/.test(kind) ? 'bad' : kind === 'end' ? 'good' : 'idle'
  return { at, tone, title: eventText(event) }
}

/**
 * @param {BranchDetail} branch
 * @param {readonly TransactionEvent[]} all
 * @param {number} end
 * @param {TransactionDetail} transaction
 * @returns {Lane}
 */
function branchLane(branch, all, end, { begun, stage }) {
  const events = all.filter((event) => event.branch === branch.id)
  const decided = all.find(({ kind }) => kind === 'decision')?.at
  const registrations = all.filter(({ kind }) => kind === 'register')
  const place = registrations.findIndex((event) => event.branch === branch.id)
  const registered = registrations[place]?.at ?? begun
  // An AT branch registers after its work, and any other before it.
  const hasWorked = branch.mode === 'AT' && place >= 0
  const from = hasWorked
    ? (registrations[place - 1]?.at ??
      all.findLast(({ kind, at }) => kind === 'leader' && at <= registered)?.at ??
      begun)
    : registered
  const until = hasWorked ? registered : place < 0 ? undefined : registrations[place + 1]?.at
  const report = events.find(({ kind }) => kind === 'report')
  const isBad = /Failed|Timeout/.test(report?.status ?? '')
  /** @type {Bar} */
  const work = {
    from,
    to: report?.at ?? until ?? decided ?? end,
    tone: isBad ? 'bad' : 'work',
    title: report ? eventText(report) : t('lane.work'),
    runs: report === undefined && until === undefined && decided === undefined && stage === 'open'
  }
  const tries = attemptsOf(events, end, branch)
  const shown = tries.length > FIRST + LAST + 1 ? [...tries.slice(0, FIRST), ...tries.slice(-LAST)] : tries
  const marks = events.filter(({ kind }) => kind === 'refused' || kind === 'action').map(markOf)
  // Of equal failures only the last one is known, and an earlier version has not noted its calls: then the time before is no wait for the turn.
  const isKnown = branch.calls <= tries.length && events.some(({ kind, took }) => kind === 'call' || took !== undefined)
  const isWaiting = tries.length === 0 && !branch.done && stage !== 'ended'
  const called = isWaiting ? end : isKnown ? (tries[0]?.from ?? 0) : 0
  /** @type {Bar[]} */
  const turn =
    decided !== undefined && called > decided
      ? [{ from: decided, to: called, tone: 'turn', title: t('lane.turn'), runs: false }]
      : []
  return { branch, bars: [work, ...turn, ...shown], marks, hidden: tries.length - shown.length }
}

/**
 * Each call of phase two, until its answer. Of calls by an earlier leader or version, only the answer is known.
 * @param {readonly TransactionEvent[]} events of one branch
 * @param {number} end
 * @param {BranchDetail} branch
 * @returns {Bar[]}
 */
function attemptsOf(events, end, { called }) {
  /** @type {Bar[]} */
  const bars = []
  let call = /** @type {TransactionEvent | null} */ (null)
  for (const event of events) {
    if (event.kind === 'call') call = event
    if (event.kind !== 'answer' && event.kind !== 'no-answer') continue
    const isDone = /PhaseTwo_(Committed|Rollbacked)$/.test(event.status ?? '')
    const tone = event.kind === 'no-answer' ? 'warn' : isDone ? 'good' : 'bad'
    const from = event.took === undefined ? (call?.at ?? event.at) : event.at - event.took
    bars.push({ from, to: event.at, tone, title: eventText(event), runs: false })
    call = null
  }
  if (call !== null) bars.push({ from: call.at, to: end, tone: 'warn', title: t('lane.waits'), runs: called })
  return bars
}
