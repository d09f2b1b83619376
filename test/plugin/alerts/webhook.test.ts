// Alerts reach a receiver that is slow, fails, or is gone for a while. Nothing waits for it.

import { readFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { Webhook } from '../../../plugin/alerts/webhook.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { replaceRequestClock } from '../../support/request-timeouts.ts'
import { alertOf, Receiver } from './receiver.ts'

function webhook(t: TestContext, url: string, secret = '') {
  const logger = recordingLog()
  const pauses: number[] = []
  const clock = {
    ...systemRuntime,
    timer: (ms: number, then: () => void) => {
      pauses.push(ms)
      return systemRuntime.timer(1, then)
    }
  }
  const hook = new Webhook({ url, secret, logger, clock })
  t.teardown(() => hook.close())
  return { hook, logger, pauses }
}

test('an alert is signed over its time and its body', async (t) => {
  const receiver = await Receiver.start(t)
  const { hook } = webhook(t, receiver.url, 'secret')
  hook.send(alertOf({ problem: 'a', text: 'größer' }))
  await eventually(() => receiver.received.length === 1)
  const { headers, body, message } = receiver.received[0]!
  const signature = String(headers['seata-signature'])
  const [, code] = /```js\n(.*?)```/s.exec(readFileSync('docs/reference/http-api.md', 'utf8'))!
  const { isGenuine } = await import(`data:text/javascript,${encodeURIComponent(code!)}`)
  t.true(isGenuine(signature, body, 'secret'), 'the check in docs/reference/http-api.md refuses a genuine alert')
  t.false(isGenuine(signature, body.replace('a', 'b'), 'secret'))
  t.false(isGenuine(signature, body, 'another'))
  t.false(isGenuine(signature.replace('t=1', 't=0'), body, 'secret'))
  t.false(isGenuine('', body, 'secret'))
  t.is(message.text, 'größer')
  t.is(message.id, headers['seata-alert-id'] as string)
})

test('the receiver gets the pause that it asks for, within limits', async (t) => {
  const date = 'Wed, 21 Oct 2015 07:28:00 GMT'
  const asked = {
    '30': 30_000,
    '0': 500,
    '86400': 600_000,
    'Wed, 21 Oct 2015 07:28:45 GMT': 45_000,
    'Wed, 21 Oct 2015 07:00:00 GMT': 500,
    soon: 500
  }
  for (const [text, ms] of Object.entries(asked)) {
    const receiver = await Receiver.start(t)
    receiver.status = 429
    receiver.headers = { date, 'retry-after': text }
    const { hook, pauses } = webhook(t, receiver.url)
    hook.send(alertOf())
    await eventually(() => pauses.length > 0)
    hook.close()
    t.is(pauses[0], ms, text)
  }
})

test('an alert is sent again with the same id until the receiver accepts it, more and more rarely; the log says so once', async (t) => {
  const receiver = await Receiver.start(t)
  receiver.status = 500
  const { hook, logger, pauses } = webhook(t, receiver.url)
  hook.send(alertOf({ problem: 'a' }))
  await eventually(() => receiver.received.length >= 12)
  receiver.status = 200
  await eventually(() => logger.lines.length === 2)
  t.is(new Set(receiver.received.map(({ message }) => message.id)).size, 1)
  t.deepEqual(pauses.slice(0, 9), [500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000])
  t.deepEqual(
    logger.lines.map(({ text }) => text),
    [
      'the receiver of alerts does not accept them: they are sent again until it does',
      'the receiver of alerts accepts them again'
    ]
  )
})

test('limit: while the receiver is gone, only the newest state of each problem waits', async (t) => {
  const receiver = await Receiver.start(t)
  receiver.status = 503
  const { hook } = webhook(t, receiver.url)
  for (let i = 0; i < 1_000; i++) {
    hook.send(alertOf({ problem: 'a', title: `${i}` }))
    hook.send(alertOf({ problem: 'b', title: `${i}` }))
  }
  await eventually(() => receiver.received.length >= 4)
  receiver.status = 200
  const before = receiver.received.length
  await eventually(() => receiver.received.length >= before + 2)
  const newest = receiver.received.slice(-2).map(({ message }) => `${message.title} ${message.problem}`)
  t.deepEqual(newest.sort(), ['999 a', '999 b'])
})

test('a receiver that refuses one alert gets the others', async (t) => {
  const receiver = await Receiver.start(t)
  receiver.status = 400
  const { hook } = webhook(t, receiver.url)
  hook.send(alertOf({ problem: 'a', state: 'open' }))
  hook.send(alertOf({ problem: 'b', state: 'open' }))
  await eventually(() => new Set(receiver.words).size === 2)
  t.pass()
})

test.serial('a receiver that does not answer is given up after 5 s, and closing does not wait for it', async (t) => {
  const clock = replaceRequestClock(t)
  const receiver = await Receiver.start(t)
  receiver.status = 0
  const { hook, logger } = webhook(t, receiver.url)
  hook.send(alertOf({ problem: 'a' }))
  await eventually(() => receiver.received.length === 1, 'the request')
  clock.pass(5_000)
  await eventually(() => logger.lines.length === 1, 'the log line')
  t.is(logger.lines[0]!.fields!.reason, 'no answer within 5000 ms')
  hook.close()
  t.pass()
})

test('a receiver that closes the connection or does not speak HTTP as expected is asked again', async (t) => {
  const answers = [
    'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n',
    '',
    'no HTTP\r\n\r\n'
  ]
  let asked = 0
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', () => socket.end(answers[asked++] ?? 'HTTP/1.1 204 No Content\r\n\r\n'))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const { hook, logger } = webhook(t, `http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
  hook.send(alertOf({ problem: 'a' }))
  await eventually(() => logger.lines.at(-1)?.level === 'info', 'the accepted alert')
  t.is(asked, answers.length + 1)
})

test('a refusal with HTTP 200 is sent again, and logged whenever its code changes', async (t) => {
  const receiver = await Receiver.start(t)
  receiver.status = 200
  const codes = [40008, 40008, 45009, 45009, 0]
  receiver.answer = () => JSON.stringify({ errcode: codes.shift(), errmsg: `hint ${codes.length}` })
  const { hook, logger } = webhook(t, receiver.url)
  hook.send(alertOf())
  await eventually(() => logger.lines.at(-1)?.level === 'info')
  t.is(receiver.received.length, 5)
  t.deepEqual(
    logger.lines.map(({ fields }) => /code (\d+)/.exec(fields!.reason)?.[1]),
    ['40008', '45009', undefined]
  )
})
