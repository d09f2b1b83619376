// Who is called for a TCC branch that its application does not offer, and what operators see of it.
import test from 'ava'
import { MAX_TEXT_BYTES } from '../../../../tc-core/base/limits.ts'
import { HTTP_APPLICATION } from '../../../../tc-core/wire/client-id.ts'
import { serviceBehind } from '../../../../tc-core/wire/failure.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchRegister, BranchReport } from '../../../../tc-core/wire/messages/index.ts'
import { clientOf, type HarnessOptions } from '../harness.ts'
import { World } from '../views.ts'

const ORDERS = clientOf('1.6.1', 'orders')

function registerRemote(w: World, xid: string) {
  const branch = { xid, branchType: BranchType.TCC, resourceId: 'reserve', lockKey: '', applicationData: '' }
  const message = { type: BranchRegister.code, ...branch }
  return w.step({ kind: 'request', request: { client: ORDERS, message, isRemoteAction: true } })[0]!
}

/** An order whose branch was registered while these applications offered the action. */
function order(offering: string[], options: HarnessOptions = {}) {
  const w = new World(options)
  w.offering = offering
  const xid = w.begin()
  return { w, xid, answer: registerRemote(w, xid) }
}

/** Lets the call find no RM, and returns whom the next one is for. */
function nextCallee(w: World, offering: string[]): string {
  w.fail('not-connected')
  w.offering = offering
  w.pass(1_000)
  return w.calls[0]!.clientId
}

for (const decision of ['commit', 'rollback'] as const)
  test(`the ${decision} of a remote action waits for its provider, also at a new leader`, (t) => {
    const { w, xid } = order(['team:stock'])
    w.offering = ['newcomer']
    w.restart()
    w[decision](xid)
    t.like(w.calls, [{ kind: decision, clientId: 'team:stock:', anyApplication: false }])
    w.fail('not-connected')
    const { trouble, branchList } = w.detail(xid)
    t.is(trouble, 'No RM of reserve is connected: start team:stock.')
    t.like(branchList, [{ client: ORDERS.clientId, provider: 'team:stock' }])
    t.true(w.agrees)
  })

test('if no provider was connected at the registration, the call waits until there is exactly one', (t) => {
  const { w, xid } = order([])
  w.commit(xid)
  t.true(nextCallee(w, ['stock', 'tickets']).startsWith(ORDERS.clientId))
  t.regex(w.detail(xid).trouble, /^The provider of reserve is not known: start the service that offers it/)
  t.is(w.detail(xid).branchList[0]!.provider, null)
  t.is(nextCallee(w, ['stock']), 'stock:')
})

test('a provider that does not answer is named, and not its caller', (t) => {
  const { w, xid } = order([])
  w.offering = ['stock']
  w.commit(xid)
  w.fail('no-answer')
  t.is(w.detail(xid).trouble, 'The RM of reserve did not answer: check stock.')
})

test('an action is not remote if another connection of its application offers it', (t) => {
  const { w, xid } = order(['tickets', 'orders', 'points'])
  w.offering = ['tickets']
  w.commit(xid)
  t.is(w.calls[0]!.clientId, ORDERS.clientId)
  t.false('provider' in w.detail(xid).branchList[0]!)
})

test('an application that offers the action only after the registration is still called itself', (t) => {
  const { w, xid } = order(['tickets'])
  w.offering = ['tickets', 'orders']
  w.commit(xid)
  t.true(w.calls[0]!.clientId.startsWith(ORDERS.clientId))
})

test('a remote action that several applications offer gets no branch', (t) => {
  const { w, xid, answer } = order(['tickets', 'stock'])
  t.regex(answer.msg!, /the remote action reserve is offered by several applications: stock, tickets]$/)
  t.deepEqual(w.detail(xid).branchList, [])
})

test('a participant over plain HTTP is never the provider', (t) => {
  const { w, xid } = order([HTTP_APPLICATION])
  w.commit(xid)
  t.true(w.calls[0]!.clientId.startsWith(ORDERS.clientId))
})

test('limit: the name of the provider must fit into the client id', (t) => {
  t.regex(order(['s'.repeat(MAX_TEXT_BYTES - 10)]).answer.msg!, /clientId of \d+ bytes is above the limit/)
})

test('the backlog of a remote action is that of its provider', (t) => {
  const { w, xid } = order(['stock'], { limits: { maxTransactions: 2 } })
  w.commit(xid)
  w.fail('not-connected')
  t.is(serviceBehind(registerRemote(w, w.begin()).msg!), 'stock')
})

test('with separateApplications, only the caller and the provider may report on the branch', (t) => {
  const { w, xid, answer } = order(['stock'], { separateApplications: true })
  const report = (application: string, branchStatus: number) => {
    const branch = { xid, branchId: answer.branchId, resourceId: '', applicationData: '', branchType: 0 }
    return w.request({ type: BranchReport.code, ...branch, branchStatus }, clientOf('1.6.1', application))!
  }
  t.is(report('orders', BranchStatus.Registered).resultCode, 1)
  w.commit(xid)
  t.regex(report('tickets', BranchStatus.PhaseTwo_Committed).msg!, /belongs to another application/)
  report('stock', BranchStatus.PhaseTwo_Committed)
  t.is(w.outcome(xid), GlobalStatus.Committed)
})

test('of two applications with the same action name, the one that was not reached is named', (t) => {
  const w = new World()
  const xid = w.begin()
  for (const clientId of ['tickets:10.0.0.2:1', 'points:10.0.0.3:1']) w.register(xid, BranchType.TCC, { clientId })
  w.rollback(xid)
  w.fail('not-connected')
  t.is(w.detail(xid).trouble, 'No RM of r is connected: start points (10.0.0.3).')
})
