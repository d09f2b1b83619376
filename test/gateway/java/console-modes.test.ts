// What a move and the web console learn from the console of Java servers, in each mode and version.
import test from 'ava'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { parseVersion } from '../../../tc-core/wire/messages/version.ts'
import { AT, FakeConsole, session, sessions, TCC } from './fake-console.ts'

const { Begin, Rollbacking, RollbackFailed, CommitRetrying, CommitFailed, Deleting } = GlobalStatus
const STOPPED = GlobalStatus.StopRollbackOrRollbackRetry
const ORDERS = { transactionServiceGroup: 'orders' }
const HOLDER = { ...ORDERS, branchSessionVOs: [AT] }
const ONE_SECOND = { gmtCreate: 1_000 }

for (const [mode, version] of [
  ['file', '1.5.0'],
  ['db', '2.0.0'],
  ['redis', '2.0.0'],
  ['redis', '2.6.0']
] as const) {
  test(`${mode} ${version}: a rollback that holds rows is found among pages of ended ones, which the web console does not show`, async (t) => {
    const fake = new FakeConsole(mode, version)
    const { console } = await fake.start(t)
    const time = mode === 'db' ? ONE_SECOND : {}
    const holder = session(Rollbacking, { ...HOLDER, ...time })
    const ended = sessions(240, Rollbacking, { ...ORDERS, ...time })
    fake.sessions = ended.toSpliced(150, 0, holder)
    fake.locks = [holder.xid]
    t.deepEqual((await console.open(['orders'])).xids, [holder.xid])
    t.is((await console.open(['payments'])).open, 0)
    fake.sessions = ended
    fake.locks = []
    t.is((await console.open(['orders'])).open, 0)
    if (mode === 'file') return
    const live = sessions(120, Begin).map((one, i) => ({ ...one, gmtCreate: mode === 'db' ? 1_000 * i : null }))
    fake.sessions = [...ended, ...live]
    const shown = await console.sessions()
    t.deepEqual(shown.sessions.map(({ xid }) => xid).sort(), live.map(({ xid }) => xid).sort())
  })
}

test('db: with more locks than fit on a page, the sessions are searched', async (t) => {
  const fake = new FakeConsole('db')
  const { console } = await fake.start(t)
  const holder = session(Rollbacking, { ...HOLDER, ...ONE_SECOND })
  const ended = sessions(120, Rollbacking, ONE_SECOND)
  fake.locks = [...Array.from({ length: 100 }, () => 'batch'), holder.xid]
  fake.sessions = [...ended, holder]
  t.deepEqual((await console.open(['orders'])).xids, [holder.xid])
  fake.sessions = ended
  t.is((await console.open(['orders'])).open, 0)
})

test('a list that cannot be read completely cancels the move, but not its forecast', async (t) => {
  const fake = new FakeConsole('redis')
  const { console } = await fake.start(t)
  fake.answer = ({ searchParams }) =>
    searchParams.get('status') === '4' ? [200, { code: '200', total: 99_901, data: [] }] : undefined
  await t.throwsAsync(console.open(['orders']), { message: /99901 transactions as Rollbacking.* none is missed/ })
  t.is((await console.open(['orders'], 'forecast')).open, 0)
})

test('redis: the statuses of Seata 2.4 are asked for where they exist, and a failure is not taken for an old server', async (t) => {
  const old = new FakeConsole('redis', '2.3.0')
  t.is((await (await old.start(t)).console.open(['orders'])).open, 0)
  t.false(old.requests.some(({ searchParams }) => Number(searchParams.get('status')) > 17))
  t.is((await (await old.start(t, 0)).console.open(['orders'])).open, 0, 'a server that names no version')
  const fake = new FakeConsole('redis', '2.4.0')
  const { console } = await fake.start(t)
  for (const status of [STOPPED, Deleting]) {
    fake.sessions = [session(status, HOLDER)]
    t.is((await console.open(['orders'])).open, 1)
  }
  fake.sessions = []
  fake.answer = ({ searchParams }) => (searchParams.get('status') === `${STOPPED}` ? [500, {}] : undefined)
  await t.throwsAsync(console.open(['orders']), { message: /: HTTP 500: \{\}$/ })
  t.false(fake.requests.some(({ pathname }) => pathname.endsWith('/login')))
})

