// Alerts about more subjects than a message can list.
import test from 'ava'
import { Alerts } from '../../../plugin/alerts/alerts.ts'
import { type Finding, withMore } from '../../../plugin/problems/finding.ts'
import { foundRollbacks } from '../../../plugin/problems/rollbacks.ts'
import { TestClock } from '../../support/clock.ts'
import { silentLog } from '../../support/log.ts'

const failing = (name: string) =>
  foundRollbacks('shop', name, { count: 20, total: 20, reasons: new Map([['E', { times: 20 }]]) } as never, '')
const MANY = Array.from({ length: 25 }, (_, n) => failing(`name${n}`))

/** Each list is found for a minute. */
function sentFor(...lists: Finding[][]) {
  const sent: any[] = []
  const clock = new TestClock()
  let findings: Finding[] = []
  const alerts = new Alerts({
    name: 'n1',
    cluster: 'shop',
    webhook: { send: (alert: object) => sent.push(alert), close() {}, repeatMs: Number.POSITIVE_INFINITY } as never,
    console: () => '',
    logger: silentLog,
    runtime: clock,
    source: { observe: () => ({ findings, others: new Map(), isReporter: true }) }
  })
  for (findings of lists) for (let i = 0; i < 120; i++) clock.pass(500)
  alerts.close()
  return sent
}

test('an update names the further name, also if the list was full already', (t) => {
  const sent = sentFor(MANY, [...MANY, failing('checkout')])
  t.deepEqual(
    sent.map(({ subjects, count }) => [subjects[0], subjects.length, count]),
    [
      ['"name0" of shop', 20, 25],
      ['"checkout" of shop', 20, 26]
    ]
  )
  t.regex(sent[1].text, /^"checkout" of shop: 20 of 20 rolled back/m)
})

test('the number of unlisted subjects is a lower bound if the findings were cut too', (t) => {
  const lastLine = (findings: Finding[]) => sentFor(findings)[0].text.split('\n').at(-1)
  t.deepEqual([lastLine(MANY), lastLine(MANY.map(withMore))], ['and 5 more', 'and at least 5 more'])
})
