// The names of spans, attributes and events. docs/reference/traces.md explains them.

/** The values of the API's enum, available without loading it. */
export const SpanKind = { INTERNAL: 0, SERVER: 1, CLIENT: 2 } as const
export type SpanKind = (typeof SpanKind)[keyof typeof SpanKind]

/**
 * Names of spans that are not calls. Calls are named `seata.TC/<request>` and `seata.RM/<request>`, store operations
 * `<operation> <cluster>`.
 */
export const SpanName = {
  Transaction: 'seata.transaction',
  Delay: 'seata.delay',
  Park: 'seata.park',
  Link: 'seata.link',
  Step: 'seata.fragment.step',
  Append: 'seata.log.append',
  Read: 'seata.log.read',
  Queue: 'seata.lock.queue',
  Homes: 'seata.lock.homes',
  Home: 'seata.lock.home'
} as const

/** Our own attributes. Attributes of OpenTelemetry's conventions are written literally where they are used. */
export const Attribute = {
  Xid: 'seata.xid',
  Number: 'seata.transaction.id',
  Name: 'seata.transaction.name',
  Application: 'seata.application.id',
  Group: 'seata.transaction.group',
  Status: 'seata.status',
  Reason: 'seata.reason',
  Cause: 'seata.cause',
  CauseReason: 'seata.cause.reason',
  CauseRow: 'seata.cause.row',
  CauseHolder: 'seata.cause.holder',
  Work: 'seata.work',
  Console: 'seata.console.url',
  Unconfirmed: 'seata.unconfirmed',
  GivenUp: 'seata.given_up',
  Untimed: 'seata.duration.unknown',
  UnknownMs: 'seata.unknown.ms',
  Outline: 'seata.outline',
  Upstream: 'seata.upstream',
  Branches: 'seata.branches',
  BranchId: 'seata.branch.id',
  Background: 'seata.background',
  BranchType: 'seata.branch.type',
  BranchStatus: 'seata.branch.status',
  Resource: 'seata.resource.id',
  Client: 'seata.client.id',
  Fragment: 'seata.fragment',
  Term: 'seata.term',
  Node: 'seata.node',
  Trigger: 'seata.trigger',
  Attempt: 'seata.attempt',
  Home: 'seata.home',
  Limit: 'seata.delay.limit',
  HotRow: 'seata.delay.row',
  Effects: 'seata.log.effects',
  Index: 'seata.log.index',
  Requests: 'seata.log.batch.requests',
  Bytes: 'seata.log.batch.bytes'
} as const

export const EventName = {
  Route: 'seata.route',
  Decision: 'seata.decision',
  Status: 'seata.status',
  Retry: 'seata.retry',
  LeaderChanged: 'seata.leader.changed',
  ProposedAnew: 'seata.begin.proposed.anew',
  StoreTrouble: 'seata.store.trouble',
  RmAnswer: 'seata.rm.answer'
} as const

export const isRequest = (name: string): boolean => name.startsWith('seata.TC/')
export const isRmCall = (name: string): boolean => name.startsWith('seata.RM/')
export const BEGIN = 'seata.TC/GlobalBegin'
export const REGISTER = 'seata.TC/BranchRegister'
export const RM_CALL = { commit: 'seata.RM/BranchCommit', rollback: 'seata.RM/BranchRollback' } as const
