// The lists of Seata's console: the fields that its page and Java's classes read, pages by number, and filters.
import test from 'ava'
import { MAX_ROWS } from '../../../../plugin/admin/seata-console/locks.ts'
import { MAX_PAGE_SIZE } from '../../../../plugin/admin/seata-console/parameters.ts'
import { MAX_LISTED } from '../../../../plugin/admin/seata-console/sessions.ts'
import { EPOCH_MS, transactionId } from '../../../../tc-core/wire/xid.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { openConsole } from './console.ts'
import { BEGUN, transaction } from './fake-operations.ts'

const SESSIONS = '/api/v1/console/globalSession/query'
const LOCKS = '/api/v1/console/globalLock/query'

const xids = ({ data }: { data: { xid: string }[] }) => data.map(({ xid }) => Number(xid.split(':')[2]) - 1000)
const many = (count: number) => Array.from({ length: count }, (_, n) => transaction(n))

const branch = {
  id: '2001',
  mode: 'AT',
  status: 'PhaseTwo_RollbackFailed_Retryable',
  resource: 'jdbc:mysql://db/shop',
  client: 'shop:10.0.0.9:4711',
  rows: [],
  rowCount: 1,
  applicationData: '{}',
  done: false,
  calls: 1,
  called: false,
  lastAnswer: null
}
const events = [
  { at: BEGUN, kind: 'begin' },
  { at: BEGUN + 5, kind: 'register', branch: '2001' },
  { at: BEGUN + 9, kind: 'answer', branch: '2001' },
  { at: BEGUN + 11, kind: 'decision' }
] as const

test('a transaction has the fields of GlobalSessionVO', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = [transaction(0, { branchList: [branch], events })]
  const session = {
    xid: '10.0.0.1:8091:1000',
    transactionId: '1000',
    status: 5,
    applicationId: 'shop',
    transactionServiceGroup: 'default_tx_group',
    transactionName: 'order()',
    timeout: 60_000,
    beginTime: BEGUN,
    applicationData: null,
    gmtCreate: BEGUN,
    gmtModified: null,
    branchSessionVOs: null
  }
  t.deepEqual(await ask('GET', SESSIONS, { pageNum: 1, pageSize: 10, withBranch: 'false' }), {
    status: 200,
    code: '200',
    message: 'success',
    success: true,
    pageNum: 1,
    currPage: 1,
    pageSize: 10,
    total: 1,
    pages: 1,
    data: [session]
  })
  const { data } = await ask('GET', SESSIONS, { withBranch: 'true' })
  t.deepEqual(data, [
    {
      ...session,
      gmtModified: BEGUN + 11,
      branchSessionVOs: [
        {
          xid: '10.0.0.1:8091:1000',
          transactionId: '1000',
          branchId: '2001',
          resourceGroupId: null,
          resourceId: 'jdbc:mysql://db/shop',
          branchType: 'AT',
          status: 9,
          clientId: 'shop:10.0.0.9:4711',
          applicationData: '{}',
          gmtCreate: BEGUN + 5,
          gmtModified: BEGUN + 9
        }
      ]
    }
  ])
})

test('a transaction that ends before its branches are read has none', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = many(1)
  operations.transaction = async () => null
  t.deepEqual((await ask('GET', SESSIONS, { withBranch: 'true' })).data[0].branchSessionVOs, [])
})

test('pages have numbers, the newest first', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = many(1_042)
  const first = await ask('GET', SESSIONS, { pageNum: 1, pageSize: 10 })
  t.like(first, { total: 1_042, pages: 105 })
  t.deepEqual(xids(first), [1041, 1040, 1039, 1038, 1037, 1036, 1035, 1034, 1033, 1032])
  t.deepEqual(xids(await ask('GET', SESSIONS, { pageNum: 105, pageSize: 10 })), [1, 0])
  t.like(await ask('GET', SESSIONS, { pageNum: 2_147_483_647, pageSize: 10 }), { code: '200', total: 1_042, data: [] })
  const large = await ask('GET', SESSIONS, { pageNum: 2, pageSize: 1_000 })
  t.like(large, { pageNum: 2, pageSize: MAX_PAGE_SIZE, pages: 6 })
  t.is(xids(large)[0], 1041 - MAX_PAGE_SIZE)
})

slowTest('says so if there are more pages than can be read', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = many(MAX_LISTED + 1)
  const last = MAX_LISTED / 100
  t.is((await ask('GET', SESSIONS, { pageNum: last, pageSize: 100 })).data.length, 100)
  const beyond = await ask('GET', SESSIONS, { pageNum: last + 1, pageSize: 100 })
  t.like(beyond, { status: 200, code: '409', success: false })
  t.regex(beyond.message, /newest 10000/)
})

