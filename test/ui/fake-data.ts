// Transactions, locks, clients and a cluster for the fake server: every kind of trouble, and texts that try to break the pages.

import type { ClientView } from '../../gateway/operations/operations.ts'
import type { ClusterAnswer } from '../../plugin/admin/api/cluster-view.ts'
import { statusOf } from '../../plugin/admin/api/status.ts'
import type { Status } from '../../plugin/admin/api/status-view.ts'
import type { RecentEvent } from '../../plugin/admin/events/event-log.ts'
import type { Rate } from '../../plugin/admin/events/rates.ts'
import type { EventKind } from '../../plugin/backend/change.ts'
import type { ConflictReport } from '../../tc-core/operator/operator.ts'
import {
  type BranchDetail,
  type LockDetail,
  stageOf,
  type TransactionDetail,
  type TransactionEvent,
  type TransactionSummary
} from '../../tc-core/operator/operator.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'

export const STORAGE = 'jdbc:mysql://10.0.3.7:3306/storage'
export const ACCOUNT = 'jdbc:mysql://10.0.3.8:3306/account'
const NOTHING: Pick<TransactionDetail, 'trace' | 'events' | 'nextAttempt' | 'missing' | 'actions'> = {
  trace: '',
  events: [],
  nextAttempt: null,
  missing: [],
  actions: []
}

/** Line breaks, markup, quotes, a formula, a mark that turns the direction around, and no place to break a line. */
export const EVIL = `=1+1"'<script>document.title='evil'</script>\r\n\u202egnp.exe ${'x'.repeat(400)}`

export const DIRTY = '10.0.0.21:8091:5930261794513412097'
export const RETRYING = '10.0.0.21:8091:5930261794513412098'
export const OPEN = '10.0.0.21:8091:5930261794513412099'
export const EVIL_XID = '10.0.0.21:8091:59302617945134120\'"<b>'

export function transaction(
  more: Partial<TransactionDetail> & { status: keyof typeof GlobalStatus }
): TransactionDetail {
  return {
    xid: DIRTY,
    application: 'order-service',
    group: 'order_tx_group',
    name: 'create-order',
    stage: stageOf(GlobalStatus[more.status]),
    begun: Date.now() - 60_000,
    timeout: 60_000,
    ended: null,
    cause: null,
    branches: more.branchList?.length ?? 0,
    attempts: 0,
    trouble: '',
    branchList: [],
    ...NOTHING,
    ...more
  }
}

function branch(id: string, more: Partial<BranchDetail>): BranchDetail {
  return {
    id,
    mode: 'AT',
    status: 'Registered',
    resource: STORAGE,
    client: 'storage-service:10.0.2.11:51422',
    rows: [{ table: 'storage_tbl', key: '4711' }],
    rowCount: 1,
    applicationData: '',
    done: false,
    calls: 0,
    called: false,
    lastAnswer: null,
    ...more
  }
}

function dirty(now: number): TransactionDetail {
  const begun = now - 7_380_000
  const failed = 'PhaseTwo_RollbackFailed_Unretryable'
  const decided = begun + 2_140
  return transaction({
    status: 'RollbackFailed',
    begun,
    cause: { kind: 'branch-failed', branch: '5930261794513412102', reason: 'Insufficient balance: 12.50 < 99.00' },
    attempts: 1,
    trouble: `The RM of ${STORAGE} can never roll back: most likely others have changed the rows since.`,
    trace: '4bf92f3577b34da6a3ce929d0e0e4736',
    actions: ['retry', 'mark', 'give-up', 'release'],
    branchList: [
      branch('5930261794513412101', {
        status: failed,
        calls: 1,
        lastAnswer: { at: decided + 60, status: failed, text: '' }
      }),
      branch('5930261794513412102', {
        status: 'PhaseTwo_Rollbacked',
        resource: ACCOUNT,
        client: 'account-service:10.0.2.14:40112',
        rows: [{ table: 'account_tbl', key: 'U100001' }],
        done: true,
        calls: 1,
        lastAnswer: { at: decided + 28, status: 'PhaseTwo_Rollbacked', text: '' }
      })
    ],
    events: [
      { at: begun, kind: 'begin', status: 'Begin' },
      { at: begun + 120, kind: 'register', branch: '5930261794513412101' },
      { at: begun + 1_480, kind: 'register', branch: '5930261794513412102' },
      {
        at: begun + 2_020,
        kind: 'report',
        branch: '5930261794513412102',
        status: 'PhaseOne_Failed',
        text: 'Insufficient balance: 12.50 < 99.00'
      },
      { at: decided, kind: 'decision', status: 'Rollbacking' },
      { at: decided + 28, kind: 'answer', branch: '5930261794513412102', status: 'PhaseTwo_Rollbacked' },
      { at: decided + 60, kind: 'answer', branch: '5930261794513412101', status: failed },
      { at: decided + 60, kind: 'failed', status: 'RollbackFailed' }
    ]
  })
}

