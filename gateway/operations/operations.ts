// What every gateway can tell operators about the whole cluster, and do for them. The HTTP API, the pages, the command line and the endpoints of Seata's
// console all use it.
import type {
  Action,
  ActionPlan,
  Actor,
  Cursor,
  FragmentOverview,
  LockDetail,
  LockFilter,
  TransactionDetail,
  TransactionFilter,
  TransactionSummary
} from '../../tc-core/link/operator.ts'

/** Part of each list: the fragments that did not answer, so that their transactions are missing. */
export interface Incomplete {
  readonly unavailable: readonly number[]
  /** Why they did not answer, for people. */
  readonly reasons?: readonly string[]
}

export interface TransactionPage extends Incomplete {
  /** The newest first. */
  readonly items: readonly TransactionSummary[]
  /** How many fit, on all pages; null if that is not known, as for ended ones. */
  readonly matches: number | null
  /** Where the next page begins; null if this is the last one. */
  readonly next: Cursor | null
}

export interface LockPage extends Incomplete {
  readonly items: readonly LockDetail[]
  readonly matches: number
}

/** A connected client. TM and RM of one process have a connection each. */
export interface ClientView {
  readonly gateway: string
  readonly application: string
  readonly group: string
  readonly address: string
  readonly role: 'TM' | 'RM'
  /** Of Seata's client; empty if it did not say. */
  readonly version: string
  readonly resources: readonly string[]
  /** Requests and phase-two calls without an answer. */
  readonly requests: number
  readonly calls: number
  /** Unix ms. */
  readonly since: number
}

export interface Operations {
  overview(): Promise<FragmentOverview & Incomplete>
  /** @param ended the ended transactions, from the history */
  transactions(
    filter: TransactionFilter,
    page: { readonly limit: number; readonly after?: Cursor; readonly ended: boolean }
  ): Promise<TransactionPage>
  /** Live or ended; null if neither is known. Rejects if its fragment does not answer. */
  transaction(xid: string): Promise<TransactionDetail | null>
  locks(filter: LockFilter, limit: number): Promise<LockPage>
  /** The clients of all gateways. */
  clients(): Promise<{ readonly items: readonly ClientView[]; readonly unavailable: readonly string[] }>
  plan(action: Action): Promise<ActionPlan>
  /** The plan that was carried out; or, with `refused`, why it was not. */
  act(action: Action, actor: Actor): Promise<ActionPlan>
  /** Called for a requested action that is not carried out because its plan is refused. */
  impossible?(action: Action, actor: Actor, plan: ActionPlan): void
}

/** The same operations with another `act`, for example one that records each action. */
export function withAct(operations: Operations, act: Operations['act']): Operations {
  return {
    overview: () => operations.overview(),
    transactions: (filter, page) => operations.transactions(filter, page),
    transaction: (xid) => operations.transaction(xid),
    locks: (filter, limit) => operations.locks(filter, limit),
    clients: () => operations.clients(),
    plan: (action) => operations.plan(action),
    act
  }
}
