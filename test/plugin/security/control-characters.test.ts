// Control characters in names from clients are escaped in metrics, alerts and JSON answers.

import test from 'ava'
import { Alerts } from '../../../plugin/alerts/alerts.ts'
import { Webhook } from '../../../plugin/alerts/webhook.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { startApp } from '../../support/app.ts'
import { TestClock } from '../../support/clock.ts'
import { silentLog } from '../../support/log.ts'
import { Receiver } from '../alerts/receiver.ts'

const NAME = 'a\u001b[2J\r\t\0\u009b\u202e\u2028b'
/** A client may also call itself what the escaped name looks like. */
const ESCAPED = String.raw`a\u001b[2J\u000d\u0009\u0000\u009b\u202e\u2028b`
const UNSAFE = /(?!\n)[\p{Cc}\p{Cf}\u2028\u2029]/u

test('metrics and JSON answers have none, and different names stay different', async (t) => {
  const { app, client } = await startApp(t)
  for (const applicationId of [NAME, ESCAPED]) {
    const tm = await client({ applicationId })
    await tm.registerTM()
    await tm.begin(NAME)
  }
  for (const accept of ['text/plain', 'application/openmetrics-text']) {
    const { body } = await app.inject({ url: '/metrics', headers: { accept } })
    t.notRegex(body, UNSAFE)
    const names = new Set(body.match(/(?<=applicationId=")a[^"]*/g))
    t.is(names.size, 2)
    t.true(names.has(ESCAPED.replaceAll('\\', '\\\\')))
  }
  for (const url of ['/api/v1/transactions', '/api/v1/clients', '/api/v1/console/globalSession/query'])
    t.notRegex((await app.inject(url)).body, UNSAFE, url)
  t.is((await app.inject('/api/v1/transactions')).json().items[0].name, NAME, 'programs read the name as it is')
})

test('an alert has none, and a name cannot add a line to it', async (t) => {
  const receiver = await Receiver.start(t)
  const clock = new TestClock()
  const findings = [{ kind: 'transactions', subject: NAME, detail: `${NAME}\nforged` }] as const
  const alerts = new Alerts({
    name: 'n1',
    cluster: 'default',
    webhook: new Webhook({ url: receiver.url, secret: '', logger: silentLog, clock }),
    logger: silentLog,
    console: () => '',
    runtime: { ...systemRuntime, now: clock.now, steady: clock.steady, timer: clock.timer },
    source: { observe: () => ({ findings, isReporter: true, others: new Map() }) }
  })
  t.teardown(() => alerts.close())
  // The clock must go on, or the webhook would pause for ever after a request that a busy machine has made too slow.
  await clock.until(() => receiver.received.length > 0, 'the alert')
  const { title, text, subjects } = receiver.received[0]!.message
  t.notRegex(title!, UNSAFE)
  t.deepEqual(subjects, [ESCAPED])
  t.deepEqual(text!.split('\n').slice(1), [String.raw`${ESCAPED}: ${ESCAPED}\u000aforged`])
})
