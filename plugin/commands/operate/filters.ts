// The options of the commands that choose transactions.
import { STAGES, type TransactionFilter } from '../../../tc-core/operator/operator.ts'
import { LIVE_ONLY, type Scope, whyFutile } from '../../admin/api/futile-filter.ts'
import { millisecondsOf } from '../../config/options/units.ts'
import { invalid } from '../../system/invalid.ts'
import type { Command } from '../common/command.ts'

type Field = keyof TransactionFilter
/** `read` throws if the text is wrong. Without it, the text itself is the value. */
type Filter = readonly [flags: string, description: string, read?: (text: string, now: number) => number]

/** Parses a duration into ms. Returns NaN if the text is not a duration, or has a sign. */
function durationOf(text: string): number {
  return /^\d/.test(text) ? millisecondsOf(text) : Number.NaN
}

/** Parses a time, or a duration that says how long ago it was. A time without a zone is local time. */
function timeOf(text: string, now: number): number {
  const ago = durationOf(text)
  const time = Number.isNaN(ago) ? parseTime(text.trim()) : now - ago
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

export function ms(text: string): number {
  const duration = durationOf(text)
  if (Number.isNaN(duration)) throw invalid(`${text} is no duration: write for example 30s, 10m, 2h or 1d`)
  return Math.round(duration)
}

/** The flag for each field of the filter. Commander stores a flag's value under the name of that field. */
const FILTERS: Readonly<Partial<Record<Field, Filter>>> = {
  application: ['--application <TEXT>', 'only transactions whose application name contains this text'],
  group: ['--group <TEXT>', 'only transactions whose transaction group contains this text'],
  name: ['--name <TEXT>', 'only transactions whose name contains this text'],
  stage: ['--stage <STAGE>', `only transactions in this stage: "${STAGES.join('", "')}"`],
  status: ['--status <STATUS>', 'only transactions with this Seata status, such as "RollbackFailed"'],
  resource: [
    '--resource <TEXT>',
    'only transactions with a branch whose resource id (the name of its database or TCC action) contains this text'
  ],
  row: ['--row <KEY>', 'only transactions that lock this row in AT mode, given as a primary key or as "TABLE:KEY"'],
  exact: ['--exact', 'match the application, group, name and resource as a whole'],
  from: [
    '--from <TIME>',
    'only transactions that began at or after this local time. Write "2026-05-31", "2026-05-31T14:00", or "2h" for two hours ago',
    timeOf
  ],
  to: ['--to <TIME>', 'only transactions that began before this time', timeOf],
  olderThan: [
    '--older-than <TIME>',
    'only transactions that have run for at least this long, such as "30s", "10m" or "2h"',
    ms
  ]
}

export function withFilters(command: Command): Command {
  command.optionsGroup('Filters:')
  for (const [flags, description] of Object.values(FILTERS)) command.option(flags, description)
  return command.optionsGroup('Options:')
}

/** Throws if the filter can match nothing. */
export function filterOf(
  options: Readonly<Record<string, unknown>>,
  now: number,
  scope: Scope = LIVE_ONLY
): TransactionFilter {
  const given = Object.entries(FILTERS).flatMap(([field, [, , read]]) => {
    const text = options[field]
    return text === undefined ? [] : [[field, read ? read(String(text), now) : text]]
  })
  const { search, givenUp, unconfirmed } = options
  const filter = {
    ...Object.fromEntries(given),
    ...(search !== undefined && { search }),
    ...(givenUp === true && { givenUp }),
    ...(unconfirmed === true && { unconfirmed })
  }
  const futile = whyFutile(filter, scope, now)
  if (futile) throw invalid(futile)
  return filter
}
