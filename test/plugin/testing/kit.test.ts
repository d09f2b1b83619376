// The test kit without a database. ../client/xa/kit-cases.ts has messages, the fence and XA.
import test, { type ExecutionContext } from 'ava'
import { createClient, NeedsOperator } from '../../../plugin/client/index.ts'
import { type TestCoordinator, testCoordinator } from '../../../plugin/testing/index.ts'
import { PATIENCE_MS } from '../../support/eventually.ts'
import { silentLog } from '../../support/log.ts'

const PATIENT = { timeout: PATIENCE_MS }
const refuse = () => Promise.reject(new Error('refused'))

async function start(t: ExecutionContext, repeat = false) {
  const kit = await testCoordinator({ repeat })
  t.teardown(kit.close)
  return kit
}

async function service(kit: TestCoordinator, applicationId: string, fail = (): unknown => undefined) {
  const seata = await createClient({ ...kit.options, applicationId, logger: silentLog, connectTimeout: PATIENCE_MS })
  const calls: string[] = []
  const note = (name: string) => async () => void calls.push(name)
  const reserve = seata.tcc('reserve', {
    fence: false,
    prepare: note('prepare'),
    commit: note('commit'),
    rollback: () => note('rollback')().then(fail)
  })
  const charge = seata.step('charge', { fence: false, run: note('run'), compensate: note('compensate') })
  return {
    seata,
    calls,
    reserve,
    charge,
    order: (then = async () => {}) => seata.transaction(PATIENT, () => reserve().then(then))
  }
}

for (const repeat of [true, false])
  test(`with repeat: ${repeat}, the handlers of phase two run ${repeat ? 'twice' : 'once'}, and those of phase one once`, async (t) => {
    const kit = await start(t, repeat)
    const { order, charge, calls } = await service(kit, 'shop')
    await order()
    await t.throwsAsync(
      order(() => charge().then(refuse)),
      { message: 'refused' }
    )
    await kit.settled(PATIENT)
    const again = (name: string) => (repeat ? [name, name] : [name])
    t.deepEqual(calls, ['prepare', ...again('commit'), 'prepare', 'run', ...again('compensate'), ...again('rollback')])
  })

test('settled skips the pauses of retries, and names what never ends, with its error', async (t) => {
  const kit = await start(t)
  let error: Error | undefined = new Error('the bank is down')
  const { order, calls } = await service(kit, 'shop', () => error && Promise.reject(error))
  await t.throwsAsync(order(refuse))
  await t.throwsAsync(kit.settled({ timeout: 1 }), {
    message: /the transaction default \(.+\) is rolling-back: .*the bank is down/
  })
  error = undefined
  await kit.settled(PATIENT)
  t.true(calls.filter((name) => name === 'rollback').length > 1)
  error = new NeedsOperator('the account is gone')
  await t.throwsAsync(order(refuse))
  await t.throwsAsync(kit.settled({ timeout: 1 }), { message: /is failed: .*the account is gone/ })
})

test('a lost commit stays undecided until its timeout, and a lost answer has committed', async (t) => {
  const kit = await start(t)
  const { order, calls } = await service(kit, 'shop')
  kit.loseNext('commitAnswer')
  kit.loseNext('commit')
  for (const _ of [1, 2]) await t.throwsAsync(order(), { code: 'SEATA_OUTCOME_UNKNOWN' })
  await order()
  await t.throwsAsync(kit.settled({ timeout: 1 }), { message: /is undecided/ })
  await kit.timeOut()
  await kit.settled(PATIENT)
  t.deepEqual(calls, ['prepare', 'commit', 'prepare', 'prepare', 'commit', 'rollback'])
})

test('timeOut fails the work of one running transaction as its own timer would', async (t) => {
  const kit = await start(t)
  const { seata, order, calls } = await service(kit, 'shop')
  await order(async () => {
    const inner = seata.transaction({ propagation: 'requiresNew' }, ({ xid }) => kit.timeOut(xid))
    t.like(await t.throwsAsync(inner), { code: 'SEATA_ROLLED_BACK', cause: { code: 'SEATA_TIMEOUT' } })
  })
  await kit.settled(PATIENT)
  t.deepEqual(calls, ['prepare', 'commit'])
  await t.throwsAsync(kit.timeOut(), { message: 'no transaction is undecided' })
})

test('a service that crashes between the phases leaves its branch to the next instance', async (t) => {
  const kit = await start(t)
  const [orders, stock] = [await service(kit, 'orders'), await service(kit, 'stock')]
  kit.crashBeforePhaseTwo('stock')
  await orders.order(() => stock.seata.join(orders.seata.current()!.xid, () => stock.reserve()))
  await t.throwsAsync(kit.settled({ timeout: 1 }), { message: /is committing/ })
  const next = await service(kit, 'stock')
  await kit.settled(PATIENT)
  t.deepEqual([orders.calls, stock.calls, next.calls], [['prepare', 'commit'], ['prepare'], ['commit']])
})

test('wrong arguments are refused', async (t) => {
  const invalid = { code: 'SEATA_OPTION_INVALID' }
  for (const options of [{ twice: true }, { repeat: 1 }])
    await t.throwsAsync(testCoordinator(options as never), invalid)
  const kit = await start(t)
  t.throws(() => kit.loseNext('rollback' as never), invalid)
  t.throws(() => kit.crashBeforePhaseTwo('nobody'), invalid)
  await t.throwsAsync(kit.advance(-1), invalid)
  const { seata } = await service(kit, 'shop')
  t.throws(() => seata.step('bad', { fence: false, run() {} } as never), { message: /compensate of bad/ })
})
