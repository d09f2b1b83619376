// The options of the commands that choose transactions.
import { STAGES, type TransactionFilter } from '../../../tc-core/link/operator.ts'
import { invalid } from './call.ts'
import { parseDuration } from './terminal.ts'

interface Filter {
  readonly field: keyof TransactionFilter
  readonly value: string
  readonly doc: string
  /** Throws if it cannot be read. */
  read(text: string, now: number): string | number
}

const same = (text: string) => text

/** A time, or how long ago it was. Without a zone it is local time. */
function timeOf(text: string, now: number): number {
  const ago = parseDuration(text)
  const time = ago === null ? parseTime(text.trim()) : now - ago
  if (Number.isNaN(time))
    throw invalid(`${text} is no time: write for example 2026-05-31, 2026-05-31T14:00, or 2h for two hours ago`)
  return Math.round(time)
}

/** `Date.parse` alone takes a day without a time as UTC, February 30 as a day of March, and `5` as May 2001. */
function parseTime(text: string): number {
  const [, year, month, day] = (/^(\d{4})[-/.](\d\d?)[-/.](\d\d?)/.exec(text) ?? []).map(Number)
  const isWrong = day ? new Date(Date.UTC(year!, month! - 1, day)).getUTCDate() !== day : !/\d{4}/.test(text)
  return isWrong ? Number.NaN : Date.parse(/^\d{4}(-\d\d){0,2}$/.test(text) ? `${text}T00:00` : text)
}

function ms(text: string): number {
  const duration = parseDuration(text)
  if (duration === null) throw invalid(`${text} is no duration: write for example 30s, 10m, 2h or 1d`)
  return Math.round(duration)
}

export const FILTERS: Readonly<Record<string, Filter>> = {
  application: { field: 'application', value: 'TEXT', doc: 'part of the name of the application', read: same },
  group: { field: 'group', value: 'TEXT', doc: 'part of the transaction group', read: same },
  name: { field: 'name', value: 'TEXT', doc: 'part of the name of the transaction', read: same },
  stage: { field: 'stage', value: 'STAGE', doc: STAGES.join(', '), read: same },
  status: { field: 'status', value: 'STATUS', doc: "Seata's name, for example RollbackFailed", read: same },
  resource: { field: 'resource', value: 'TEXT', doc: 'part of the id of a resource', read: same },
  row: { field: 'row', value: 'KEY', doc: 'a locked row: its primary key, or TABLE:KEY', read: same },
  from: {
    field: 'from',
    value: 'TIME',
    doc: 'begun at this local time or later: 2026-05-31, 2026-05-31T14:00, or 2h ago as 2h',
    read: timeOf
  },
  to: { field: 'to', value: 'TIME', doc: 'begun before this time', read: timeOf },
  'older-than': { field: 'olderThan', value: 'TIME', doc: 'open or undecided for at least 30s, 10m, 2h …', read: ms }
}

export const FILTER_HELP = Object.entries(FILTERS)
  .map(([flag, { value, doc }]) => `  ${`--${flag} ${value}`.padEnd(20)} ${doc}\n`)
  .join('')

export function filterOf(values: Readonly<Record<string, unknown>>, now: number): TransactionFilter {
  const given = Object.entries(FILTERS).flatMap(([flag, { field, read }]) => {
    const text = values[flag]
    return typeof text === 'string' ? [[field, read(text, now)]] : []
  })
  return Object.fromEntries(given)
}
