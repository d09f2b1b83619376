// The limit of traced transactions at gateways that cannot ask each other.
import test from 'ava'
import { SharedLimit } from '../../tc-core/telemetry/shared-limit.ts'
import { random } from '../tc-core/core/random.ts'

const LIMIT = 100
const SECONDS = 60

for (const perSecond of [20, 100, 150, 1000, 5000]) {
  test(`${perSecond} transactions a second at each of two gateways: the limit is kept, and none is traced by the other gateway only`, (t) => {
    const { next, below } = random(perSecond)
    const gateways = [new SharedLimit(LIMIT), new SharedLimit(LIMIT)]
    let traced = 0
    let whole = 0
    const count = 2 * perSecond * SECONDS
    for (let i = 0; i < count; i++) {
      // The load begins suddenly, and is gone for the last third.
      const now = 1e12 + (i / count) * SECONDS * 1000 + (i > count / 1.5 ? 60_000 : 0)
      const rank = next()
      const first = below(2)
      const begun = gateways[first]!.take(rank, true, now)
      // Half of all transactions have all their requests at one gateway.
      const goesOn = below(2) === 0 ? begun : gateways[1 - first]!.take(rank, false, now)
      if (goesOn && !begun) return t.fail(`transaction ${i} has no begin in its trace`)
      if (begun) traced++
      if (begun && goesOn) whole++
    }
    t.true(traced / SECONDS <= 2 * LIMIT, `${traced / SECONDS} a second`)
    t.true(traced / SECONDS >= Math.min(2 * perSecond, LIMIT), `${traced / SECONDS} a second`)
    t.true(whole / traced > 0.75, `${whole} of ${traced} traces are complete`)
  })
}

test('after a busy time, all transactions are traced again', (t) => {
  const limit = new SharedLimit(LIMIT)
  for (let i = 0; i < 10_000; i++) limit.take(0.5, true, i / 10)
  t.false(limit.take(0.5, true, 1000))
  t.true(limit.take(1, true, 60_000))
})
