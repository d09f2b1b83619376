// The formats of alerts: our own JSON, the robots of chats, and Alertmanager.

import { createHmac } from 'node:crypto'
import { bareSecret } from '../../tc-core/base/secrets.ts'
import { FORMAT_NAMES, type FormatName } from '../config/options/options.ts'
import type { Alert } from './alert.ts'
import { chatText, withoutMarkup } from './chat-text.ts'

/**
 * Slack asks for at most 4,000 characters. DingTalk and Feishu accept bodies of 20,000 bytes, and a text of this size
 * stays below that even with JSON's escapes.
 */
const CHAT_BYTES = 4_000
const WECOM_BYTES = 2_048
const REPEAT_MS = 60_000
/**
 * Alertmanager resolves an alert that is not repeated for this long (ms), for example because the whole cluster was
 * restarted.
 */
const EXPIRY_MS = 5 * REPEAT_MS

interface Attempt {
  /** A copy, which the format may change. */
  readonly url: URL
  /** The key for signing. If it is empty, the alert is not signed. */
  readonly secret: string
  /** Unix ms. */
  readonly now: number
}

interface Posting {
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

interface Format {
  /** Matches the URLs of the service itself, for the format `auto`. It must never match a receiver of our own JSON. */
  readonly address?: RegExp
  readonly isSigned?: true
  /**
   * The fields in which an answer may have its code. The first one that is present must be 0 for success. A format
   * without such fields is judged by the HTTP status.
   */
  readonly codeFields?: readonly string[]
  /** The receiver forgets open problems unless they are repeated this often (ms). */
  readonly repeatMs?: number
  /** Called for each attempt, because signatures expire. */
  posting(alert: Alert, attempt: Attempt): Posting
}

const json: Format = {
  isSigned: true,
  posting(alert, { secret, now }) {
    const body = JSON.stringify(alert)
    const mac = secret && createHmac('sha256', secret).update(`${now}.${body}`).digest('hex')
    return { body, headers: { 'seata-alert-id': alert.id, ...(mac && { 'seata-signature': `t=${now},v1=${mac}` }) } }
  }
}

const dingtalk: Format = {
  address: /^https?:\/\/oapi\.dingtalk\.(com|io)\/robot\/send/,
  isSigned: true,
  codeFields: ['errcode'],
  posting(alert, { url, secret, now }) {
    const key = bareSecret(secret)
    if (key !== '') {
      url.searchParams.set('timestamp', String(now))
      url.searchParams.set('sign', createHmac('sha256', key).update(`${now}\n${key}`).digest('base64'))
    }
    return { body: JSON.stringify({ msgtype: 'text', text: { content: chatText(alert, CHAT_BYTES) } }) }
  }
}

const wecom: Format = {
  address: /^https?:\/\/qyapi\.weixin\.qq\.com\/cgi-bin\/webhook\/send/,
  codeFields: ['errcode'],
  posting: (alert) => ({ body: JSON.stringify({ msgtype: 'text', text: { content: chatText(alert, WECOM_BYTES) } }) })
}

const feishu: Format = {
  address: /^https?:\/\/open\.(feishu\.cn|larksuite\.com|larkoffice\.com)\/open-apis\/bot\/v2\/hook\//,
  isSigned: true,
  // Older installations answer a success with only `StatusCode`.
  codeFields: ['code', 'StatusCode'],
  posting(alert, { secret, now }) {
    const key = bareSecret(secret)
    const timestamp = String(Math.floor(now / 1_000))
    // Unlike at DingTalk, time and secret together are the key, and the message is empty.
    const signature = key && { timestamp, sign: createHmac('sha256', `${timestamp}\n${key}`).digest('base64') }
    return { body: JSON.stringify({ ...signature, msg_type: 'text', content: { text: chatText(alert, CHAT_BYTES) } }) }
  }
}

const slack: Format = {
  // This excludes Slack's workflows, which pick their variables from our own JSON.
  address: /^https?:\/\/hooks\.slack(-gov)?\.com\/services\//,
  posting(alert) {
    const text = chatText(alert, CHAT_BYTES).replaceAll('&', '&amp;')
    return { body: JSON.stringify({ text, mrkdwn: false, unfurl_links: false, unfurl_media: false }) }
  }
}

const alertmanager: Format = {
  repeatMs: REPEAT_MS,
  posting({ problem, state, title, text, cluster, since, at, console = '' }, { url, now }) {
    url.pathname = url.pathname.replace(/(\/api\/v[12](\/alerts)?)?\/*$/, '/api/v2/alerts')
    const alert = {
      // The labels identify an alert, so they are the same whichever process sends it.
      labels: { alertname: 'SeataProblem', cluster, kind: problem.slice(cluster.length + 1) },
      // Alertmanager's templates pass annotations on to chats as they are.
      annotations: { summary: withoutMarkup(title), description: withoutMarkup(text) },
      startsAt: since,
      endsAt: state === 'solved' ? at : new Date(now + EXPIRY_MS).toISOString(),
      generatorURL: URL.parse(console)?.href
    }
    return { body: JSON.stringify([alert]) }
  }
}

const FORMATS: Record<FormatName, Format> = { json, dingtalk, wecom, feishu, slack, alertmanager }

export interface FormatChoice {
  readonly url: string
  /** Default: auto. */
  readonly format?: 'auto' | FormatName
}

export function formatOf({ url, format = 'auto' }: FormatChoice): Format & { readonly name: FormatName } {
  const href = URL.parse(url)?.href ?? ''
  const name = format === 'auto' ? (FORMAT_NAMES.find((one) => FORMATS[one].address?.test(href)) ?? 'json') : format
  return { name, ...FORMATS[name] }
}
