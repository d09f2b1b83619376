// What a client is told when a Java server answers Finished: it says so of every transaction that it no longer knows.
import test from 'ava'
import { BranchStatus, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { World } from './world.ts'

const { PhaseTwo_Committed, PhaseTwo_Rollbacked } = BranchStatus
const { Finished, Committed, Rollbacked, TimeoutRollbacked } = GlobalStatus
const [COMMIT, ROLLBACK, STATUS] = [7, 9, 15]

/** The call of the server, the RM's answers in turn, the request of the client, and the status that it gets. */
const CASES = [
  ['a repeated commit', 'commit', [PhaseTwo_Committed], COMMIT, Committed],
  ['a repeated rollback', 'rollback', [PhaseTwo_Rollbacked], ROLLBACK, Rollbacked],
  // Java's TM only throws for Finished and for timeouts: it takes Rollbacked for a success.
  ['a commit after a timeout', 'rollback', [PhaseTwo_Rollbacked], COMMIT, TimeoutRollbacked],
  ['a rollback after the commit', 'commit', [PhaseTwo_Committed], ROLLBACK, Committed],
  ['a saga that rolls back when it is to commit', 'commit', [PhaseTwo_Rollbacked], COMMIT, TimeoutRollbacked],
  ['an RM that has not succeeded yet', 'commit', [BranchStatus.PhaseTwo_CommitFailed_Retryable], COMMIT, Finished],
  ['a retry', 'commit', [BranchStatus.PhaseTwo_CommitFailed_Retryable, PhaseTwo_Committed], COMMIT, Committed],
  [
    'a branch that cannot be committed',
    'commit',
    [BranchStatus.PhaseTwo_CommitFailed_Unretryable, PhaseTwo_Committed],
    COMMIT,
    Finished
  ],
  ['no phase two', 'commit', [], COMMIT, Finished]
] as const

for (const [what, call, statuses, type, expected] of CASES) {
  test(`${what}: the answer is ${expected}`, async (t) => {
    const world = new World()
    const java = world.java()
    const gateway = await world.gateway(`java:file://${java.address}`)
    const client = await world.client({ gateway, resources: ['tcc'] })
    const xid = await client.begin()
    await client.branch(xid)
    for (const status of statuses) {
      client.status = status
      await world.settle(java.end(java.branches[0]!, call))
    }
    java.on.set(type, (_, id, from) => from.answer(id, { type: type + 1, resultCode: 1, globalStatus: Finished }))
    const ended: string[] = []
    gateway.upstreams.java[0]!.onEnded = (xid) => ended.push(xid)
    t.is((await client.ask({ type, xid, extraData: '' })).globalStatus, expected)
    t.deepEqual(ended, expected === Finished ? [] : [xid], 'the console learns what the client is told')
  })
}

test('a commit that comes while the transaction rolls back is not answered like a success', async (t) => {
  const world = new World()
  const java = world.java()
  const client = await world.client({ gateway: await world.gateway(`java:file://${java.address}`) })
  const { Rollbacking, RollbackRetrying, RollbackFailed, RollbackRetryTimeout } = GlobalStatus
  for (const globalStatus of [Rollbacking, RollbackRetrying, RollbackFailed, RollbackRetryTimeout]) {
    for (const type of [COMMIT, ROLLBACK])
      java.on.set(type, (_, id, from) => from.answer(id, { type: type + 1, resultCode: 1, globalStatus }))
    const xid = `x${globalStatus}`
    const ask = async (type: number) => (await client.ask({ type, xid, extraData: '' })).globalStatus
    t.deepEqual([await ask(COMMIT), await ask(ROLLBACK)], [GlobalStatus.TimeoutRollbacking, globalStatus])
  }
})

test('a commit that fails is not answered like a success', async (t) => {
  const world = new World()
  const java = world.java()
  const client = await world.client({ gateway: await world.gateway(`java:file://${java.address}`) })
  const { Begin, Committing, Rollbacking, CommitRetrying, TimeoutRollbacking } = GlobalStatus
  for (const [said, told] of [
    [Begin, Finished],
    [Committing, Finished],
    [Rollbacking, TimeoutRollbacking],
    [CommitRetrying, CommitRetrying]
  ] as const) {
    const failed = { type: 8, resultCode: 0, msg: 'the store fails', transactionExceptionCode: 18, globalStatus: said }
    java.on.set(COMMIT, (_, id, from) => from.answer(id, failed))
    const { resultCode, globalStatus } = await client.commit('x')
    t.deepEqual([resultCode, globalStatus], [0, told])
  }
})

/** A server past the timeout of a transaction: it answers every commit with TimeoutRollbacking, and only other requests with the real status. */
async function pastTimeout() {
  const world = new World()
  const java = world.java()
  const client = await world.client({ gateway: await world.gateway(`java:file://${java.address}`) })
  const answers = (type: number, fields: object) =>
    java.on.set(type, (_, id, from) => from.answer(id, { type: type + 1, resultCode: 1, ...fields }))
  answers(COMMIT, { globalStatus: GlobalStatus.TimeoutRollbacking })
  return { world, java, client, answers }
}

test('TimeoutRollbacking is checked, because the client may be repeating a commit that succeeded', async (t) => {
  const { java, client, answers } = await pastTimeout()
  const { Begin, CommitRetrying, AsyncCommitting, RollbackRetrying, TimeoutRollbacking } = GlobalStatus
  for (const [real, told] of [
    [{ globalStatus: CommitRetrying }, CommitRetrying],
    [{ globalStatus: AsyncCommitting }, Committed],
    [{ globalStatus: Begin }, TimeoutRollbacking],
    [{ globalStatus: TimeoutRollbacking }, TimeoutRollbacking],
    [{ globalStatus: RollbackRetrying }, TimeoutRollbacking],
    [{ globalStatus: Finished }, Finished],
    [{ globalStatus: Begin, resultCode: 0, msg: 'the store fails', transactionExceptionCode: 18 }, Finished]
  ] as const) {
    answers(STATUS, real)
    t.is((await client.commit('x')).globalStatus, told, JSON.stringify(real))
  }
  t.is(java.count(ROLLBACK), 0)
})

test('a commit that the gateway repeats past the timeout gets the outcome of its first attempt', async (t) => {
  const { world, java, client, answers } = await pastTimeout()
  // The connection is lost during the commit, and then during its check.
  for (const type of [COMMIT, ROLLBACK]) {
    const globalStatus = type === COMMIT ? GlobalStatus.TimeoutRollbacking : GlobalStatus.CommitRetrying
    java.on.set(type, (_message, _id, from) => {
      answers(type, { globalStatus })
      from.stream.destroy()
    })
  }
  t.is((await client.commit('x')).globalStatus, GlobalStatus.CommitRetrying)
  await world.advance(1_000)
  t.deepEqual([java.count(COMMIT), java.count(ROLLBACK)], [3, 2])
})