test('finds what began in a range of time, each end with its whole second', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = [0, 100, 399, 400, 2_000].map((n) => transaction(n))
  const second = BEGUN - 600
  const found = async (query: object) => xids(await ask('GET', SESSIONS, query as Record<string, number>)).reverse()
  t.deepEqual(await found({ timeStart: second, timeEnd: second }), [0, 100, 399])
  t.deepEqual(await found({ timeStart: second + 1_000 }), [400, 2_000])
  t.deepEqual(await found({ timeEnd: second + 1_000 }), [0, 100, 399, 400])
  t.deepEqual(await found({ timeStart: second + 5_000, timeEnd: second }), [])
})

test('passes the other filters on, without empty ones', async (t) => {
  const { operations, ask } = openConsole(t)
  const query = { xid: ' 10.0.0.1:8091:1\n', applicationId: 'shop', transactionName: 'a&b=c%', vgroup: 'g', status: 12 }
  await ask('GET', SESSIONS, query)
  await ask('GET', SESSIONS, 'xid=&applicationId=%20&status=&vgroup&timeStart=&pageNum=&withBranch=')
  t.deepEqual(operations.filters, [
    { xid: '10.0.0.1:8091:1', application: 'shop', name: 'a&b=c%', group: 'g', status: 'RollbackFailed' },
    {}
  ])
})

test('shows ended transactions to whoever asks for their status or their XID', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = [transaction(1)]
  operations.history = Array.from({ length: 30 }, (_, n) =>
    transaction(100 + n, { status: 'Committed', stage: 'ended', ended: BEGUN + 500 })
  )
  t.is((await ask('GET', SESSIONS)).total, 1)
  const committed = await ask('GET', SESSIONS, { status: 9 })
  // How many there are is not known, so there is always a next page until the last one.
  t.like(committed, { total: 11, pages: 2, data: { 0: { status: 9, gmtModified: BEGUN + 500 } } })
  t.like(await ask('GET', SESSIONS, { status: 9, pageNum: 3 }), { total: 30, pages: 3 })
  t.deepEqual(xids(await ask('GET', SESSIONS, { xid: transaction(101).xid })), [101])
})

test('a list says what is missing in it', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = many(1)
  operations.unavailable = [3]
  for (const path of [SESSIONS, LOCKS])
    t.like(await ask('GET', path), { code: '200', message: 'incomplete: fragment 3 does not answer' })
})

const lock = (n: number, more = {}) => ({
  xid: '10.0.0.1:8091:1000',
  branch: '2001',
  resource: 'jdbc:mysql://db/shop',
  table: 'stock',
  key: String(n),
  waiting: [],
  ...more
})

test('a locked row has the fields of GlobalLockVO', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.live = [transaction(0, { events })]
  operations.rows = [lock(7), lock(8, { xid: '10.0.0.1:8091:9999' })]
  const { data, total, pages } = await ask('GET', LOCKS, { pageNum: 1, pageSize: 10 })
  t.deepEqual([total, pages], [2, 1])
  t.deepEqual(data[0], {
    xid: '10.0.0.1:8091:1000',
    transactionId: '1000',
    branchId: '2001',
    resourceId: 'jdbc:mysql://db/shop',
    tableName: 'stock',
    pk: '7',
    rowKey: 'jdbc:mysql://db/shop^^^stock^^^7',
    vgroup: null,
    gmtCreate: BEGUN + 5,
    gmtModified: BEGUN + 9
  })
  t.like(data[1], { gmtCreate: null, gmtModified: null })
})

test('finds rows by each parameter', async (t) => {
  const { operations, ask } = openConsole(t)
  const at = (ms: number) => `10.0.0.1:8091:${transactionId(0, ms, 1)}`
  const [early, late] = [at(EPOCH_MS + 10_000), at(EPOCH_MS + 20_000)]
  operations.rows = [
    lock(1, { xid: early }),
    lock(2, { xid: late, branch: '2002' }),
    lock(3, { xid: late, table: 'a;b', resource: 'r' })
  ]
  const found = async (query: Record<string, string | number>) => {
    const { data, total } = await ask('GET', LOCKS, query)
    t.is(total, data.length)
    return data.map(({ pk }: { pk: string }) => pk).join()
  }
  t.is(await found({ xid: late }), '2,3')
  t.is(await found({ transactionId: early.split(':')[2]! }), '1')
  t.is(await found({ branchId: '2002' }), '2')
  t.is(await found({ tableName: 'a;b' }), '3')
  t.is(await found({ resourceId: 'r' }), '3')
  t.is(await found({ pk: '1' }), '1')
  t.is(await found({ timeStart: EPOCH_MS + 15_000 }), '2,3')
  t.is(await found({ timeEnd: EPOCH_MS + 15_000 }), '1')
})

test('says so if there are more locked rows than can be listed', async (t) => {
  const { operations, ask } = openConsole(t)
  operations.rows = Array.from({ length: MAX_ROWS + 5 }, (_, n) => lock(n))
  t.like(await ask('GET', LOCKS, { pageNum: 5, pageSize: 100 }), { code: '200', total: MAX_ROWS + 5, pages: 11 })
  t.like(await ask('GET', LOCKS, { pageNum: 6, pageSize: 100 }), { status: 200, code: '409' })
  t.like(await ask('GET', LOCKS, { branchId: '2001' }), { status: 200, code: '409' })
})
