// The formats of alerts, and what the answers of their receivers mean. The chat services are stand-ins that answer as their documentation says.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { mock } from 'node:test'
import test from 'ava'
import type { Alert } from '../../../plugin/alerts/alert.ts'
import { Alerts } from '../../../plugin/alerts/alerts.ts'
import { deliver, unusedSecret } from '../../../plugin/alerts/delivery.ts'
import { formatOf } from '../../../plugin/alerts/formats.ts'
import type { ReportedProblem } from '../../../plugin/alerts/problems.ts'
import { Webhook } from '../../../plugin/alerts/webhook.ts'
import { FORMAT_NAMES, type FormatName } from '../../../plugin/config/options/options.ts'
import { TestClock } from '../../support/clock.ts'
import { eventually } from '../../support/eventually.ts'
import { silentLog } from '../../support/log.ts'
import { alertOf, Receiver } from './receiver.ts'

const NOW = 1_599_360_473_500

function posted(format: FormatName, alert: Alert, secret = '') {
  const url = new URL('http://127.0.0.1/hook?access_token=a')
  const { body } = formatOf({ url: '', format }).posting(alert, { url, secret, now: NOW })
  return { url, body, json: JSON.parse(body) }
}

const TEXT_IN: Readonly<Record<string, (json: any) => string>> = {
  dingtalk: (json) => json.text.content,
  wecom: (json) => json.text.content,
  feishu: (json) => json.content.text,
  slack: (json) => json.text,
  alertmanager: ([{ annotations }]) => `${annotations.summary}\n${annotations.description}`
}

test('only the addresses of the services themselves choose their format', (t) => {
  const formats = {
    'https://oapi.dingtalk.com/robot/send?access_token=a': 'dingtalk',
    'https://QYAPI.weixin.qq.com:443/cgi-bin/webhook/send?key=a': 'wecom',
    'https://open.feishu.cn/open-apis/bot/v2/hook/a': 'feishu',
    'https://open.larksuite.com/open-apis/bot/v2/hook/a': 'feishu',
    'https://hooks.slack.com/services/T/B/a': 'slack',
    'https://hooks.slack.com/triggers/T/1/a': 'json',
    'https://relay.example.com/robot/send?access_token=a': 'json',
    'https://oapi.dingtalk.com.example.com/robot/send': 'json',
    'https://alerts.example.com/api/v2/alerts': 'json',
    'http://[': 'json'
  }
  for (const [url, name] of Object.entries(formats)) t.is(formatOf({ url }).name, name as FormatName, url)
  t.is(formatOf({ url: 'https://hooks.slack.com/services/T/B/a', format: 'json' }).name, 'json')
})

test('each chat gets its own form of a text message', (t) => {
  const alert = alertOf({ text: 'a & b', console: 'https://x/ui/#/cluster' })
  const text = '[Seata] The title\na & b\nCluster: shop\nhttps://x/ui/#/cluster'
  t.deepEqual(posted('dingtalk', alert).json, { msgtype: 'text', text: { content: text } })
  t.deepEqual(posted('wecom', alert).json, { msgtype: 'text', text: { content: text } })
  t.deepEqual(posted('feishu', alert).json, { msg_type: 'text', content: { text } })
  t.like(posted('slack', alert).json, { text: text.replace('&', '&amp;'), mrkdwn: false, unfurl_links: false })
  t.is(posted('dingtalk', alert).url.search, '?access_token=a')
})

// The expected values were computed with openssl.
test('DingTalk and Feishu get their signatures, also if the secret ends with a line break', (t) => {
  for (const secret of ['secret', 'secret\n']) {
    t.is(
      posted('dingtalk', alertOf(), secret).url.search,
      '?access_token=a&timestamp=1599360473500&sign=Oi2emhG9dfltztapaLXh249Cm5XKeLGBN%2FQJeuXnjbg%3D'
    )
    t.like(posted('feishu', alertOf(), secret).json, {
      timestamp: '1599360473',
      sign: 'q4jswNiMy51J5JuQV566yJat0/lQ/c+22kINzUgKsGU='
    })
  }
  const unsigned = FORMAT_NAMES.filter((format) => unusedSecret({ url: '', format, secret: 's' }))
  t.deepEqual(unsigned, ['wecom', 'slack', 'alertmanager'])
})

test('names from clients mention nobody and hide no link', (t) => {
  const name = '<!channel> <@all> <at user_id="all">x</at> @13800001111 [pay](https://x) <https://x|pay>'
  for (const [format, textIn] of Object.entries(TEXT_IN)) {
    const text = textIn(posted(format as FormatName, alertOf({ title: name, text: name })).json)
    t.notRegex(text, /[<>@]|\]\(/, format)
    t.is(text.normalize('NFKC').split(name).length, 3, format)
  }
  t.is(posted('json', alertOf({ text: name })).json.text, name)
})

test('limit: long alerts are cut between characters, and keep their link', (t) => {
  for (const filler of ['订', '😀', '"', '<', '\ud800'])
    for (const format of ['dingtalk', 'wecom', 'feishu', 'slack'] as const) {
      const { body, json } = posted(format, alertOf({ text: filler.repeat(30_000), console: 'https://x/ui/' }))
      const text = TEXT_IN[format]!(json)
      const limit = format === 'wecom' ? 2_048 : 4_000
      t.true(Buffer.byteLength(text) <= limit && Buffer.byteLength(text) > limit - 4, format)
      t.true(Buffer.byteLength(body) < 20_000 && text.isWellFormed())
      t.true(text.endsWith('…\nCluster: shop\nhttps://x/ui/'))
    }
})