function retrying(now: number): TransactionDetail {
  const begun = now - 1_510_000
  const resource = 'reservationTccAction'
  const attempts = 148
  const tries = Array.from({ length: 20 }, (_, i): TransactionEvent[] => [
    { at: begun + 61_000 + i * 10_000, kind: 'no-answer', branch: '5930261794513412112', text: 'not-connected' }
  ])
  return transaction({
    xid: RETRYING,
    status: 'TimeoutRollbackRetrying',
    name: 'book-trip',
    application: 'travel-service',
    group: 'travel_tx_group',
    begun,
    cause: { kind: 'timeout' },
    attempts,
    nextAttempt: now + 6_000,
    missing: [resource],
    trouble: `No RM of ${resource} is connected.`,
    actions: ['retry', 'pause', 'mark', 'give-up'],
    branchList: [
      branch('5930261794513412112', {
        mode: 'TCC',
        resource,
        client: 'hotel-service:10.0.2.31:40001',
        rows: [],
        rowCount: 0,
        applicationData: '{"actionContext":{"action-start-time":1797974634369,"hotel":"Seeblick","nights":3}}',
        calls: attempts,
        lastAnswer: { at: now - 4_000, status: '', text: 'not-connected' }
      }),
      branch('5930261794513412113', { status: 'PhaseTwo_Rollbacked', done: true, calls: 1 })
    ],
    events: [
      { at: begun, kind: 'begin', status: 'Begin' },
      { at: begun + 40, kind: 'register', branch: '5930261794513412112' },
      { at: begun + 90, kind: 'register', branch: '5930261794513412113' },
      { at: begun + 60_000, kind: 'decision', status: 'TimeoutRollbacking' },
      { at: begun + 60_020, kind: 'answer', branch: '5930261794513412113', status: 'PhaseTwo_Rollbacked' },
      ...tries.flat()
    ]
  })
}

function open(now: number): TransactionDetail {
  return transaction({
    xid: OPEN,
    status: 'Begin',
    name: 'pay-invoice',
    application: 'billing-service',
    begun: now - 12_000,
    trouble: `It waits for row storage_tbl:4711, which ${DIRTY} has locked.`,
    actions: ['rollback'],
    branchList: [
      branch('5930261794513412120', { resource: ACCOUNT, rows: [{ table: 'account_tbl', key: 'U100002' }] })
    ],
    events: [
      { at: now - 12_000, kind: 'begin', status: 'Begin' },
      { at: now - 11_800, kind: 'register', branch: '5930261794513412120' },
      { at: now - 2_000, kind: 'refused', text: DIRTY }
    ]
  })
}

