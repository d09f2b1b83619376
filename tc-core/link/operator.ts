// What operators ask the leader of a fragment, and what they can do to a transaction. Gateways send it as JSON in the message Operate, because it is
// sent rarely, and fields can be added later. The HTTP API returns the same objects.
import { GlobalStatus } from '../wire/messages/codes.ts'

/** Where a transaction is on its way. `failed`: phase two was given up, and somebody has to act. */
export const STAGES = ['open', 'committing', 'rolling-back', 'paused', 'failed', 'ended'] as const
export type Stage = (typeof STAGES)[number]

const STAGE: Readonly<Record<number, Stage | undefined>> = {
  [GlobalStatus.Begin]: 'open',
  [GlobalStatus.Committing]: 'committing',
  [GlobalStatus.CommitRetrying]: 'committing',
  [GlobalStatus.AsyncCommitting]: 'committing',
  [GlobalStatus.Rollbacking]: 'rolling-back',
  [GlobalStatus.RollbackRetrying]: 'rolling-back',
  [GlobalStatus.TimeoutRollbacking]: 'rolling-back',
  [GlobalStatus.TimeoutRollbackRetrying]: 'rolling-back',
  [GlobalStatus.StopCommitOrCommitRetry]: 'paused',
  [GlobalStatus.StopRollbackOrRollbackRetry]: 'paused',
  [GlobalStatus.CommitFailed]: 'failed',
  [GlobalStatus.RollbackFailed]: 'failed',
  [GlobalStatus.TimeoutRollbackFailed]: 'failed',
  [GlobalStatus.CommitRetryTimeout]: 'failed',
  [GlobalStatus.RollbackRetryTimeout]: 'failed'
}

export function stageOf(status: number): Stage {
  return STAGE[status] ?? 'ended'
}

/**
 * `retry`: call the RMs now, also if the transaction was given up. `pause`, `resume`: stop and continue phase two. `rollback`: roll back an open
 * transaction. `mark`: the data were repaired by hand, of one branch or of all. `give-up`: nobody will repair them; the transaction is forgotten.
 * `release`: free one row.
 */
export const ACTIONS = ['retry', 'pause', 'resume', 'rollback', 'mark', 'give-up', 'release'] as const
export type ActionName = (typeof ACTIONS)[number]

export interface RowName {
  readonly resource: string
  readonly table: string
  readonly key: string
}

export interface Action {
  readonly action: ActionName
  readonly xid: string
  /** For `mark`: only this branch. */
  readonly branch?: string
  /** For `mark`: what the data are now. It must be what was decided. */
  readonly outcome?: 'committed' | 'rolled-back'
  /** For `release`. */
  readonly row?: RowName
}

/** Who acts, and why. */
export interface Actor {
  readonly by: string
  readonly reason: string
  /** `ip:port` of the caller, for the audit log. Nodes ignore it. */
  readonly from?: string
}

/** What stays in the database or service of a branch that no RM is asked about again. */
export type Remains = 'undo-log' | 'prepared' | 'reserved' | 'changes' | 'nothing'

/** What an action does, or why it is not possible. Texts for people are made from this. */
export interface ActionPlan {
  readonly xid: string
  /** Null if the action is possible. `code` is stable, `text` is English. */
  readonly refused: { readonly code: string; readonly text: string } | null
  /** Data can become wrong, so the user has to type the XID. */
  readonly dangerous: boolean
  /** Seata's names. `after` is the status right after the action. */
  readonly status: { readonly before: string; readonly after: string }
  readonly branches: readonly {
    readonly id: string
    readonly mode: string
    readonly resource: string
    /** `called`: its RM is asked again. `forgotten`: it never will be. `kept`: nothing changes for now. */
    readonly fate: 'called' | 'forgotten' | 'kept'
    readonly remains: Remains
  }[]
  /**
   * The first of the rows that become free, and how many there are. If the transaction has more than 5,000 rows, they are not compared: a row that several
   * branches hold counts for each of them, and may stay locked.
   */
  readonly rows: readonly RowName[]
  readonly rowCount: number
}

/** Why a transaction was decided as it was. */
export interface Cause {
  /**
   * `requested`: by the TM. `lock-conflict`: by the TM, after a branch did not get a row that `holder` had. `branch-failed`: by the TM, after a branch
   * reported that its work failed. `timeout`: nobody decided in time. `refused-commit`: the TM wanted to commit, but a branch could not. `engine`: by the
   * engine of a saga. `operator`: see `by` and `reason`. `unknown`: the leader of that time is gone.
   */
  readonly kind:
    | 'requested'
    | 'lock-conflict'
    | 'branch-failed'
    | 'timeout'
    | 'refused-commit'
    | 'engine'
    | 'operator'
    | 'unknown'
  readonly branch?: string
  /** `table:key`. */
  readonly row?: string
  readonly holder?: string
  readonly by?: string
  readonly reason?: string
}

/** Something that happened to a transaction. */
export interface TransactionEvent {
  /** Unix ms. */
  readonly at: number
  /**
   * `begin`; `register`, `refused` (a row was locked), `report`: requests of the RM; `decision`; `call`, `answer`, `no-answer`: phase two of a branch;
   * `failed`: given up; `action`: by an operator; `leader`: another node took over, and knows no times from before; `end`.
   */
  readonly kind:
    | 'begin'
    | 'register'
    | 'refused'
    | 'report'
    | 'decision'
    | 'call'
    | 'answer'
    | 'no-answer'
    | 'failed'
    | 'action'
    | 'leader'
    | 'end'
  readonly branch?: string
  /** Seata's name of the new status, of the transaction or the branch. */
  readonly status?: string
  /** The RM's message, the XID of the transaction that holds the row, or the operator and the reason. */
  readonly text?: string
}

