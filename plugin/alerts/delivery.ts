// One attempt to deliver an alert, and what the answer of the receiver means.
import { fieldsOf, type HttpAnswer, httpRequest } from '../../tc-core/base/http-client.ts'
import { excerpt } from '../../tc-core/base/one-line.ts'
import { proxyFor } from '../../tc-core/base/proxy.ts'
import { bareSecret, redacted, secretsOf } from '../../tc-core/base/secrets.ts'
import type { Alert } from './alert.ts'
import { type FormatChoice, formatOf } from './formats.ts'

const REQUEST_TIMEOUT_MS = 5_000
/** How many bytes of an answer are read, and how many characters are shown. */
const MAX_READ = 65_536
const MAX_SHOWN = 500
/** A larger difference between the receiver's clock and ours is mentioned (ms), because signatures contain the time. */
const SKEW_MS = 60_000

export interface Destination extends FormatChoice {
  /** The key for signing alerts. If it is empty, they are not signed. */
  readonly secret: string
}

/** The result of one attempt. Its texts contain no secrets. */
export interface Outcome {
  readonly isAccepted: boolean
  /** A short description, which is the same for all failures of the same kind. */
  readonly summary: string
  /** The summary with the receiver's own words. */
  readonly text: string
  /** The pause that the receiver asks for (ms); 0 if it asks for none. */
  readonly retryAfterMs: number
}

/** Returns a warning if a secret is set although the format has no signature, and otherwise null. */
export function unusedSecret(to: Destination): string | null {
  const { name, isSigned } = formatOf(to)
  return to.secret === '' || isSigned ? null : `alertSecret is not used, because the format ${name} has no signature`
}

/**
 * Makes one attempt to deliver the alert. Never rejects.
 * @param now Unix ms
 */
export async function deliver(to: Destination, alert: Alert, now: number, closing?: AbortSignal): Promise<Outcome> {
  const url = URL.parse(to.url)
  if (!url) return failure('alertUrl is not a valid URL')
  // node:http refuses a percent sign that begins no escape.
  url.password = url.password.replace(/%(?![\da-f]{2})/gi, '%25')
  const outcome = await attempt(url, to, alert, now, closing)
  // The answer or the failure may be the proxy's own.
  const proxy = !outcome.isAccepted && URL.parse(proxyFor(url))?.host
  return proxy ? { ...outcome, text: `${outcome.text}; it was sent through the proxy ${proxy}` } : outcome
}

async function attempt(url: URL, to: Destination, alert: Alert, now: number, closing?: AbortSignal): Promise<Outcome> {
  const shown = (text: string) => excerpt(redacted(text, [bareSecret(to.secret), ...secretsOf(url)]), MAX_SHOWN)
  try {
    const { body, headers } = formatOf(to).posting(alert, { url, secret: to.secret, now })
    const response = await httpRequest(url.href, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'content-length': String(Buffer.byteLength(body)), ...headers },
      body,
      timeoutMs: REQUEST_TIMEOUT_MS,
      maxBytes: MAX_READ,
      // The status is enough for most formats.
      allowPartial: true,
      signal: closing
    })
    const { status, text: answer } = response
    const location = response.headers.get('location')
    const { isAccepted, summary, advice } = interpret(to, status, answer)
    const words = shown(status >= 300 && location ? `it redirects to ${location}` : answer)
    const skew = Math.abs(Date.parse(response.headers.get('date') ?? '') - now)
    const clock = !isAccepted && skew > SKEW_MS && `its clock differs from ours by ${Math.round(skew / 1_000)} s`
    const text = [words ? `${summary}: ${words}` : summary, advice, clock].filter(Boolean).join('; ')
    return { isAccepted, summary, text, retryAfterMs: retryAfterOf(response, now) }
  } catch (error) {
    return failure(shown((error as Error).message))
  }
}

function failure(text: string): Outcome {
  return { isAccepted: false, summary: text, text, retryAfterMs: 0 }
}

/** `Retry-After` has seconds or a date. A date is by the receiver's clock, which may differ from ours. */
function retryAfterOf({ headers }: HttpAnswer, now: number): number {
  const text = headers.get('retry-after') ?? ''
  if (/^\d+$/.test(text)) return Number(text) * 1_000
  const theirNow = Date.parse(headers.get('date') ?? '') || now
  return Math.max(Date.parse(text) - theirNow, 0) || 0
}

function interpret(to: Destination, status: number, answer: string) {
  const { name, codeFields } = formatOf(to)
  const fields = fieldsOf(answer)
  const code = codeFields ? codeIn(fields, codeFields) : robotRefusalIn(fields)
  const hasCode = code !== undefined
  const isAccepted = status >= 200 && status < 300 && (codeFields ? code === 0 : !hasCode)
  const summary = `it answers with HTTP ${status}${hasCode ? ` and the code ${code}` : ''}`
  const isOtherFormat = codeFields ? !hasCode && status < 300 : hasCode || (name === 'json' && status === 400)
  const advice = !isAccepted && isOtherFormat ? `check alertFormat: the alert was sent as ${name}` : ''
  return { isAccepted, summary, advice }
}

/**
 * Reads the receiver's code, which may be a number or a string. Missing it would make an accepted alert count as
 * refused, and the chat would get the alert again every minute.
 */
function codeIn(fields: Readonly<Record<string, unknown>>, names: readonly string[]): number | undefined {
  const codes = names.map((name) => Number.parseInt(String(fields[name]), 10))
  return codes.find(Number.isInteger)
}

/**
 * Recognizes the error code of a chat robot that was reached under an unknown address, and so got the wrong format.
 * Only the robots' own ranges count, because many other receivers report success with a code such as 1, 200 or 20000.
 */
function robotRefusalIn({ errcode, code }: Readonly<Record<string, unknown>>): number | undefined {
  if (typeof errcode === 'number' && (errcode === -1 || errcode > 20_000)) return errcode
  const isOfFeishu = typeof code === 'number' && (code === 9_499 || code === 11_232 || (code > 19_000 && code < 20_000))
  return isOfFeishu ? code : undefined
}
