// Says what has become of the messages of a transaction. Its branches say which it has, and only their services know
// the rest. Whatever no service has just said is unknown.
import type { BranchDetail, TransactionDetail } from '../../../tc-core/operator/operator.ts'
import { parseClientId } from '../../../tc-core/wire/client-id.ts'
import {
  type AsksServices,
  type Inquiry,
  MAX_ID,
  MAX_MESSAGES,
  type StoredMessage
} from '../../../tc-core/wire/message-questions.ts'
import { askEverywhere } from './gateways.ts'
import type { MessageList, MessageOmission, MessageView } from './views.ts'

/** The most services that are asked about one transaction. */
export const MAX_ASKED = 20

export interface Wanted {
  readonly xid: string
  /** Null if it is not remembered. */
  readonly transaction: TransactionDetail | null
  /** The ids of chained messages that the caller has seen. They are listed even if they have been sent since. */
  readonly seen: readonly string[]
}

export async function listMessages(gateways: readonly AsksServices[], wanted: Wanted): Promise<MessageList> {
  const { xid, transaction } = wanted
  const branches = transaction?.branchList ?? []
  const all = branches.filter(({ action }) => action?.kind === 'message')
  const own = all.slice(0, MAX_MESSAGES).map((branch) => beforeAsking(transaction!, branch))
  const senders = new Set(own.filter(({ state }) => state !== 'cancelled').map(({ application }) => application))
  const lacksBranches = !transaction || transaction.branches > branches.length
  const others = lacksBranches
    ? await applicationsAt(gateways)
    : [transaction.application, ...branches.filter(({ action }) => action).map(applicationOf)]
  const applications = [...senders.union(new Set(others))]

  const parts = await Promise.all(
    applications.map(async (application, i) => {
      const ofIt = own.filter((one) => one.application === application && one.state !== 'cancelled')
      if (i >= MAX_ASKED) return { found: ofIt.map((one) => unknown(one, 'no-answer')), why: 'too-many' } as const
      const ids = [...new Set([...ofIt.map(({ id }) => id), ...wanted.seen])].filter(fits).slice(0, MAX_MESSAGES)
      const names = [...new Set(ofIt.map(({ name }) => name))].filter(fits)
      const heard = await askEverywhere(gateways, application, { ask: 'list', xid, ids, names })
      return partOf(application, wanted, ofIt, heard)
    })
  )
  const incomplete = parts.flatMap(({ why }, i): MessageOmission[] => {
    const application = applications[i]!
    // Most services have no messages at all. So a silent service makes the list incomplete only if the transaction has
    // a message of that service.
    return why && (senders.has(application) || why === 'too-many') ? [{ application, why }] : []
  })
  const found = parts.flatMap((part) => part.found)
  const items = [
    ...own.map((one) => found.find((it) => it.id === one.id && it.application === one.application) ?? one),
    ...found.filter((it) => !own.some(({ id }) => id === it.id))
  ]
  if (lacksBranches) incomplete.push({ why: 'no-branches' })
  if (all.length > own.length || items.length > MAX_MESSAGES) incomplete.push({ why: 'too-many' })
  return { items: withinLimit(items), incomplete: incomplete.slice(0, 2 * MAX_ASKED) }
}

const fits = (id: string) => id.length <= MAX_ID
const applicationOf = ({ client }: BranchDetail) => parseClientId(client).applicationId

async function applicationsAt(gateways: readonly AsksServices[]): Promise<string[]> {
  return (await Promise.all(gateways.map((gateway) => gateway.applications().catch(() => [])))).flat()
}

/**
 * What the branch alone says about its message. It is `scheduled` if the branch's commit is still to come. It is
 * `unknown` if it should have a row in the outbox by now, because only its service can read that row.
 */
function beforeAsking({ xid, status, stage }: TransactionDetail, branch: BranchDetail): MessageView {
  const { name, state } = branch.action!
  const message = { id: `${xid}:${branch.id}`, application: applicationOf(branch), name }
  if (state === 'undone' || state === 'failed' || status.includes('Rollback')) return { ...message, state: 'cancelled' }
  return { ...message, state: state === 'scheduled' && stage !== 'ended' ? 'scheduled' : 'unknown' }
}

const unknown = (message: MessageView, why: NonNullable<MessageView['why']>, error?: string): MessageView => ({
  ...message,
  state: 'unknown',
  why,
  ...(error !== undefined && { error })
})

function partOf(application: string, { xid, transaction }: Wanted, own: readonly MessageView[], heard: Inquiry) {
  const good = heard.answers.filter(({ failure }) => failure === undefined)
  const failure = heard.answers.find((answer) => !good.includes(answer))?.failure
  const unheard = failure !== undefined ? 'unreadable' : heard.hasSilent ? 'no-answer' : 'not-connected'
  const stored = good.flatMap(({ messages }) => messages).filter((row) => row.xid === xid)
  const rows = new Map(stored.map((row) => [row.id, row]))
  const isDeclared = ({ name }: MessageView) => good.some(({ declared }) => declared.includes(name))
  const isUndecided = transaction?.status === 'Begin'
  const isChained = (id: string) => !id.startsWith(`${xid}:`) && { isChained: true }
  // A report is too old to give a state, but its error still helps. The newest one of a message counts.
  const reports = (good.length > 0 ? [] : (heard.reported ?? [])).toSorted((a, b) => b.heardMsAgo - a.heardMsAgo)
  const reported = new Map(
    reports.map(({ id, name, error, heardMsAgo: reportedMsAgo }) => {
      const message = { id, application, name, state: 'unknown', reportedMsAgo, ...isChained(id) } as const
      return [id, unknown(message, unheard, error || undefined)]
    })
  )
  const withoutRow = own
    .filter(({ id }) => !rows.has(id) && !reported.has(id))
    .map((message) => {
      // No instance that declares this message has answered. Once the transaction is decided, even a `scheduled`
      // message may have a row, because the answer to its commit may not have reached the coordinator.
      if (!isDeclared(message)) return isUndecided ? message : unknown(message, unheard, failure)
      return message.state === 'scheduled' ? message : unknown(message, 'no-row')
    })
  const view = ({ xid: _, ...row }: StoredMessage): MessageView => ({
    ...row,
    application,
    ...isChained(row.id)
  })
  const isHeard = isUndecided || (good.length > 0 && own.every(isDeclared))
  const why = good.some(({ isCut }) => isCut) ? 'too-many' : isHeard ? undefined : unheard
  return { found: [...withoutRow, ...reported.values(), ...rows.values().map(view)], why } as const
}

/** Cuts the list to MAX_MESSAGES, and keeps its order. Messages without an error are left out first. */
function withinLimit(items: readonly MessageView[]): MessageView[] {
  const rank = ({ error }: MessageView) => Number(error === undefined)
  const kept = new Set(items.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_MESSAGES))
  return items.filter((one) => kept.has(one))
}
