// `fastify-seata tx …`, `locks` and `clients`: what operators do with transactions.
import type { ClientView, LockPage, TransactionPage } from '../../../gateway/operations/operations.ts'
import { ACTIONS, type ActionName, type TransactionDetail } from '../../../tc-core/link/operator.ts'
import { act } from './act.ts'
import { type Call, type CallCommand, COMMON_HELP, FLAG, invalid, runCall, TEXT } from './call.ts'
import { FILTER_HELP, FILTERS, filterOf } from './filters.ts'
import type { Terminal } from './terminal.ts'
import { clientTable, lockTable, missingText, transactionTable, transactionText } from './views.ts'

export const TX_HELP = `fastify-seata tx list [filters]       live transactions, the newest first; --ended: ended ones
fastify-seata tx show XID             one transaction, with its branches and events
fastify-seata tx retry XID            call the RMs now, also if the transaction was given up
fastify-seata tx pause XID            stop phase two
fastify-seata tx resume XID           continue it
fastify-seata tx rollback XID         roll back an open transaction
fastify-seata tx mark XID --outcome committed|rolled-back [--branch ID]
                                      you have repaired the data, of one branch or of all
fastify-seata tx give-up XID          nobody will repair them; the transaction is forgotten
fastify-seata tx release XID --table TABLE --key KEY [--resource ID]
                                      free one locked row

Each action first shows what it will do, and asks. With filters instead of an XID it is for all live transactions that fit, at most 1,000 (not release).

${FILTER_HELP}  --limit N            how many are listed at most (default 100)

  --reason TEXT        why; others see it with your name
  --by NAME            your name, if it is not that of your user
  --dry-run            only show what would be done
  --yes                do not ask, unless data can become wrong
  --confirm TEXT       do not ask then either: the XID, or for several what the question says
${COMMON_HELP}`

export const LOCKS_HELP = `fastify-seata locks     locked rows, who holds them, and who was refused

  --xid XID            rows of this transaction
  --resource TEXT      part of the id of the resource
  --table TEXT         part of the name of the table
  --key KEY            the whole primary key
  --limit N            how many are listed at most (default 100)
${COMMON_HELP}`

export const CLIENTS_HELP = `fastify-seata clients   the connected clients of all gateways

${COMMON_HELP}`

const FILTER_OPTIONS = Object.fromEntries(Object.keys(FILTERS).map((flag) => [flag, TEXT]))
const ACT_OPTIONS = { reason: TEXT, by: TEXT, confirm: TEXT, yes: FLAG, 'dry-run': FLAG }
const ROW_OPTIONS = { resource: TEXT, table: TEXT, key: TEXT }

const OPTIONS: Readonly<Record<ActionName, CallCommand['options']>> = {
  retry: FILTER_OPTIONS,
  pause: FILTER_OPTIONS,
  resume: FILTER_OPTIONS,
  rollback: FILTER_OPTIONS,
  mark: { ...FILTER_OPTIONS, outcome: TEXT, branch: TEXT },
  'give-up': FILTER_OPTIONS,
  release: ROW_OPTIONS
}

const TX: ReadonlyMap<string, CallCommand> = new Map<string, CallCommand>([
  ['list', { options: { ...FILTER_OPTIONS, ended: FLAG, limit: TEXT }, run: list }],
  ['show', { options: {}, xid: 'needed', run: show }],
  ...ACTIONS.map((name): [string, CallCommand] => [
    name,
    {
      options: { ...OPTIONS[name], ...ACT_OPTIONS },
      xid: name === 'release' ? 'needed' : 'possible',
      run: (call) => act(name, call)
    }
  ])
])

export async function txCommand([name = '', ...args]: string[], env: NodeJS.ProcessEnv, terminal: Terminal) {
  const command = TX.get(name)
  if (!command) throw invalid(`write tx with one of ${[...TX.keys()].join(', ')}; --help says more`)
  return runCall(command, args, env, terminal)
}

export function locksCommand(args: string[], env: NodeJS.ProcessEnv, terminal: Terminal): Promise<void> {
  return runCall({ options: { ...ROW_OPTIONS, xid: TEXT, limit: TEXT }, run: locks }, args, env, terminal)
}

export function clientsCommand(args: string[], env: NodeJS.ProcessEnv, terminal: Terminal): Promise<void> {
  return runCall({ options: {}, run: clients }, args, env, terminal)
}

function limitOf({ values }: Call): number {
  const limit = Number(values.limit ?? 100)
  if (Number.isInteger(limit) && limit > 0) return limit
  throw invalid('--limit must be a whole number above 0')
}

/** Answers have up to 500 items, so longer lists take several questions. */
async function list(call: Call): Promise<void> {
  const { client, terminal, values } = call
  const limit = limitOf(call)
  const query = { ...filterOf(values, Date.now()), ...(values.ended && { ended: true }) }
  const items: TransactionPage['items'][number][] = []
  /** Of all pages: what was missing in one does not come later. */
  const unavailable = new Set<number>()
  const reasons = new Set<string>()
  let page: Omit<TransactionPage, 'next'> & { next: string | null }
  let next: string | null = null
  do {
    const more = { limit: Math.min(500, limit - items.length), ...(next && { after: next }) }
    page = await client.get('/transactions', { ...query, ...more })
    items.push(...page.items)
    for (const fragment of page.unavailable) unavailable.add(fragment)
    for (const reason of page.reasons ?? []) reasons.add(reason)
    next = page.next
  } while (next !== null && items.length < limit)
  const missing = { unavailable: [...unavailable], ...(reasons.size > 0 && { reasons: [...reasons] }) }
  if (values.json) return terminal.print(JSON.stringify({ ...page, items, ...missing }))
  if (items.length === 0) terminal.print('No transaction fits.')
  else for (const line of transactionTable(items, Date.now())) terminal.print(line)
  if (next !== null)
    terminal.print(
      `These are the newest ${items.length}${page.matches === null ? '' : ` of ${page.matches}`}: see --limit.`
    )
  for (const line of missingText(missing)) terminal.print(line)
}

async function show({ client, terminal, values, xid }: Call): Promise<void> {
  const transaction = await client.get<TransactionDetail>(`/transactions/${encodeURIComponent(xid!)}`)
  if (values.json) return terminal.print(JSON.stringify(transaction))
  for (const line of transactionText(transaction, Date.now())) terminal.print(line)
}

async function locks(call: Call): Promise<void> {
  const { client, terminal, values } = call
  const { xid, resource, table, key } = values
  const given = Object.entries({ xid, resource, table, key }).filter(([, text]) => text !== undefined)
  const page = await client.get<LockPage>('/locks', { ...Object.fromEntries(given), limit: limitOf(call) })
  if (values.json) return terminal.print(JSON.stringify(page))
  const { items, matches } = page
  if (items.length === 0) terminal.print('No locked row fits.')
  else for (const line of lockTable(items, Date.now())) terminal.print(line)
  if (matches > items.length) terminal.print(`These are ${items.length} of ${matches}: use filters, or see --limit.`)
  for (const line of missingText(page)) terminal.print(line)
}

async function clients({ client, terminal, values }: Call): Promise<void> {
  const answer = await client.get<{ items: ClientView[]; unavailable: string[] }>('/clients')
  if (values.json) return terminal.print(JSON.stringify(answer))
  const { items, unavailable } = answer
  if (items.length === 0) terminal.print('No client is connected.')
  else for (const line of clientTable(items, Date.now())) terminal.print(line)
  if (unavailable.length > 0) terminal.print(`Not complete, because gateways do not answer: ${unavailable.join(', ')}`)
}
