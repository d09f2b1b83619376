// Load control in a flash sale, on virtual time: where it helps, and that it does no harm elsewhere.
import test from 'ava'
import { MAX_WAIT_MS } from '../../../tc-core/load-control/hot-rows.ts'
import { MAX_WAITERS } from '../../../tc-core/load-control/waiter.ts'
import { longTest } from '../../support/long-test.ts'
import { slowTest } from '../../support/slow-test.ts'
import { type Load, Sale } from './sale.ts'

async function started(load: Load, seed = 1, isOn = true): Promise<Sale> {
  const sale = new Sale(load, seed, isOn)
  await sale.run(5)
  return sale
}

const reasons = ({ log }: Sale) => log.lines.flatMap(({ fields }) => fields!.reason ?? [])

slowTest('on one hot row, three times as many commit, in their order, and hardly any fail', async (t) => {
  const without = await (await started({}, 1, false)).run(30)
  t.true(without.failedShare > 0.8)
  const sale = await started({})
  const { perSecond, failedShare, overtaken } = await sale.run(15)
  t.true(perSecond > 3 * without.perSecond, `${perSecond} and ${without.perSecond}`)
  t.true(failedShare < 0.01)
  t.is(overtaken, 0)
  t.like(sale.controls[0]!.limits, [{ name: 'buy 0', row: { resource: 'shop', table: 'stock', key: '0' }, limit: 1 }])
})

for (const [load, least] of [
  [{ names: 3 }, 85],
  [{ before: 8 }, 48],
  [{ autoCommit: true }, 85],
  [{ abandoned: 0.01 }, 70],
  [{ nested: 0.02 }, 60],
  [{ nestedLater: 0.02 }, 60],
  [{ callers: 2 }, 85]
] as const)
  test(`it also helps with ${JSON.stringify(load)}`, async (t) => {
    const { perSecond, failedShare } = await (await started(load)).run(8)
    t.true(perSecond > least && failedShare < 0.02, `${perSecond}, ${failedShare}`)
  })

for (const load of [{ hotShare: 0.05 }, { hotShare: 0.3 }, { isStuck: true }, { isStuck: true, hotShare: 0.8 }])
  test(`no limit is tried with ${JSON.stringify(load)}`, async (t) => {
    const sale = await started({ ...load, autoCommit: 'isStuck' in load, callers: 16 })
    t.true((await sale.run('isStuck' in load ? 8 : 1)).gaveUp > 0)
    t.deepEqual(sale.log.lines, [])
  })

for (const load of [
  { before: 100 },
  { before: 100, rollbacks: 0 },
  { before: 1000 },
  { hotShare: 0.65 },
  { hotRows: 3 },
  { nested: 1 },
  { nestedLater: 1 },
  { places: 2, before: 100 },
  { places: 2, isScattered: true }
])
  longTest(`95 % of the commits are kept with ${JSON.stringify(load)}`, async (t) => {
    const commits = async (isOn: boolean) => {
      let sum = 0
      for (const seed of [1, 2, 3]) sum += (await new Sale(load, seed, isOn).run(240)).committed
      return sum
    }
    const kept = (await commits(true)) / (await commits(false))
    t.log(kept)
    t.true(kept >= 0.95)
  })

test('a short stall does not end the limit', async (t) => {
  const sale = await started({})
  await sale.run(0.7, { isStuck: true })
  await sale.run(1, { isStuck: false })
  t.true((await sale.run(4)).failedShare < 0.02)
  t.deepEqual(reasons(sale), [])
})

test('with work before the row, several run at once', async (t) => {
  const sale = await started({ before: 100 })
  const { perSecond, failedShare } = await sale.run(15)
  t.true(perSecond > 30 && failedShare < 0.25, `${perSecond}, ${failedShare}`)
})

for (const [change, seconds, reason] of [
  [{ hotShare: 0.3 }, 1.2, 'fewer transactions want the row'],
  [{ isStuck: true }, 3, 'it does not commit more'],
  [{ nested: 1 }, 10, 'it does not commit more'],
  [{ callers: 1 }, 12, 'no begin has to wait']
] as const)
  test(`the limit is lifted after a change to ${JSON.stringify(change)}`, async (t) => {
    const sale = await started({})
    await sale.run(seconds, change)
    t.deepEqual(reasons(sale), [reason])
    t.deepEqual(sale.controls[0]!.limits, [])
  })

longTest('a long sale is measured again, and limited again at once', async (t) => {
  const sale = await started({})
  t.true((await sale.run(610)).failedShare < 0.02)
  t.deepEqual(reasons(sale), ['it is measured again'])
  t.is(sale.controls[0]!.limits.length, 1)
})

slowTest('waits are limited in time and number, and the row stays productive', async (t) => {
  const sale = await started({})
  const { perSecond, longestWait, refused } = await sale.run(4, { callers: 2_000 })
  t.true(perSecond > 85 && refused > 0)
  t.true(longestWait >= MAX_WAIT_MS && longestWait <= MAX_WAIT_MS + 25)
  const { waiting } = sale.controls[0]!.limits[0]!
  t.true(waiting <= MAX_WAITERS && waiting > MAX_WAITERS - 50)
})

test("a wait takes at most a quarter of the transaction's timeout", async (t) => {
  const { longestWait } = await (await started({ timeout: 1_000 })).run(2)
  t.true(longestWait >= 250 && longestWait <= 275)
})

test('no begin is refused if transactions did not fail without the limit', async (t) => {
  const sale = await started({ rollbacks: 0 })
  t.is((await sale.run(8, { callers: 600 })).refused, 0)
  t.deepEqual(reasons(sale), ['begins wait too long'])
})

test('a gateway that sees only parts of the transactions sets no limit', async (t) => {
  const sale = await started({ places: 2, isScattered: true, autoCommit: true, callers: 16 })
  await sale.run(5)
  t.deepEqual(sale.log.lines, [])
})

longTest('after an overload, failures count fully again', async (t) => {
  const sale = await started({ before: 8 })
  t.true((await sale.run(5, { timeout: 1_000 })).refused > 0)
  await sale.run(5, { timeout: 60_000 })
  t.true((await sale.run(60)).failedShare < 0.005)
})

longTest('a lucky baseline does not keep the limit away for long', async (t) => {
  const sale = new Sale({ rollbacks: 0 })
  while (sale.log.lines.length === 0) await sale.run(0.1)
  await sale.run(40, { rollbacks: 0.1, after: 20 })
  t.deepEqual(reasons(sale), ['it does not commit more'])
  t.true((await sale.run(10)).failedShare < 0.05)
})
