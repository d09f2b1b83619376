// When failures of callers are a problem.
import test from 'ava'
import { FailingCallers } from '../../../plugin/alerts/failing-callers.ts'
import { Attempts, MAX_SUBJECTS } from '../../../tc-core/telemetry/attempts.ts'

/** Each digit is a sample with so many failures among 20 attempts, and a dot is one without attempts. */
function detailAfter(samples: string): string | undefined {
  const [attempts, callers] = [new Attempts(), new FailingCallers()]
  for (const failures of samples) {
    for (let i = 0; i < 20 && failures !== '.'; i++)
      attempts.count('orders', i < Number(failures) ? 'timeouts' : undefined, 'x')
    callers.add(attempts.take())
  }
  return callers.findings[0]?.detail
}

test('a tenth must keep failing, and a burst does not count', (t) => {
  t.is(detailAfter('222222222222222'), '10 % of them, such as x')
  t.is(detailAfter('111111111111111'), undefined)
  t.is(detailAfter('000009999999999'), undefined)
  for (const burst of ['999991111111111', '111119999911111', '111111111199999'])
    t.is(detailAfter(burst), undefined, burst)
  t.is(detailAfter('000999999999900'), undefined, 'it begins after the last failure')
  t.is(detailAfter('99999999999999900'), '27 % of them, such as x')
  t.is(detailAfter('99999999999999900000'), undefined)
})

test('a quiet shop must fail three times in a row, and is forgotten after three of its pauses or an hour', (t) => {
  const spread = (orders: string, pause: number) => [...orders].join('.'.repeat(pause - 1))
  const isFound = (samples: string) => detailAfter(samples) !== undefined
  t.deepEqual(
    ['999', '99', '9099', '9990'].map((orders) => isFound(spread(orders, 30))),
    [true, false, false, false]
  )
  t.deepEqual(
    [89, 90].map((silence) => isFound(spread('999', 30) + '.'.repeat(silence))),
    [true, false]
  )
  t.deepEqual(
    [1_800, 1_801].map((pause) => isFound(spread('999', pause))),
    [true, false]
  )
})

test('in a quiet shop, a success ends the row of failures even if it follows at once', (t) => {
  const pause = '.'.repeat(300)
  t.is(detailAfter(`90${pause}90${pause}9`), undefined)
  t.truthy(detailAfter(`9${pause}9${pause}9.....`))
  t.is(detailAfter(`9${pause}9${pause}90.....`), undefined)
})

test('limit: the subjects that have failed last are remembered', (t) => {
  const foundAmong = (others: number) => {
    const [attempts, callers] = [new Attempts(), new FailingCallers()]
    for (let sample = 0; sample <= 10; sample++) {
      if (sample % 5 === 0) attempts.count('orders', 'timeouts')
      if (sample === 1) for (let i = 0; i < others; i++) attempts.count(`other${i}`, 'timeouts')
      callers.add(attempts.take())
    }
    return callers.findings.length
  }
  t.deepEqual([foundAmong(MAX_SUBJECTS - 1), foundAmong(MAX_SUBJECTS)], [1, 0])
})

test('names and examples from clients are limited', (t) => {
  const attempts = new Attempts()
  for (const round of ['a', 'b']) {
    for (let i = 0; i <= MAX_SUBJECTS; i++) attempts.count(`${round}${i}`, 'refusals', 'x'.repeat(1_000))
    const counts = attempts.take()
    t.deepEqual([counts.size, counts.get(`${round}0`)?.refusals?.example.length], [MAX_SUBJECTS, 300])
  }
})