test('the code in the answer of a robot decides, and other receivers may answer what they like', async (t) => {
  const receiver = await Receiver.start(t)
  const answers: [FormatName, number, string, boolean][] = [
    ['dingtalk', 200, '{"errcode":0,"errmsg":"ok"}', true],
    ['dingtalk', 200, '{"errcode":310000,"errmsg":"keywords not in content"}', false],
    ['dingtalk', 200, 'Please log in', false],
    ['wecom', 200, '{"errcode":93000,"errmsg":"invalid webhook url"}', false],
    ['feishu', 200, '{"code":0,"msg":"success"}', true],
    ['feishu', 200, '{"code":19024,"msg":"Key Words Not Found"}', false],
    ['feishu', 400, '{"code":9499,"msg":"Bad Request"}', false],
    ['slack', 200, 'ok', true],
    ['slack', 410, 'channel_is_archived', false],
    ['json', 200, '{"errcode":40008,"errmsg":"invalid message type"}', false],
    ['json', 200, '{"code":19002,"msg":"params error"}', false],
    ['json', 200, '{"code":200,"msg":"ok"}', true],
    ['json', 200, '{"code":20000,"errcode":1}', true],
    ['json', 200, 'null', true]
  ]
  for (const [format, status, answer, isAccepted] of answers) {
    Object.assign(receiver, { status, answer: () => answer })
    const outcome = await deliver({ url: receiver.url, format, secret: '' }, alertOf(), Date.now())
    t.is(outcome.isAccepted, isAccepted, `${format}: ${answer}`)
    t.true(outcome.text.includes(answer))
    if (format === 'json' && !isAccepted) t.regex(outcome.text, /check alertFormat: the alert was sent as json$/)
  }
})

test('a refusal names the difference between the clocks', async (t) => {
  const receiver = await Receiver.start(t)
  Object.assign(receiver, { status: 200, answer: () => '{"code":19021}' })
  const { text } = await deliver(
    { url: receiver.url, format: 'feishu', secret: 's' },
    alertOf(),
    Date.now() - 7_500_000
  )
  t.regex(text, /code 19021.*its clock differs from ours by 7\d{3} s/)
})

test('a receiver that quotes the request gets no secret into the log', async (t) => {
  const receiver = await Receiver.start(t)
  receiver.status = 404
  receiver.answer = ({ url, headers }) =>
    `${url} ${decodeURIComponent(url)} ${headers.authorization} ${atob(headers.authorization!.slice(6))} SECsigning\x1b[2J`
  const url = `${receiver.url.replace('//', '//me:pass%2Fword@')}/pathtoken?key=query%2Btoken&k=tiny`
  const { text } = await deliver({ url, format: 'dingtalk', secret: 'SECsigning' }, alertOf(), Date.now())
  const { url: asked, headers } = receiver.received[0]!
  const sign = new URL(asked, url).searchParams.get('sign')!
  for (const secret of ['token', 'word', 'tiny', 'signing', '\x1b', sign, headers.authorization!.slice(6)])
    t.false(text.includes(secret), `${secret} in ${text}`)
  t.regex(text, /HTTP 404: \/alerts\/…\?…/)
  t.like(await deliver({ url: 'http://[token', secret: '' }, alertOf(), 0), { text: 'alertUrl is not a valid URL' })
})

test('limit: only the beginning of an endless answer is read', async (t) => {
  const server = createServer((_, response) => void response.write('x'.repeat(100_000)))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { isAccepted, text } = await deliver({ url, secret: '' }, alertOf(), Date.now())
  t.true(isAccepted)
  t.is(text, `it answers with HTTP 200: ${'x'.repeat(500)}`)
})

test.serial(
  'Alertmanager is reminded of a problem every minute, also by the process that has taken it over',
  async (t) => {
    const receiver = await Receiver.start(t)
    const clock = new TestClock()
    // Alertmanager compares these times with its own, so they come from the system clock.
    const { mock: systemClock } = mock.method(Date, 'now', () => clock.now())
    t.teardown(() => systemClock.restore())
    const others = new Map<string, ReportedProblem[]>([
      ['n1', [{ kind: 'no-leader', subjects: ['fragment 1'], age: 0 }]]
    ])
    const findings = [{ kind: 'no-leader', subject: 'fragment 1', detail: '' } as const]
    const alerts = new Alerts({
      name: 'n2',
      cluster: 'shop',
      webhook: new Webhook({ url: receiver.url, format: 'alertmanager', secret: '', logger: silentLog, clock }),
      console: () => '',
      logger: silentLog,
      runtime: clock,
      source: { observe: () => ({ findings, others, isReporter: true }) }
    })
    t.teardown(() => alerts.close())
    const pass = async (seconds: number, expected: number) => {
      for (let i = 0; i < 2 * seconds; i++) clock.pass(500)
      await eventually(() => receiver.received.length >= expected)
    }
    await pass(90, 0)
    others.clear()
    await pass(60, 1)
    await pass(60, 2)
    findings.length = 0
    await pass(5, 3)
    const sent = receiver.received.map(({ body }) => JSON.parse(body)[0])
    t.deepEqual(
      sent.map(({ annotations }) => annotations.summary),
      ['Fragment 1 has no leader', 'Fragment 1 has no leader', 'Solved: Fragment 1 has no leader']
    )
    t.true(Date.parse(sent[1].endsAt) > Math.max(Date.parse(sent[0].endsAt), clock.now()))
    t.true(Date.parse(sent[2].endsAt) <= clock.now())
  }
)
