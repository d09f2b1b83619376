// When the rollbacks of a name are a problem, and when they are none.
import test from 'ava'
import { FailingCallers, SAMPLE_MS } from '../../../plugin/alerts/failing-callers.ts'
import { reasonOf } from '../../../plugin/client/common/reasons.ts'
import { listOf } from '../../../plugin/problems/list.ts'
import { judgeRollbacks } from '../../../plugin/problems/rollbacks.ts'
import { EndedAttempts } from '../../../tc-core/telemetry/ended-attempts.ts'

const DOWN = 'SEATA_CALL_FAILED: payment did not answer'

/** @param reasonOf why the order with this number rolls back; null if it commits */
function problemsAfter(
  seconds: number,
  reasonOf: (n: number) => string | null,
  { everyMs = 500, healthy = 0, leaders = 1 } = {}
) {
  const all = Array.from({ length: leaders }, () => new EndedAttempts())
  const watched = all
    .flatMap((one) => [one, one.byName])
    .map((attempts) => ({ attempts, callers: new FailingCallers() }))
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
      ['order: 80 of 80 rolled back, because payment did not answer']
    )
  t.like(
    problemsAfter(80, (n) => (n < 80 ? null : '')),
    [{ code: 'rollbacks', severity: 'warning', detail: 'order: 80 of 80 rolled back' }]
  )
})

test('it quotes the most frequent of many reasons, and tolerates a few commits', (t) => {
  const reasonOf = (n: number) => (n % 20 === 19 ? null : n < 20 || n % 3 === 0 ? `E${n}` : 'SOLD_OUT')
  t.deepEqual(details(60, reasonOf), ['order: 114 of 120 rolled back, most often because of SOLD_OUT'])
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
    ['order: 80 of 80 rolled back, because they timed out']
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
