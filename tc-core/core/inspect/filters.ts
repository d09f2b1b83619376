// The filters of lists: which fields there are, and which transactions and locks fit.
import { wasGivenUp } from '../../operator/given-up.ts'
import { type LockFilter, STAGES, type TransactionFilter } from '../../operator/operator.ts'
import { nameFits } from '../../operator/operator-lists.ts'
import { problemKeyOf } from '../../operator/problem-groups.ts'
import { statusName } from '../../wire/messages/codes.ts'
import { shownResource } from '../../wire/shown-resource.ts'
import type { Branch, Session } from '../model/global-session.ts'
import { loggedKey, type Row } from '../model/lock-key.ts'
import type { Holding } from '../model/lock-owner.ts'
import { isUnconfirmed } from '../step/logged-notes.ts'
import { stageIn } from '../step/stage.ts'
import { attentionOf, troubledOf } from './overview.ts'

/** What each field accepts. A table, so that a field that is missing here is an error. */
type Kinds<F> = { readonly [K in keyof F]-?: 'text' | 'number' | 'flag' | readonly string[] }

export const TRANSACTION_FIELDS: Kinds<TransactionFilter> = {
  search: 'text',
  xid: 'text',
  application: 'text',
  group: 'text',
  name: 'text',
  stage: STAGES,
  status: 'text',
  resource: 'text',
  row: 'text',
  from: 'number',
  to: 'number',
  olderThan: 'number',
  exact: 'flag',
  problem: 'text',
  givenUp: 'flag',
  unconfirmed: 'flag'
}

export const LOCK_FIELDS: Kinds<LockFilter> = {
  xid: 'text',
  resource: 'text',
  table: 'text',
  key: 'text',
  exact: 'flag'
}

const IS_KIND = {
  text: (value: unknown) => typeof value === 'string',
  number: Number.isFinite,
  flag: (value: unknown) => typeof value === 'boolean'
}

/**
 * Returns why the value is not a valid filter, or null. A field of a later version is an error too: if it were ignored,
 * the list would have transactions that were not asked for, and an operator may be about to act on all of them.
 */
export function filterError(fields: Kinds<object>, filter: unknown): string | null {
  if (typeof filter !== 'object' || filter === null || Array.isArray(filter)) return 'the filter is not an object'
  for (const [name, value] of Object.entries(filter)) {
    const kind = Object.hasOwn(fields, name) ? (fields as Record<string, Kinds<{ a: 1 }>['a']>)[name] : undefined
    if (kind === undefined) return `unknown filter: ${name.slice(0, 40)}`
    const fits = typeof kind === 'string' ? IS_KIND[kind](value) : kind.includes(value)
    if (!fits) return `the filter ${name} has a wrong value`
  }
  return null
}

export interface Matcher {
  /** Tests the fields that are known without unpacking the session. */
  fits(session: Pick<Session, 'beginTime' | 'status'>): boolean
  /** Tests everything else except `row`, which can take long: see `hasRow`. */
  fitsInDetail(session: Session): boolean
  /** Whether the filter asks for more than `fits` tests. */
  readonly isDetailed: boolean
}

export function matcherOf(filter: TransactionFilter, now: number): Matcher {
  const { application, group, name, stage, status, resource, row, from, to, olderThan, exact, problem, givenUp } =
    filter
  const first: ((session: Pick<Session, 'beginTime' | 'status'>) => boolean)[] = []
  const tests: ((session: Session) => boolean)[] = []
  if (from !== undefined) first.push(({ beginTime }) => beginTime >= from)
  if (to !== undefined) first.push(({ beginTime }) => beginTime < to)
  if (olderThan !== undefined) first.push(({ beginTime }) => now - beginTime >= olderThan)
  if (stage !== undefined) first.push((session) => stageIn(session) === stage)
  if (status !== undefined) first.push((session) => statusName(session.status) === status)
  if (application !== undefined) tests.push(({ applicationId }) => nameFits(applicationId, application, exact))
  if (group !== undefined) tests.push((session) => nameFits(session.transactionServiceGroup, group, exact))
  if (name !== undefined) tests.push(({ transactionName }) => nameFits(transactionName, name, exact))
  if (resource !== undefined) tests.push((session) => usesResource(session, resource, exact))
  if (givenUp !== undefined) tests.push(({ notes }) => wasGivenUp(notes?.list ?? []) === givenUp)
  if (filter.unconfirmed !== undefined) tests.push((session) => isUnconfirmed(session) === filter.unconfirmed)
  if (problem !== undefined) {
    const keys = new Set(problem.split(','))
    first.push((session) => stageIn(session) !== 'open')
    tests.push((session) => attentionOf(session, now) !== null && keys.has(problemKeyOf(troubledOf(session))))
  }
  return {
    fits: (session) => first.every((fits) => fits(session)),
    fitsInDetail: (session) => tests.every((fits) => fits(session)),
    isDetailed: tests.length > 0 || row !== undefined
  }
}

function usesResource({ branches, notes }: Session, resource: string, exact: boolean | undefined): boolean {
  const fits = ({ resourceId }: Branch) => nameFits(shownResource(resourceId), resource, exact)
  return branches.some(fits) || (notes?.done?.some(fits) ?? false)
}

/** Finds the rows of a branch that fit. The caller has compared the XID. */
export function rowFinderOf(filter: LockFilter): (holding: Pick<Holding, 'resourceId' | 'rows'>) => readonly Row[] {
  const { resource, table, key, exact } = filter
  const pk = key === undefined ? undefined : loggedKey(key)
  const isAny = table === undefined && pk === undefined
  const hasKey = (row: Row) =>
    pk === undefined || row.pk === pk || (pk.endsWith(row.pk) && pk === `${row.table}:${row.pk}`)
  const fits = (row: Row) => hasKey(row) && nameFits(row.table, table, exact)
  return ({ resourceId, rows }) => {
    if (resource !== undefined && !nameFits(shownResource(resourceId), resource, exact)) return NO_ROWS
    if (isAny) return rows
    // Most branches have no matching row, and then need no new array.
    return rows.some(fits) ? rows.filter(fits) : NO_ROWS
  }
}

const NO_ROWS: readonly Row[] = []
