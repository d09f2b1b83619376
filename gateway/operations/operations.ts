// What every gateway can tell operators about the whole cluster, and do for them. The HTTP API, the pages, the command
// line and the endpoints of Seata's console all use it.
import { flag, list, object, oneOf, orNull, type TypeOf, text, time, whole } from '../../tc-core/base/json-schema.ts'
import {
  type Action,
  type ActionPlan,
  type Actor,
  CONFLICTS,
  type Cursor,
  FRAGMENT_OVERVIEW,
  LIMITS,
  LOCK,
  type LockFilter,
  SEARCHED,
  SUMMARY,
  type TransactionDetail,
  type TransactionFilter
} from '../../tc-core/operator/operator.ts'

const incomplete = {
  unavailable: list(whole('Number of a fragment'), 'Fragments that did not answer, or only in part')
}
const reasons = { reasons: list(text('A reason'), 'Why they did not answer') }
export type Incomplete = Pick<LockPage, 'unavailable' | 'reasons'>

const { retryingCount, paused, groups, hold, ...ofFragments } = FRAGMENT_OVERVIEW.properties
export const OVERVIEW = object({ ...ofFragments, ...incomplete }, 'The state of all transactions', {
  ...reasons,
  retryingCount,
  paused,
  groups,
  hold,
  lacksJavaLocks: { type: 'boolean', description: 'Java servers may have further locked rows' } as const
})

export const PAGE = object(
  {
    items: list(SUMMARY, 'The newest first'),
    matches: orNull(whole('How many fit, on all pages; null for ended ones, and for a search')),
    next: orNull(text('Value of `after` for the next page; null if this is the last one')),
    ...incomplete
  },
  'A page of transactions',
  {
    ...reasons,
    searched: SEARCHED,
    suggestions: list(
      text('A text to search for'),
      'For a search: the numbers and e-mail addresses in its text, to try if no page has a result'
    )
  }
)
/** The API turns the cursor into a text. */
export type TransactionPage = Omit<TypeOf<typeof PAGE>, 'next'> & { readonly next: Cursor | null }

export const LOCKS = object(
  { items: list(LOCK, 'Locked rows, first those that others wait for'), matches: whole('How many fit'), ...incomplete },
  'Locked rows',
  reasons
)
export type LockPage = TypeOf<typeof LOCKS>

export const RANKING = object({ ...CONFLICTS.properties, ...incomplete }, CONFLICTS.description, {
  ...reasons,
  ...LIMITS
})
export type Ranking = TypeOf<typeof RANKING>

const client = object(
  {
    gateway: text('Name of the gateway'),
    application: text('Name of the application'),
    group: text('Its transaction group'),
    address: text('ip:port'),
    role: oneOf(['TM', 'RM'], 'TM: it begins transactions. RM: it does the work of branches'),
    version: text("Version of Seata's client; empty if it did not say"),
    resources: list(text('Id of a resource'), 'Resources that it serves, as RM'),
    requests: whole('Requests that wait for an answer'),
    calls: whole('Phase-two calls that it has not answered'),
    since: time('When it connected')
  },
  'A connected client. TM and RM of one process have a connection each',
  {
    transport: oneOf(['TCP', 'gRPC'], 'How it is connected'),
    isNodeClient: flag('It is our client for Node.js, whose version is that of the protocol which it speaks')
  }
)
export type ClientView = TypeOf<typeof client>

export const CLIENTS = object(
  { items: list(client, 'Connected clients'), unavailable: list(text('Name'), 'Gateways that did not answer') },
  'The clients of all gateways'
)

export const HOLD_END = object(
  {
    wasOnHold: flag('The coordinator was on hold before this request'),
    refused: orNull(text('Why the hold goes on, in English; null if it does not'))
  },
  'What has become of the hold'
)

export type HoldEnd = TypeOf<typeof HOLD_END>

export interface Operations {
  overview(): Promise<TypeOf<typeof OVERVIEW>>
  /**
   * @param ended the ended transactions, from the history. Without it, a filter with `search` finds both kinds
   * @param named a search may leave out all but matches in ids and labels
   */
  transactions(
    filter: TransactionFilter,
    page: { readonly limit: number; readonly after?: Cursor; readonly ended: boolean; readonly named?: boolean }
  ): Promise<TransactionPage>
  /** Live or ended; null if neither is known. Rejects if its fragment does not answer. */
  transaction(xid: string): Promise<TransactionDetail | null>
  locks(filter: LockFilter, limit: number): Promise<LockPage>
  /** The rows and transactions that have blocked others within `range` ms. */
  conflicts(range: number): Promise<Ranking>
  /** The clients of all gateways. */
  clients(): Promise<TypeOf<typeof CLIENTS>>
  plan(action: Action): Promise<ActionPlan>
  /** The plan that was carried out; or, with `refused`, why it was not. */
  act(action: Action, actor: Actor): Promise<ActionPlan>
  /** Rejects if a fragment does not answer. It can then be repeated. */
  endHold(actor: Actor): Promise<HoldEnd>
}
