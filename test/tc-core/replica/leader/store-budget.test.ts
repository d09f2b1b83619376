// All housekeeping of a store shares one budget.
import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { StoreBudget } from '../../../../tc-core/replica/leader/store-budget.ts'
import { TestClock } from '../../../support/clock.ts'

/** The calls that end within four seconds. */
async function calls({ fragments = 1, nodes = 1, callMs = 12, isLate = false }) {
  const clock = new TestClock()
  const [storage, log] = [{}, { sleep: clock.sleep, abandoned: () => false }]
  let count = 0
  const work = async (budget: StoreBudget) => {
    for (; ; count++)
      await budget.spend(
        log,
        () => isLate,
        () => clock.sleep(callMs)
      )
  }
  for (let n = 0; n < fragments; n++) void work(StoreBudget.of(storage, clock, () => nodes))
  for (let ms = 0; ms < 4_000; ms += 4) {
    clock.pass(4)
    await turn()
  }
  return count
}

test('housekeeping gets 6 % of the time, however many fragments and nodes there are', async (t) => {
  t.deepEqual([await calls({}), await calls({ fragments: 64 }), await calls({ nodes: 4 })], [19, 20, 5])
})

test('work that is late does not wait, and a call in an outage causes no long pause', async (t) => {
  t.deepEqual([await calls({ isLate: true }), await calls({ callMs: 1_000 })], [333, 2])
})
