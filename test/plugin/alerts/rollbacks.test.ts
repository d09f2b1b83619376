// When the rollbacks of a name are a problem, and when they are none.
import test from 'ava'
import { FailingCallers, SAMPLE_MS } from '../../../plugin/alerts/failing-callers.ts'
import { reasonOf } from '../../../plugin/client/common/reasons.ts'
import { configure } from '../../../plugin/config/config.ts'
import { rollbackSharesOf } from '../../../plugin/config/options/rollback-shares.ts'
import { found } from '../../../plugin/problems/finding.ts'
import { listOf } from '../../../plugin/problems/list.ts'
import { judgeRollbacks } from '../../../plugin/problems/rollbacks.ts'
import { EndedAttempts } from '../../../tc-core/telemetry/ended-attempts.ts'

const DOWN = 'SEATA_CALL_FAILED: payment did not answer'

/** @param reasonOf why the order with this number rolls back; null if it commits */
function problemsAfter(
  seconds: number,
  reasonOf: (n: number) => string | null,
  { everyMs = 500, healthy = 0, leaders = 1, shares = '' } = {}
) {
  const all = Array.from({ length: leaders }, () => new EndedAttempts())
  const watched = all
    .flatMap((one) => [one, one.byName])
    .map((attempts) => ({ attempts, callers: new FailingCallers({ rollbackShares: rollbackSharesOf(shares) }) }))
  for (let ms = 500, n = 0; ms <= seconds * 1000; ms += 500) {
    const attempts = all[n % leaders]!
    for (let i = 0; i < healthy; i++) attempts.ended('shop', 'browse')
    if (ms % everyMs === 0) {
      const reason = reasonOf(n++)
      attempts.ended(
        'shop',
        'order',
        reason === null ? undefined : { xid: 'x', reason, cause: reason === 'late' ? 'timeouts' : undefined }
      )
    }
    if (ms % SAMPLE_MS === 0) for (const { attempts, callers } of watched) callers.add(attempts.take())
  }
  return listOf(judgeRollbacks(watched.flatMap(({ callers }) => callers.findings)))
}

const details = (...args: Parameters<typeof problemsAfter>) => problemsAfter(...args).map(({ detail }) => detail)

test('an outage is a warning with its reason, beside a busier name, and however many leaders share it', (t) => {
  for (const leaders of [1, 2, 8])
    t.deepEqual(
      details(40, () => DOWN, { healthy: 50, leaders }),
      ['80 of 80 rolled back, because payment did not answer']
    )
  t.like(
    problemsAfter(80, (n) => (n < 80 ? null : '')),
    [{ code: 'rollbacks', severity: 'warning', detail: '80 of 80 rolled back' }]
  )
})

test('it quotes the most frequent of many reasons, and tolerates a few commits', (t) => {
  const reasonOf = (n: number) => (n % 20 === 19 ? null : n < 20 || n % 3 === 0 ? `E${n}` : 'SOLD_OUT')
  t.deepEqual(details(60, reasonOf), ['114 of 120 rolled back, at least 64 of them because of SOLD_OUT'])
})

test('a reason is never counted more often than it was given', (t) => {
  t.deepEqual(
    details(60, (n) => (n % 5 === 0 ? 'sold out' : `payment failed for order ${n}`)),
    ['120 of 120 rolled back, at least 24 of them because of sold out']
  )
  t.regex(details(60, (n) => `E${n}`)[0]!, /^120 of 120 rolled back, at least 1 of them because of E\d+$/)
})

test('a sum says whose counts it has, and how often its reason was seen at least', (t) => {
  const part = (values: object) =>
    found('rollbacks', 'x', { application: 'shop', name: 'order', count: 30, total: 30, reason: 'E', ...values })
  const sum = (...parts: object[]) => judgeRollbacks(parts.map(part))[0]!.detail
  const n1 = { times: 5, atLeast: 5, countedAt: 'n1' }
  t.is(
    sum({ ...n1, countedAt: 'n2' }, n1),
    '60 of 60 rolled back, at least 10 of them because of E (counted at n1, n2)'
  )
  t.is(
    sum(n1, { times: 9, atLeast: 1 }),
    '60 of 60 rolled back, at least 6 of them because of E (counted at some nodes)'
  )
  t.is(sum({ times: 30, atLeast: 30 }), '30 of 30 rolled back, because of E')
})

test('alertRollbacks sets the share of a name, or turns its warning off', (t) => {
  const warns = (shares: string, every: number) =>
    details(120, (n) => (n % every === 0 ? 'DECLINED' : null), { shares }).length === 1
  t.deepEqual(
    ['', 'order=25', 'order=26', '*=25', 'other=25', 'order=26, *=25'].map((shares) => warns(shares, 4)),
    [false, true, false, true, false, false]
  )
  t.deepEqual(
    ['order=100', 'order=off', '*=off', '*=off, order=90'].map((shares) => warns(shares, 1)),
    [true, false, false, true]
  )
  const { alertRollbacks } = configure({ alertRollbacks: ['buy = 30 %', 'pay(int,int)=OFF', 'GET /a/*=5'] }, 'plugin')
  t.deepEqual(['buy(int)', 'pay(int, int)', 'pay', 'GET /a/*'].map(rollbackSharesOf(alertRollbacks)), [
    30,
    'off',
    90,
    5
  ])
  for (const wrong of [
    'buy',
    'off',
    50,
    'buy=0',
    'buy=0.5',
    'buy=101',
    '=5',
    'buy*=5',
    'a=5 b=off',
    'a=5，b=off',
    { buy: 5 }
  ])
    t.throws(() => configure({ alertRollbacks: wrong }, 'node'), {
      message: /^alertRollbacks is .*, but must be a list of NAME=PERCENT \(1 to 100\) or NAME=off/
    })
})

test('a few declined cards, frequent ones, a burst and a repaired outage are no problem', (t) => {
  t.deepEqual(
    details(19 * 60, () => 'DECLINED', { everyMs: 60_000 }),
    []
  )
  t.is(details(20 * 60, () => 'DECLINED', { everyMs: 60_000 }).length, 1)
  t.deepEqual(
    details(120, (n) => (n % 4 === 0 ? null : 'DECLINED')),
    []
  )
  t.deepEqual(
    details(16, () => DOWN),
    []
  )
  t.deepEqual(
    details(66, (n) => (n < 120 ? DOWN : null)),
    []
  )
})

test('it is silent only if another problem names the cause', (t) => {
  t.deepEqual(
    details(40, () => 'late'),
    ['100 % of them, such as x']
  )
  t.deepEqual(
    details(40, () => 'late', { healthy: 50 }),
    ['80 of 80 rolled back, because they timed out']
  )
  for (const reason of ['lock not available (55P03)', 'ER_LOCK_WAIT_TIMEOUT in stock']) {
    const problems = problemsAfter(40, () => reason)
    t.deepEqual(
      problems.map(({ code }) => code),
      ['lock-conflicts']
    )
    t.regex(problems[0]!.advice, /pg_stat_activity/)
  }
})

test('a lock timeout keeps its reason inside the errors of ORMs', (t) => {
  t.is(
    reasonOf({ code: 'P2010', meta: { driverAdapterError: { cause: { originalCode: '55P03' } } } }),
    'lock not available (55P03)'
  )
  t.is(reasonOf({ original: { code: 'ER_LOCK_WAIT_TIMEOUT' } }), 'ER_LOCK_WAIT_TIMEOUT')
  t.is(reasonOf({ code: 'SEAT_TAKEN', cause: { code: '55P03' } }), 'SEAT_TAKEN')
})
