// Explains a failure of OpenID Connect for the log. The messages of the libraries are general; the details are in the
// chain of causes.
import { excerpt } from '../../../tc-core/base/one-line.ts'
import { redacted } from '../../../tc-core/base/secrets.ts'
import { basicLogin } from './client-secret.ts'
import type { Oidc } from './schema.ts'

const MAX_CAUSES = 5
const MAX_READ = 16_384
const MAX_REASON = 1_000
const TIMES = ['exp', 'nbf', 'iat', 'auth_time']

type Fields = Readonly<Record<string, unknown>>

/**
 * The explanation contains the provider's own words and the values that differ, but neither tokens nor the client
 * secret.
 */
export async function explain(error: unknown, { clientId, clientSecret = '' }: Oidc): Promise<string> {
  const parts = new Set<unknown>()
  let cause = error
  for (let depth = 0; depth < MAX_CAUSES && cause instanceof Object; depth++) {
    const fields = cause as Fields
    if (cause instanceof Error) parts.add(cause.message || fields.code)
    parts.add(await answerIn(cause instanceof Response ? cause : fields.response)).add(differenceIn(fields))
    // These fields hold the provider's whole refusal, and its cause only repeats them.
    if (typeof fields.error === 'string') {
      parts.add(fields.error).add(fields.error_description)
      break
    }
    // An array holds the challenges of the header WWW-Authenticate.
    if (Array.isArray(cause)) parts.add(JSON.stringify(cause))
    cause = fields.cause
  }
  const reason = [...parts].filter((part) => typeof part === 'string' && part !== '').join(': ')
  const advice = /invalid_client|unauthorized_client/.test(reason) ? `; check the clientSecret of ${clientId}` : ''
  const secret = clientSecret.trim()
  const shown = redacted(reason, [secret, basicLogin(clientId, secret)]).replace(/eyJ[\w-]+\.[\w.-]+/g, '…')
  return excerpt(shown, MAX_REASON) + advice
}

async function answerIn(response: unknown): Promise<string> {
  if (!(response instanceof Response)) return ''
  const { url, status, ok, headers, body } = response
  let text = ''
  try {
    // The body of a successful answer may contain tokens.
    for await (const chunk of (!ok && body?.pipeThrough(new TextDecoderStream())) || []) {
      text += chunk
      if (text.length >= MAX_READ) break
    }
  } catch {
    // The library has already read the body, or the connection is gone.
  }
  const more = ok ? headers.get('content-type') : (headers.get('location') ?? text)
  return `${url} answers with HTTP ${status}${more ? ` (${more})` : ''}`
}

/**
 * Describes the value that has failed a check. The libraries' errors name a claim of a token, an attribute of an
 * answer, or the parameters with which the browser came back.
 */
function differenceIn({ expected, claim, claims, payload, attribute, body, parameters, header }: Fields): string {
  const compared = (name: unknown, found: unknown) =>
    `${name} is ${JSON.stringify(found) ?? 'missing'}${expected === undefined ? '' : `, expected ${JSON.stringify(expected)}`}`
  if (typeof attribute === 'string') return compared(attribute, Object(body)[attribute])
  if (header instanceof Object && 'alg' in header) return compared('alg', header.alg)
  if (parameters instanceof URLSearchParams && URL.canParse(String(expected)))
    return compared('iss', parameters.get('iss'))
  // The nonce belongs to the login of one browser, and its value explains nothing.
  if (typeof claim !== 'string' || claim === 'nonce') return ''
  const found: unknown = Object(claims ?? payload)[claim]
  if (TIMES.includes(claim) && typeof found === 'number')
    return `${claim} is ${new Date(found * 1_000).toJSON()}, and our clock says ${new Date().toJSON()}`
  // jose repeats the claim in the cause of its error, where the expected value is not added.
  return expected === undefined && payload ? '' : compared(claim, found)
}
