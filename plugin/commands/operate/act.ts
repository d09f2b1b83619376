// `fastify-seata tx retry` and the other actions: says what will happen, asks, and does it.
import type { Action, ActionName, ActionPlan, RowName } from '../../../tc-core/operator/operator.ts'
import type { DryRun, ManyLine } from '../../admin/api/bulk-action.ts'
import { invalid } from '../../system/invalid.ts'
import { agree, plain, type Terminal } from '../common/terminal.ts'
import type { ApiClient } from './api-client.ts'
import { filterOf } from './filters.ts'
import { planText } from './plan-text.ts'

/** One run of `tx`, `locks` or `clients`. */
export interface Call {
  readonly client: ApiClient
  readonly terminal: Terminal
  readonly xid: string | undefined
  readonly values: Readonly<Record<string, string | boolean | undefined>>
}

type ActionDetails = Pick<Action, 'branch' | 'outcome' | 'row'>

export async function act(action: ActionName, call: Call): Promise<void> {
  const filter = filterOf(call.values, Date.now())
  const isMany = Object.keys(filter).length > 0
  // For a release, --resource names the row, and is no filter.
  if (action === 'release') return actOnOne({ action, row: await rowOf(call) }, call)
  const { branch, outcome } = call.values as { branch?: string; outcome?: 'committed' | 'rolled-back' }
  if (action === 'mark' && !outcome) throw invalid('say what the data are now, with --outcome committed or rolled-back')
  const details = { action, ...(outcome && { outcome }), ...(branch && { branch }) }
  if (isMany === (call.xid !== undefined)) throw invalid('give either the XID of one transaction, or filters')
  if (!isMany) return actOnOne(details, call)
  if (branch) throw invalid('--branch needs the XID of its transaction')
  return actOnMany({ ...details, filter }, call)
}

async function actOnOne(details: ActionDetails & { action: ActionName }, call: Call): Promise<void> {
  const { client, terminal, values } = call
  const pathOf = (xid: string) => `/transactions/${encodeURIComponent(xid)}`
  const plan = await client.post<ActionPlan>(`${pathOf(call.xid!)}/plan`, details)
  // The plan has the whole XID, even if only its number was given.
  const { xid } = plan
  if (plan.refused) throw new Error(plan.refused.text)
  if (values.json && values.dryRun) return terminal.print(JSON.stringify(plan))
  if (!values.json) for (const line of planText(plan)) terminal.print(line)
  if (values.dryRun) return
  const confirm = await confirmation(call, plan.dangerous ? call.xid! : null)
  const body = { ...details, ...(await actorOf(call)), ...(confirm.confirm !== undefined && { confirm: xid }) }
  const done = await client.post<ActionPlan>(`${pathOf(xid)}/act`, body)
  if (done.refused) throw new Error(done.refused.text)
  terminal.print(values.json ? JSON.stringify(done) : `Done: ${details.action} ${plain(xid)}`)
}

async function actOnMany(request: ActionDetails & { action: ActionName; filter: object }, call: Call): Promise<void> {
  const { client, terminal, values } = call
  const counted = await client.post<DryRun>('/act', { ...request, dryRun: true })
  if (values.json && values.dryRun) return terminal.print(JSON.stringify(counted))
  const { matches, refused, dangerous } = counted
  if (!values.json) for (const line of countText(request.action, counted)) terminal.print(line)
  if (values.dryRun || matches === 0) return
  const left = (count: number) => new Error(`${count} of ${matches} transactions were left as they are`)
  if (matches === refused.length) {
    if (values.json) for (const { xid, text } of refused) terminal.print(JSON.stringify({ xid, refused: text }))
    throw left(matches)
  }
  const confirm = await confirmation(call, dangerous > 0 ? counted.confirm : null)
  const body = { ...request, expected: matches, ...(await actorOf(call)), ...confirm }
  let failures = 0
  for await (const line of client.lines<ManyLine>('/act', body)) {
    if (line.refused !== null) failures++
    const text = line.refused === null ? 'done' : `not done: ${plain(line.refused)}`
    terminal.print(values.json ? JSON.stringify(line) : `${plain(line.xid)}  ${text}`)
  }
  if (failures > 0) throw left(failures)
}

function countText(action: ActionName, { matches, refused, dangerous, unavailable }: DryRun): string[] {
  const reasons = new Set(refused.map(({ text }) => plain(text)))
  return [
    `${matches} ${matches === 1 ? 'transaction fits' : 'transactions fit'}.`,
    ...(refused.length > 0 ? [`${action} is not possible for ${refused.length} of them:`, ...reasons] : []),
    ...(dangerous > 0 ? [`Data of ${dangerous} of them can become wrong: make sure that they are repaired.`] : []),
    ...(unavailable.length > 0 ? [`Not counted, because they do not answer: fragments ${unavailable.join(', ')}`] : [])
  ]
}

/** @param phrase what the operator must type, because data can become wrong. If it is null, a yes is enough */
async function confirmation({ terminal, values }: Call, phrase: string | null): Promise<{ confirm?: string }> {
  if (phrase === null) {
    await agree(terminal, values.yes)
    return {}
  }
  const given = values.confirm ?? (await terminal.ask?.(`Type ${plain(phrase)} to do this: `))
  if (given === phrase) return { confirm: phrase }
  if (given === undefined) throw invalid(`add --confirm '${phrase}' to do this without a question`)
  throw new Error('that is something else: nothing was done')
}

async function actorOf({ terminal, values }: Call): Promise<{ by: string; reason: string }> {
  const reason = values.reason ?? (await terminal.ask?.('Why? Others will see it: '))
  if (!reason) throw invalid('say why, with --reason TEXT')
  return { by: String(values.by), reason: String(reason) }
}

/** Returns the row to release. Unless the resource is given, it is looked up, because its id is too long to type. */
async function rowOf({ client, xid, values }: Call): Promise<RowName> {
  const { table, key, resource } = values as Partial<RowName>
  if (table === undefined || key === undefined) throw invalid('name the row with --table and --key')
  if (resource !== undefined) return { resource, table, key }
  const { items } = await client.get<{ items: RowName[] }>('/locks', { xid, table, key })
  const found = items.filter((row) => row.table === table && row.key === key)
  if (found.length > 1) throw invalid('several resources have such a row: name one with --resource')
  if (!found[0]) throw new Error('the transaction does not hold this row')
  return { resource: found[0].resource, table, key }
}
