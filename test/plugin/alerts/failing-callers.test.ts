// When failures of callers are a problem.
import test from 'ava'
import { FailingCallers } from '../../../plugin/alerts/failing-callers.ts'
import { Attempts, MAX_SUBJECTS } from '../../../tc-core/telemetry/attempts.ts'

/** Each digit is a sample with so many failures among 20 attempts. */
function detailAfter(samples: string): string | undefined {
  const [attempts, callers] = [new Attempts(), new FailingCallers()]
  for (const failures of samples) {
    for (let i = 0; i < 20; i++) attempts.count('orders', i < Number(failures) ? 'timeouts' : undefined, 'x')
    callers.add(attempts.take())
  }
  return callers.findings[0]?.detail
}

test('a tenth must keep failing, and a burst does not count', (t) => {
  t.is(detailAfter('222222222222222'), '10 % of them, such as x')
  t.is(detailAfter('111111111111111'), undefined)
  t.is(detailAfter('000009999999999'), undefined)
  t.is(detailAfter('000999999999900'), undefined, 'it begins after the last failure')
  t.is(detailAfter('99999999999999900'), '27 % of them, such as x')
  t.is(detailAfter('99999999999999900000'), undefined)
})

test('names and examples from clients are limited', (t) => {
  const attempts = new Attempts()
  for (const round of ['a', 'b']) {
    for (let i = 0; i <= MAX_SUBJECTS; i++) attempts.count(`${round}${i}`, 'refusals', 'x'.repeat(1_000))
    const counts = attempts.take()
    t.deepEqual([counts.size, counts.get(`${round}0`)?.refusals?.example.length], [MAX_SUBJECTS, 300])
  }
})