function evil(now: number): TransactionDetail {
  return transaction({
    xid: EVIL_XID,
    status: 'CommitRetrying',
    name: EVIL,
    application: EVIL,
    group: EVIL,
    begun: now - 300_000,
    cause: { kind: 'operator', by: EVIL, reason: EVIL },
    attempts: 3,
    trouble: EVIL,
    actions: ['retry', 'pause', 'mark', 'give-up'],
    branchList: [
      branch('5930261794513412130', {
        resource: EVIL,
        client: EVIL,
        rows: [{ table: EVIL, key: EVIL }],
        applicationData: EVIL,
        lastAnswer: { at: now - 1_000, status: 'PhaseTwo_CommitFailed_Retryable', text: EVIL }
      })
    ],
    events: [
      { at: now - 300_000, kind: 'begin', status: 'Begin' },
      {
        at: now - 1_000,
        kind: 'answer',
        branch: '5930261794513412130',
        status: 'PhaseTwo_CommitFailed_Retryable',
        text: EVIL
      }
    ]
  })
}

export function details(now = Date.now()): TransactionDetail[] {
  return [open(now), evil(now), retrying(now), dirty(now)]
}

const APPLICATIONS = ['order-service', 'billing-service', 'travel-service', 'stock-service']
const NAMES = ['create-order', 'pay-invoice', 'book-trip', 'move-stock', 'refund']

/** A long list, made item by item, the newest first. */
export function usual(i: number, now: number): TransactionSummary {
  const ended = now - i * 37
  const status = i % 19 === 3 ? 'Rollbacked' : 'Committed'
  return {
    ...transaction({ status, name: i === 70_000 ? 'needle' : NAMES[i % 5]!, application: APPLICATIONS[i % 4]! }),
    xid: `10.0.0.21:8091:${5930261794500000000n - BigInt(i)}`,
    begun: ended - 80 - (i % 300),
    ended,
    branches: 1 + (i % 3),
    cause: i % 57 === 3 ? { kind: 'timeout' } : { kind: 'requested' }
  }
}

export function locks(now = Date.now()): LockDetail[] {
  const row = (table: string, key: string, xid: string, branchId: string, resource = STORAGE): LockDetail => {
    return { resource, table, key, xid, branch: branchId, waiting: [] }
  }
  return [
    row('account_tbl', 'U100002', OPEN, '5930261794513412120', ACCOUNT),
    {
      ...row('storage_tbl', '4711', DIRTY, '5930261794513412101'),
      waiting: [{ xid: OPEN, at: now - 2_000, count: 31 }]
    },
    row(EVIL, EVIL, EVIL_XID, '5930261794513412130', EVIL)
  ]
}

export function clients(now = Date.now()): ClientView[] {
  const client = (application: string, host: string, role: 'TM' | 'RM', resources: string[] = []): ClientView => ({
    gateway: 'g1',
    application,
    group: `${application.split('-')[0]}_tx_group`,
    address: `${host}:${40_000 + host.length}`,
    role,
    version: '2.6.0',
    resources,
    requests: role === 'TM' ? 2 : 0,
    calls: role === 'RM' ? 1 : 0,
    since: now - 86_400_000
  })
  return [
    client('order-service', '10.0.2.10', 'TM'),
    client('order-service', '10.0.2.9', 'TM'),
    { ...client('storage-service', '10.0.2.11', 'RM', [STORAGE]), transport: 'gRPC' },
    client('account-service', '10.0.2.14', 'RM', [ACCOUNT]),
    client(EVIL, '10.0.2.15', 'RM', [EVIL])
  ]
}