test('a server in file mode that fails to list its sessions is asked three times', async (t) => {
  const fake = new FakeConsole('file')
  const { console } = await fake.start(t)
  fake.sessions = [session(Begin, ORDERS)]
  let failures = 5
  fake.answer = () => (failures-- > 0 ? [500, {}] : undefined)
  await t.throwsAsync(console.open(['orders']), { message: /HTTP 500/ })
  t.is((await console.open(['orders'])).open, 1)
})

test('what is not a page does not pass for an empty one', async (t) => {
  const fake = new FakeConsole('file')
  const { console } = await fake.start(t)
  for (const body of [{}, null, { code: '200' }, { code: '200', total: 0, data: 'ok' }, { code: '500', total: 0 }]) {
    fake.answer = () => [200, body]
    await t.throwsAsync(console.open(['orders']), { message: /do not tell which transactions are open/ })
  }
})

test('from Seata 2.5 on, the console is on the port for clients', async (t) => {
  const fake = new FakeConsole('file')
  fake.sessions = [session(Begin, ORDERS)]
  const at = (version: string, above: number) =>
    fake.start(t, parseVersion(version), (port) => `127.0.0.1:${port + above}`)
  t.is((await (await at('2.5.0', 0)).console.open(['orders'])).open, 1)
  t.is((await (await at('2.4.0', 1_000)).console.open(['orders'])).open, 1)
})

test('a group is recognized by what a database stores of its name', async (t) => {
  const fake = new FakeConsole('db')
  const { console } = await fake.start(t)
  for (const [group, stored] of [
    ['order-service-with-a-long-name-tx-group', 'order-service-with-a-long-name-t'],
    ['订单_tx_group', '??_tx_group'],
    ['', null]
  ] as const) {
    fake.sessions = [session(Begin, { transactionServiceGroup: stored })]
    t.deepEqual([(await console.open([group])).open, (await console.open(['other'])).open], [1, 0], group)
  }
})

test('an AT branch is not missed because the server left it out once', async (t) => {
  const fake = new FakeConsole('file')
  const holder = session(Rollbacking, HOLDER)
  fake.sessions = [holder]
  const answers = [[200, { code: '200', total: 1, data: [{ ...holder, branchSessionVOs: [TCC] }] }] as const]
  fake.answer = ({ searchParams }) => (searchParams.get('status') === '4' ? answers.pop() : undefined)
  t.is((await (await fake.start(t)).console.open(['orders'])).open, 1)
})

test('the console of a Raft member is not believed if it no longer leads', async (t) => {
  const { console, upstream } = await new FakeConsole('raft').start(t)
  Object.assign(upstream, { request: (request: LinkRequest) => request.refuse('unavailable') })
  await t.throwsAsync(console.open(['orders']), { message: 'no Java server leads the Raft group' })
})

test('a forecast sees a failed rollback behind open transactions, and does not wait for its timeout', async (t) => {
  const fake = new FakeConsole('file')
  const failed = session(RollbackFailed, { ...HOLDER, beginTime: Date.now() - 5_000, timeout: 9e9 })
  fake.sessions = [session(Begin, ORDERS), failed]
  const { open, wait, xids } = await (await fake.start(t)).console.open(['orders'], 'forecast')
  t.deepEqual([open, xids[0], wait <= 60_000], [2, failed.xid, true])
})

test('a whole upstream is needed until it has nothing left to do for any group', async (t) => {
  const fake = new FakeConsole('db')
  const { console, name } = await fake.start(t)
  const open = async (status: number, ...branchSessionVOs: (typeof AT)[]) => {
    fake.sessions = [session(status, { branchSessionVOs })]
    return (await console.open([name])).open
  }
  t.deepEqual(
    [await open(Begin), await open(CommitRetrying, TCC), await open(Rollbacking, TCC), await open(RollbackFailed, AT)],
    [1, 1, 1, 1]
  )
  t.deepEqual([await open(Rollbacking), await open(CommitFailed, AT), await open(RollbackFailed, TCC)], [0, 0, 0])
})
