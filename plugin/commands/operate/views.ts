// Transactions, locks and clients as text.
import type { ClientView, Incomplete, LockPage } from '../../../gateway/operations/operations.ts'
import type { Cause, TransactionDetail, TransactionSummary } from '../../../tc-core/link/operator.ts'
import { duration, plain, short, table } from '../common/terminal.ts'

const HEAD = ['XID', 'STATUS', 'AGE', 'APPLICATION', 'NAME', 'BRANCHES', 'PROBLEM']

export function transactionTable(items: readonly TransactionSummary[], now: number): string[] {
  const rows = items.map(({ xid, server, status, begun, application, name, branches, trouble }) => [
    plain(xid),
    status,
    duration(now - begun),
    short(application, 30),
    short(name, 40),
    String(branches),
    short(trouble || (server ? `shown only, at ${server}` : ''), 120)
  ])
  return table(HEAD, rows)
}

export function causeText({ kind, branch, row, holder, by, reason }: Cause): string {
  const more = [
    branch && `branch ${branch}`,
    row && `row ${plain(row)}`,
    holder && `held by ${plain(holder)}`,
    by && `by ${plain(by)}`,
    reason && plain(reason)
  ]
  return [kind, ...more.filter(Boolean)].join(', ')
}

const at = (ms: number) => new Date(ms).toISOString()

export function transactionText(transaction: TransactionDetail, now: number): string[] {
  const { xid, status, application, group, name, begun, timeout, ended, cause, trouble } = transaction
  const { server = '', trace, branchList, events, nextAttempt, missing, actions, attempts } = transaction
  const facts: [string, string][] = [
    ['xid', plain(xid)],
    ['status', status],
    ['Java server', server],
    ['name', plain(name)],
    ['application', `${plain(application)} (group ${plain(group)})`],
    ['begun', `${at(begun)}, ${duration(now - begun)} ago; timeout ${duration(timeout)}`],
    ['ended', ended === null ? '' : at(ended)],
    ['cause', cause ? causeText(cause) : ''],
    ['problem', plain(trouble)],
    ['attempts', attempts === 0 ? '' : String(attempts)],
    ['next attempt', nextAttempt === null ? '' : at(nextAttempt)],
    ['no RM for', missing.map(plain).join(', ')],
    ['trace', plain(trace)],
    ['actions', actions.join(', ')]
  ]
  const branches = branchList.map(({ id, mode, status, resource, rows, rowCount, calls, lastAnswer }) => [
    id,
    mode,
    status,
    short(resource),
    rowText(rows, rowCount),
    String(calls),
    short(lastAnswer?.text ?? '')
  ])
  return [
    ...facts.flatMap(([name, text]) => (text === '' ? [] : [`${name.padEnd(13)} ${text}`])),
    ...(branches.length === 0
      ? []
      : ['', ...table(['BRANCH', 'MODE', 'STATUS', 'RESOURCE', 'ROWS', 'CALLS', 'LAST ANSWER'], branches)]),
    '',
    ...table(
      ['TIME', 'EVENT', 'BRANCH', 'STATUS', 'TEXT'],
      events.map(({ at: ms, kind, branch = '', status = '', text = '' }) => [
        at(ms),
        kind,
        branch,
        status,
        short(text, 200)
      ])
    )
  ]
}

const MAX_ROWS = 3

/** Who repairs data has to know the rows. */
function rowText(rows: TransactionDetail['branchList'][number]['rows'], count: number): string {
  const shown = rows.slice(0, MAX_ROWS).map(({ table, key }) => short(`${table}:${key}`))
  return [...shown, ...(count > shown.length ? [`… (${count})`] : [])].join(', ')
}

export function lockTable(items: LockPage['items'], now: number): string[] {
  const rows = items.map(({ resource, table, key, xid, branch, waiting }) => [
    short(table),
    short(key),
    short(resource),
    plain(xid),
    branch,
    waiting.map(({ xid, at, count }) => `${plain(xid)} (${count}x, ${duration(now - at)} ago)`).join(', ')
  ])
  return table(['TABLE', 'KEY', 'RESOURCE', 'HELD BY', 'BRANCH', 'REFUSED TO'], rows)
}

export function clientTable(items: readonly ClientView[], now: number): string[] {
  const rows = items.map(
    ({ application, role, address, version, group, gateway, since, requests, calls, resources }) => [
      short(application, 30),
      role,
      address,
      short(version, 20),
      short(group, 30),
      short(gateway, 30),
      duration(now - since),
      String(requests),
      String(calls),
      short(resources.join(', '))
    ]
  )
  const head = [
    'APPLICATION',
    'ROLE',
    'ADDRESS',
    'VERSION',
    'GROUP',
    'GATEWAY',
    'SINCE',
    'REQUESTS',
    'CALLS',
    'RESOURCES'
  ]
  return table(head, rows)
}

/** What is missing in a list. */
export function missingText({ unavailable, reasons = [] }: Incomplete): string[] {
  const silent =
    unavailable.length === 0 ? [] : [`Not complete, because fragments do not answer: ${unavailable.join(', ')}`]
  return [...silent, ...reasons]
}