export function cluster(): ClusterAnswer {
  const replica = (fragment: number, leads: boolean, index = 18_204) => ({
    fragment,
    role: leads ? ('leader' as const) : ('follower' as const),
    term: 4,
    index,
    trouble: null,
    progress: null,
    transactions: 12,
    maxTransactions: 500_000,
    locks: 31,
    requests: 90_000,
    appends: 4_000,
    inflight: 0,
    snapshotIndex: 18_000
  })
  const member = (name: string, i: number, leads: number) => ({
    name,
    address: `10.0.0.1${i}:9091`,
    role: 'member' as const,
    up: true,
    version: '0.3.0',
    trouble: null,
    replicas: [0, 1, 2].map((fragment) =>
      replica(fragment, fragment === leads, 18_204 - (i === 2 && fragment === 0 ? 3 : 0))
    )
  })
  const space = { usedBytes: 412 * 2 ** 20, quotaBytes: 8 * 2 ** 30 }
  return {
    ok: false,
    troubles: ['fragment 2: it has no leader', 'node n3: no link'],
    store: 'etcd://10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379',
    tables: [
      {
        resource: 'jdbc:mysql://db/stock',
        table: 'stock',
        homes: [0, 1, 2],
        to: null,
        waitsFor: [],
        rate: 21_400,
        movedAtRate: 9_800
      },
      {
        resource: 'jdbc:mysql://db/order',
        table: 'orders',
        homes: [],
        to: [2],
        waitsFor: [1],
        rate: 3_100,
        movedAtRate: 3_050
      }
    ],
    stores: [
      {
        store: 0,
        url: 'etcd://10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379',
        trouble: null,
        fragments: [0, 1, 2],
        members: (['leader', 'follower', 'follower'] as const).map((role, i) => ({
          name: `etcd-${i + 1}`,
          address: `10.0.0.${i + 1}:2379`,
          role,
          trouble: null,
          lag: i * 2,
          ...space
        })),
        spare: 1,
        ...space
      }
    ],
    members: [
      member('n1', 1, 0),
      member('n2', 2, 1),
      { name: 'n3', address: '10.0.0.13:9091', role: 'member', up: false, version: null, trouble: null, replicas: null }
    ],
    fragments: [
      { fragment: 0, leader: 'n1' },
      { fragment: 1, leader: 'n2' },
      { fragment: 2, leader: null }
    ],
    gateways: [{ name: 'g1', transaction: '10.0.0.21:8091', control: '10.0.0.21:7091' }]
  }
}

/** What has happened lately: one event of every kind. */
export function happened(now = Date.now()): RecentEvent[] {
  const events: [EventKind, string, string, string, string][] = [
    ['action', 'mark', DIRTY, EVIL, EVIL],
    ['leader', 'leads', 'n2', '0, 3', ''],
    ['node', 'lost', 'n1', '', ''],
    ['trouble', 'began', 'n2', 'the store does not answer', ''],
    ['group', 'moved', 'shop_tx_group', 'nodes', ''],
    ['upgrade', 'confirmed', '', '5', '']
  ]
  return events.map(([kind, event, subject, text, by], i) => ({
    at: now - i * 40_000,
    gateway: 'g1',
    kind,
    event,
    subject,
    text,
    by
  }))
}

export function rates(): Rate[] {
  return Array.from({ length: 60 }, (_, i) => {
    const begun = 90 + (i % 7)
    const counts = { begun, committed: begun * 0.9, rolledBack: begun * 0.1, failures: i > 40 ? 8 : 0, noAnswer: 0 }
    return { age: (59 - i) * 10_000, ...counts, p50: 1.2, p99: 9 + (i % 3) }
  })
}

export function status(isFine: boolean): Status {
  const since = Date.now() - 90_000
  const alert = { kind: 'no-leader', title: '', text: '', since, subjects: ['fragment 3'], count: 1, page: 'cluster' }
  const alerts = isFine ? [] : [alert, { ...alert, kind: 'of-a-later-version', title: EVIL, subjects: [EVIL] }]
  const node = { name: 'n1', role: 'node', cpu: isFine ? 20 : 75, memory: 9, transactions: 1, alerts } as const
  return statusOf([{ ...node, name: 'g1', role: 'gateway', cpu: 12, transactions: null }, node], isFine ? [] : ['g2'])
}

/** Each of these transactions has blocked others an hour ago. */
export function conflicts(transactions: readonly TransactionSummary[]): ConflictReport {
  const row = { resource: STORAGE, table: 'storage_tbl', key: '17' }
  const tally = { refusals: 31, last: Date.now() - 3_000_000 }
  const holders = transactions
    .filter(({ xid }) => xid === EVIL_XID)
    .map((one) => ({ xid: one.xid, ...tally, first: tally.last, row, transaction: one }))
  return { refusals: 31 * holders.length, rows: holders.map(({ xid }) => ({ ...row, ...tally, holder: xid })), holders }
}