/** A transaction in a list. Live and ended ones have the same fields. */
export interface TransactionSummary {
  readonly xid: string
  /** The Java servers that serve it; missing if our own nodes do. */
  readonly server?: string
  readonly application: string
  readonly group: string
  readonly name: string
  /** Seata's name. */
  readonly status: string
  readonly stage: Stage
  /** Unix ms. */
  readonly begun: number
  /** In ms after `begun`. */
  readonly timeout: number
  /** Unix ms; null while it is live. */
  readonly ended: number | null
  readonly cause: Cause | null
  readonly branches: number
  /** How often phase two was tried without success. */
  readonly attempts: number
  /** The RM's last message, or why it could not be asked; empty if all is well. */
  readonly trouble: string
}

export interface BranchDetail {
  readonly id: string
  /** `AT`, `TCC`, `SAGA`, `XA` or `SAGA_ANNOTATION`. */
  readonly mode: string
  /** Seata's name. */
  readonly status: string
  readonly resource: string
  /** `application:ip:port` of the connection that registered it. */
  readonly client: string
  /** The first of its rows, and how many there are. */
  readonly rows: readonly { readonly table: string; readonly key: string }[]
  readonly rowCount: number
  /** The first part of the application data. */
  readonly applicationData: string
  /** Phase two is complete for this branch. */
  readonly done: boolean
  /** How often its RM was called. */
  readonly calls: number
  /** The RM has the call and has not answered yet. */
  readonly called: boolean
  /** What the RM last answered, or why it could not be asked. */
  readonly lastAnswer: { readonly at: number; readonly status: string; readonly text: string } | null
}

export interface TransactionDetail extends TransactionSummary {
  /** The id of the client's trace; empty if there is none. */
  readonly trace: string
  readonly branchList: readonly BranchDetail[]
  /** In the order of time. */
  readonly events: readonly TransactionEvent[]
  /** When phase two is tried again (Unix ms); null if it is not. */
  readonly nextAttempt: number | null
  /** Resources for which no RM is connected. */
  readonly missing: readonly string[]
  /** What an operator can do now. */
  readonly actions: readonly ActionName[]
}

export interface LockDetail extends RowName {
  readonly xid: string
  readonly branch: string
  /** Refused requests for this row, the newest first. */
  readonly waiting: readonly { readonly xid: string; readonly at: number; readonly count: number }[]
}

/** All fields are optional; a transaction has to fit all that are given. Texts match if they are contained, except `xid` and `row`. */
export interface TransactionFilter {
  readonly xid?: string
  readonly application?: string
  readonly group?: string
  readonly name?: string
  readonly stage?: Stage
  /** Seata's name. */
  readonly status?: string
  readonly resource?: string
  /** A primary key, or `table:key`. */
  readonly row?: string
  /** Begun at this time or later, and before that time (Unix ms). */
  readonly from?: number
  readonly to?: number
  /** Open or undecided for at least this long (ms). */
  readonly olderThan?: number
}

/** Where a list continues: after this transaction. Lists begin with the newest one. */
export interface Cursor {
  readonly begun: number
  readonly xid: string
}

export interface LockFilter {
  readonly xid?: string
  readonly resource?: string
  readonly table?: string
  readonly key?: string
}

/** Numbers of one fragment for the overview. */
export interface FragmentOverview {
  readonly stages: Readonly<Partial<Record<Stage, number>>>
  readonly locks: number
  /** The transactions that need a person, the oldest first, at most 100. */
  readonly failed: readonly TransactionSummary[]
  /** Phase two has been tried for long, the oldest first, at most 100. */
  readonly retrying: readonly TransactionSummary[]
  readonly oldest: TransactionSummary | null
}

/** What the leader of a fragment can be asked, by `ask`. */
export type FragmentRequest =
  | { readonly ask: 'overview' }
  | {
      readonly ask: 'transactions'
      readonly filter: TransactionFilter
      readonly limit: number
      readonly after?: Cursor
    }
  | { readonly ask: 'transaction'; readonly xid: string }
  | { readonly ask: 'locks'; readonly filter: LockFilter; readonly limit: number }
  | { readonly ask: 'history'; readonly filter: TransactionFilter; readonly limit: number; readonly after?: Cursor }
  | { readonly ask: 'plan'; readonly action: Action }
  | { readonly ask: 'act'; readonly action: Action; readonly actor: Actor }

export interface FragmentAnswers {
  readonly overview: FragmentOverview
  /** `matches`: how many live transactions fit, on all pages. */
  readonly transactions: { readonly items: readonly TransactionSummary[]; readonly matches: number }
  readonly transaction: { readonly transaction: TransactionDetail | null }
  readonly locks: { readonly items: readonly LockDetail[]; readonly matches: number }
  /** `more`: there may be further ones after the last item. */
  readonly history: { readonly items: readonly TransactionSummary[]; readonly more: boolean }
  readonly plan: ActionPlan
  /** The plan that was carried out, or refused. */
  readonly act: ActionPlan
}
